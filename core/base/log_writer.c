#include "base/log_writer.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/error.h"
#include "base/log_line.h"
#include "base/mem.h"
#include "base/thread.h"
#include "common/denied.h"

#define BATCH_BYTES ((size_t)32 << 10)
/* A pipe that polls as writable has room for this much, so the write does not block. */
#define PIPE_BYTES ((size_t)4096)
#define POLL_MS    100
/* Lines of requests gather for so long, because a wake-up for each would cost more than the request. */
#define GATHER_MS 20

struct ring {
    char *bytes;       /* That of requests is NULL until its first line. */
    size_t head, used; /* whole lines, wrapping anywhere */
    unsigned lines;
    unsigned long long dropped, dropped_told;
    unsigned long long put_seq, written_seq; /* bytes ever accepted, and done with */
};

struct log_writer {
    struct thread thread;
    char *path;
    bool is_file; /* of the writer thread */
    size_t (*dropped_line)(char *to, size_t len, enum log_ring ring, unsigned long long count);
    size_t ring_bytes;
    unsigned ring_lines;

    pthread_mutex_t lock; /* guards what follows */
    pthread_cond_t work;  /* the thread waits */
    pthread_cond_t progress;
    int fd;
    struct ring rings[LOG_RINGS];
    bool must_stop, must_reopen, has_ended;
    atomic_bool give_up;
};

static int open_path(const char *path)
{
    return open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | O_NOCTTY, 0640);
}

static void look_at_fd(struct log_writer *w, int fd)
{
    struct stat st;

    w->is_file = fstat(fd, &st) == 0 && S_ISREG(st.st_mode);
}

/* The part of bytes to write at once: all of it to a file, whole lines to anything else. */
static size_t part_len(const struct log_writer *w, const char *bytes, size_t len)
{
    const char *newline;

    if (w->is_file || len <= PIPE_BYTES)
        return len;
    newline = memrchr(bytes, '\n', PIPE_BYTES);
    return newline == NULL ? PIPE_BYTES : (size_t)(newline - bytes) + 1;
}

static bool wait_writable(struct log_writer *w, int fd)
{
    struct pollfd p = {.fd = fd, .events = POLLOUT};

    if (w->is_file)
        return true;
    while (!atomic_load_explicit(&w->give_up, memory_order_relaxed)) {
        int n = poll(&p, 1, POLL_MS);

        if (n > 0 || (n < 0 && errno != EINTR))
            return true; /* the write will tell an error */
    }
    return false;
}

/* A full disk takes the start of a line, and the next line would continue it. */
static void remove_stump(int fd, size_t len)
{
    off_t end = lseek(fd, 0, SEEK_CUR);
    struct stat st;

    if (fstat(fd, &st) == 0 && st.st_size == end && ftruncate(fd, end - (off_t)len) == 0)
        (void)lseek(fd, 0, SEEK_END);
}

/* Returns the bytes of the whole lines among the first `len`, and takes the others back. */
static size_t keep_whole_lines(const struct log_writer *w, int fd, const char *bytes, size_t len)
{
    const char *newline = memrchr(bytes, '\n', len);
    size_t whole = newline == NULL ? 0 : (size_t)(newline - bytes) + 1;

    if (w->is_file && whole < len)
        remove_stump(fd, len - whole);
    return whole;
}

/* Returns how much is written; nothing here may fail louder, because that would be logged. */
static size_t write_lines(struct log_writer *w, int fd, const char *bytes, size_t len)
{
    size_t done = 0;

    while (done < len && wait_writable(w, fd)) {
        ssize_t n = write(fd, bytes + done, part_len(w, bytes + done, len - done));

        if (n < 0 && (errno == EINTR || (errno == EAGAIN && !w->is_file)))
            continue;
        if (n < 0)
            break;
        done += (size_t)n;
    }
    return done == len ? len : keep_whole_lines(w, fd, bytes, done);
}

static void ring_copy_in(struct ring *ring, size_t size, const char *bytes, size_t len)
{
    size_t at = (ring->head + ring->used) % size;
    size_t first = len < size - at ? len : size - at;

    if (ring->bytes == NULL)
        ring->bytes = xmalloc(size);
    memcpy(ring->bytes + at, bytes, first);
    memcpy(ring->bytes, bytes + first, len - first);
    ring->used += len;
}

static unsigned count_lines(const char *bytes, size_t len)
{
    const char *end = bytes + len;
    unsigned count = 0;

    for (; (bytes = memchr(bytes, '\n', (size_t)(end - bytes))) != NULL; bytes++)
        count++;
    return count;
}

/* Whole lines only, because each counts. */
static size_t ring_take(struct ring *ring, size_t size, char *to)
{
    size_t len = ring->used < BATCH_BYTES ? ring->used : BATCH_BYTES;
    size_t first;

    while (len > 0 && ring->bytes[(ring->head + len - 1) % size] != '\n')
        len--;
    first = len < size - ring->head ? len : size - ring->head;
    memcpy(to, ring->bytes + ring->head, first);
    memcpy(to + first, ring->bytes, len - first);
    ring->used -= len;
    /* While the destination keeps up, most pages of the ring are never touched. */
    ring->head = ring->used == 0 ? 0 : (ring->head + len) % size;
    ring->lines -= count_lines(to, len);
    return len;
}

static void reopen_locked(struct log_writer *w)
{
    int fd, old = w->fd;

    w->must_reopen = false;
    if (w->path == NULL)
        return;
    pthread_mutex_unlock(&w->lock);
    fd = open_path(w->path);
    if (fd >= 0) {
        look_at_fd(w, fd);
        close(old);
    } else {
        log_warn("log", "log.reopen_failed", "cannot open the log file, going on with the old one",
                 LOG_STR("path", w->path), LOG_STR("err", strerror(errno)), LOG_END);
    }
    pthread_mutex_lock(&w->lock);
    if (fd >= 0)
        w->fd = fd; /* otherwise the old file is better than none */
}

static unsigned long long take_untold(struct ring *ring)
{
    unsigned long long untold = ring->dropped - ring->dropped_told;

    ring->dropped_told = ring->dropped;
    return untold;
}

/* Takes a batch under the lock and writes it without. */
static void write_batch(struct log_writer *w, enum log_ring which, char *batch)
{
    struct ring *ring = &w->rings[which];
    size_t len = ring_take(ring, w->ring_bytes, batch), total = len;
    unsigned long long untold = take_untold(ring);
    int fd = w->fd;
    size_t written;

    pthread_mutex_unlock(&w->lock);
    if (untold > 0)
        total += w->dropped_line(batch + len, LOG_LINE_MAX, which, untold);
    written = write_lines(w, fd, batch, total);
    pthread_mutex_lock(&w->lock);
    if (written < total)
        ring->dropped_told -= untold;
    if (written < len)
        ring->dropped += count_lines(batch + written, len - written);
    ring->written_seq += len;
    pthread_cond_broadcast(&w->progress);
}

static bool has_urgent_work(const struct log_writer *w)
{
    return w->rings[LOG_RING_EVENTS].used > 0 || w->must_reopen || w->must_stop;
}

static size_t gathered_max(const struct log_writer *w)
{
    return w->ring_bytes / 16;
}

static void wait_for_work(struct log_writer *w)
{
    const struct ring *requests = &w->rings[LOG_RING_REQUESTS];
    struct timespec deadline;

    if (has_urgent_work(w) || requests->used >= BATCH_BYTES)
        return;
    while (!has_urgent_work(w) && requests->used == 0)
        pthread_cond_wait(&w->work, &w->lock);
    deadline = thread_deadline(CLOCK_MONOTONIC, GATHER_MS);
    while (!has_urgent_work(w) && requests->used < gathered_max(w))
        if (pthread_cond_timedwait(&w->work, &w->lock, &deadline) != 0)
            break;
}

static void run(void *ctx)
{
    struct log_writer *w = ctx;
    char *batch = xmalloc(BATCH_BYTES + LOG_LINE_MAX);

    pthread_mutex_lock(&w->lock);
    while (true) {
        wait_for_work(w);
        if (w->must_reopen)
            reopen_locked(w);
        if (w->rings[LOG_RING_EVENTS].used > 0)
            write_batch(w, LOG_RING_EVENTS, batch);
        else if (w->rings[LOG_RING_REQUESTS].used > 0)
            write_batch(w, LOG_RING_REQUESTS, batch);
        else if (w->must_stop)
            break;
    }
    w->has_ended = true;
    pthread_cond_broadcast(&w->progress);
    pthread_mutex_unlock(&w->lock);
    free(batch);
}

static void put_locked(struct log_writer *w, struct ring *ring, const char *line, size_t len)
{
    size_t used = ring->used;

    if (ring->lines >= w->ring_lines || len > w->ring_bytes - used) {
        ring->dropped++;
    } else {
        ring_copy_in(ring, w->ring_bytes, line, len);
        ring->lines++;
        ring->put_seq += len;
        if (used == 0 || (used < gathered_max(w) && ring->used >= gathered_max(w)))
            pthread_cond_signal(&w->work);
    }
}

void log_writer_put(struct log_writer *w, enum log_ring which, const char *line, size_t len)
{
    pthread_mutex_lock(&w->lock);
    put_locked(w, &w->rings[which], line, len);
    pthread_mutex_unlock(&w->lock);
}

static bool wait_written(struct log_writer *w, unsigned timeout_ms)
{
    struct timespec deadline = thread_deadline(CLOCK_MONOTONIC, timeout_ms);
    unsigned long long seqs[LOG_RINGS];
    bool is_done = true;

    for (size_t i = 0; i < LOG_RINGS; i++)
        seqs[i] = w->rings[i].put_seq;
    for (size_t i = 0; i < LOG_RINGS && is_done; i++) {
        while (w->rings[i].written_seq < seqs[i] && !w->has_ended)
            if (pthread_cond_timedwait(&w->progress, &w->lock, &deadline) != 0)
                break;
        is_done = w->rings[i].written_seq >= seqs[i];
    }
    return is_done;
}

/* The last messages of a process say why it has ended, so requests must not keep them out. */
static void make_room_for_events(struct log_writer *w)
{
    struct ring *requests = &w->rings[LOG_RING_REQUESTS];
    int pipe_bytes = fcntl(w->fd, F_GETPIPE_SZ);
    char line[LOG_LINE_MAX];
    unsigned long long untold;

    /* A pipe may be full of requests, and a further batch of them may be under way. */
    if (pipe_bytes > 0)
        (void)fcntl(w->fd, F_SETPIPE_SZ, pipe_bytes + 4 * (int)BATCH_BYTES);
    requests->dropped += requests->lines;
    requests->written_seq += requests->used;
    requests->used = requests->lines = 0;
    untold = take_untold(requests);
    if (untold > 0)
        put_locked(w, &w->rings[LOG_RING_EVENTS], line,
                   w->dropped_line(line, sizeof(line), LOG_RING_REQUESTS, untold));
}

bool log_writer_flush(struct log_writer *w, unsigned timeout_ms)
{
    struct timespec lock_deadline = thread_deadline(CLOCK_REALTIME, timeout_ms);
    bool is_done;

    if (pthread_mutex_timedlock(&w->lock, &lock_deadline) != 0)
        return false;
    is_done = wait_written(w, timeout_ms);
    if (!is_done && w->rings[LOG_RING_REQUESTS].put_seq > 0) {
        make_room_for_events(w);
        is_done = wait_written(w, timeout_ms);
    }
    pthread_mutex_unlock(&w->lock);
    return is_done;
}

unsigned long long log_writer_dropped(struct log_writer *w, enum log_ring which)
{
    unsigned long long count;

    pthread_mutex_lock(&w->lock);
    count = w->rings[which].dropped;
    pthread_mutex_unlock(&w->lock);
    return count;
}

void log_writer_reopen(struct log_writer *w)
{
    pthread_mutex_lock(&w->lock);
    w->must_reopen = true;
    pthread_cond_signal(&w->work);
    pthread_mutex_unlock(&w->lock);
}

int log_writer_fd(const struct log_writer *w)
{
    return w->fd;
}

static void release(struct log_writer *w)
{
    if (w->path != NULL)
        close(w->fd);
    pthread_cond_destroy(&w->work);
    pthread_cond_destroy(&w->progress);
    pthread_mutex_destroy(&w->lock);
    for (size_t i = 0; i < LOG_RINGS; i++)
        free(w->rings[i].bytes);
    free(w->path);
    free(w);
}

void log_writer_stop(struct log_writer *w, unsigned timeout_ms)
{
    struct timespec deadline;
    bool has_ended;

    if (!log_writer_flush(w, timeout_ms))
        atomic_store_explicit(&w->give_up, true, memory_order_relaxed);
    deadline = thread_deadline(CLOCK_MONOTONIC, 5 * POLL_MS);
    pthread_mutex_lock(&w->lock);
    w->must_stop = true;
    pthread_cond_signal(&w->work);
    while (!w->has_ended)
        if (pthread_cond_timedwait(&w->progress, &w->lock, &deadline) != 0)
            break;
    has_ended = w->has_ended;
    pthread_mutex_unlock(&w->lock);
    if (!has_ended)
        return; /* it sits in a write that may never return */
    thread_join(&w->thread);
    release(w);
}

static void init(struct log_writer *w, const struct log_writer_config *config)
{
    w->fd = config->fd;
    w->dropped_line = config->dropped_line;
    w->ring_bytes = config->ring_bytes < LOG_LINE_MAX ? LOG_LINE_MAX : config->ring_bytes;
    w->ring_lines = config->ring_lines;
    w->rings[LOG_RING_EVENTS].bytes =
        xmalloc(w->ring_bytes); /* for the line about a lack of memory */
    pthread_mutex_init(&w->lock, NULL);
    thread_cond_init(&w->work);
    thread_cond_init(&w->progress);
    atomic_init(&w->give_up, false);
}

int log_writer_start(const struct log_writer_config *config, struct log_writer **w_out,
                     struct dkv_error *err)
{
    struct log_writer *w;
    int status, fd = config->fd;

    if (config->path != NULL) {
        fd = open_path(config->path);
        if (fd < 0) {
            int error = errno;

            return dkv_error_set(err, status_from_errno(error), "open log file %s: %s",
                                 config->path, denied_explain(config->path, W_OK, error).text);
        }
    }
    w = xcalloc(1, sizeof(*w));
    init(w, config);
    w->fd = fd;
    w->path = config->path == NULL ? NULL : xstrdup(config->path);
    look_at_fd(w, fd);
    status = thread_start(&w->thread, "dkv-logger", NULL, run, w, err);
    if (status != DKV_OK) {
        release(w);
        return status;
    }
    *w_out = w;
    return DKV_OK;
}
