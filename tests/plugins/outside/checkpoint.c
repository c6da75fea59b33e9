/* A durable storage: the content is in another store, and each sync() saves all of it to a file. */
#define _GNU_SOURCE
#include <dkv/wrap.h>

#include <errno.h>
#include <event2/buffer.h>
#include <fcntl.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdio.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

struct options {
    const char *path;
    uint64_t buffer_size;
};

static const struct dkv_option option_table[] = {
    {.name = "path",
     .type = DKV_OPTION_STRING,
     .flags = DKV_OPTION_FOLDER,
     .offset = offsetof(struct options, path),
     .help = "directory of the checkpoint"},
    {.name = "buffer_size",
     .type = DKV_OPTION_SIZE,
     .offset = offsetof(struct options, buffer_size),
     .fallback = "64K",
     .min = 1,
     .max = 1 << 30,
     .help = "how much is written at once"},
    {.name = NULL},
};

struct writer {
    struct dkv_snapshot_read read; /* first */
    struct evbuffer *buffer;
    uint64_t checksum;
    int fd, status;
};

struct checkpoint {
    struct dkv_wrap_store wrap; /* first */
    int directory, wakeup;
    struct writer writer;
    sem_t writer_is_free; /* A sync or a restore takes it. */
    struct event *on_wakeup;
    struct dkv_index *sync; /* The thread runs for this one, unless it is NULL. */
    struct dkv_snapshot *snapshot;
    pthread_t thread;
    int sync_status;
};

#define FNV_START 0xcbf29ce484222325u

static uint64_t fnv(uint64_t hash, const void *bytes, size_t len)
{
    for (size_t i = 0; i < len; i++)
        hash = (hash ^ ((const unsigned char *)bytes)[i]) * 0x100000001b3u;
    return hash;
}

static int errno_status(void)
{
    return errno == ENOSPC ? DKV_ENOSPC : errno == EACCES ? DKV_EPERM : DKV_EIO;
}

static void writer_flush(struct writer *w, size_t kept)
{
    while (w->status == DKV_OK && evbuffer_get_length(w->buffer) > kept)
        if (evbuffer_write(w->buffer, w->fd) < 0)
            w->status = errno_status();
}

static void writer_add(struct writer *w, const void *bytes, size_t len)
{
    if (w->status == DKV_OK && len > 0 && evbuffer_add(w->buffer, bytes, len) != 0)
        w->status = DKV_ENOMEM;
    w->checksum = fnv(w->checksum, bytes, len);
}

/* This only buffers, because emit() must not wait. */
static int writer_emit(struct dkv_read *read, struct dkv_slice key, struct dkv_slice value)
{
    struct writer *w = (struct writer *)read;
    const uint64_t lengths[2] = {key.len, value.len};

    writer_add(w, lengths, sizeof(lengths));
    writer_add(w, key.data, key.len);
    writer_add(w, value.data, value.len);
    return 0;
}

static void writer_begin(struct checkpoint *c, uint64_t index)
{
    struct writer *w = &c->writer;

    w->fd = openat(c->directory, "new", O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    w->status = w->fd < 0 ? errno_status() : DKV_OK;
    w->checksum = FNV_START;
    writer_add(w, &index, sizeof(index));
}

static int writer_commit(struct checkpoint *c)
{
    struct writer *w = &c->writer;
    uint64_t checksum = w->checksum;

    writer_add(w, &checksum, sizeof(checksum));
    writer_flush(w, 0);
    if (w->status != DKV_OK)
        return w->status;
    if (fsync(w->fd) != 0 || renameat(c->directory, "new", c->directory, "data") != 0)
        return errno_status();
    return fsync(c->directory) == 0 ? DKV_OK : DKV_EIO;
}

static void writer_take(struct checkpoint *c)
{
    while (sem_wait(&c->writer_is_free) != 0)
        continue;
}

static void writer_release(struct checkpoint *c)
{
    if (c->writer.fd >= 0)
        (void)close(c->writer.fd);
    (void)unlinkat(c->directory, "new", 0);
    (void)evbuffer_drain(c->writer.buffer, SIZE_MAX);
    (void)sem_post(&c->writer_is_free);
}

static void *save(void *arg)
{
    struct checkpoint *c = arg;
    const struct dkv_host *host = c->wrap.base.host;
    struct writer *w = &c->writer;
    int status = DKV_OK;

    writer_begin(c, c->sync->index);
    w->read.end = false;
    while (status == DKV_OK && w->status == DKV_OK && !w->read.end) {
        status = dkv_wrap_snapshot_read(c->snapshot, &w->read);
        writer_flush(w, 0);
    }
    dkv_wrap_snapshot_close(c->snapshot);
    if (host->size > offsetof(struct dkv_host, before_commit))
        host->before_commit(host->ctx, c->sync->index);
    c->sync_status = status == DKV_OK ? writer_commit(c) : status;
    writer_release(c);
    (void)eventfd_write(c->wakeup, 1);
    return NULL;
}

static void complete_sync(evutil_socket_t fd, short what, void *arg)
{
    struct checkpoint *c = arg;
    struct dkv_op *op = &c->sync->op;
    eventfd_t count;

    (void)what;
    (void)pthread_join(c->thread, NULL);
    (void)eventfd_read(fd, &count);
    c->sync = NULL;
    op->done(op, c->sync_status);
}

static int checkpoint_sync(struct dkv_store *base, struct dkv_index *index)
{
    struct checkpoint *c = (struct checkpoint *)base;
    int status = c->sync != NULL ? DKV_EUNAVAIL : dkv_wrap_snapshot_open(base, &c->snapshot);

    if (status != DKV_OK)
        return status;
    index->index = c->snapshot->index;
    c->sync = index;
    writer_take(c);
    if (event_add(c->on_wakeup, NULL) == 0 && pthread_create(&c->thread, NULL, save, c) == 0)
        return DKV_PENDING;
    (void)sem_post(&c->writer_is_free);
    dkv_wrap_snapshot_close(c->snapshot);
    c->sync = NULL;
    return DKV_ENOMEM;
}

static int checkpoint_restore_open(struct dkv_store *base, uint64_t index,
                                   struct dkv_restore **restore_out)
{
    int status = dkv_wrap_restore_open(base, index, restore_out);

    if (status == DKV_OK) {
        writer_take((struct checkpoint *)base);
        writer_begin((struct checkpoint *)base, index);
    }
    return status;
}

static int checkpoint_restore_write(struct dkv_restore *restore, struct dkv_restore_write *write)
{
    struct writer *w = &((struct checkpoint *)restore->store)->writer;
    int status = dkv_wrap_restore_write(restore, write);

    for (size_t i = 0; status == DKV_OK && i < write->count; i++) {
        (void)writer_emit(&w->read.read, write->puts[i].key, write->puts[i].value);
        writer_flush(w, w->read.bytes_max);
        status = w->status;
    }
    return status;
}

static void checkpoint_restore_abort(struct dkv_restore *restore)
{
    writer_release((struct checkpoint *)restore->store);
    dkv_wrap_restore_abort(restore);
}

static int checkpoint_restore_commit(struct dkv_restore *restore, struct dkv_op *op)
{
    int status = writer_commit((struct checkpoint *)restore->store);

    writer_release((struct checkpoint *)restore->store);
    if (status == DKV_OK)
        return dkv_wrap_restore_commit(restore, op);
    dkv_wrap_restore_abort(restore);
    return status;
}

static int load_records(struct dkv_restore *restore, const char *at, const char *end)
{
    int status = DKV_OK;

    while (status == DKV_OK && at < end) {
        struct dkv_mutation put = {.kind = DKV_PUT};
        struct dkv_restore_write write = {.puts = &put, .count = 1};
        uint64_t lengths[2];

        if ((size_t)(end - at) < sizeof(lengths))
            return DKV_ECORRUPT;
        memcpy(lengths, at, sizeof(lengths));
        at += sizeof(lengths);
        if (lengths[0] > (size_t)(end - at) || lengths[1] > (size_t)(end - at) - lengths[0])
            return DKV_ECORRUPT;
        put.key = (struct dkv_slice){at, lengths[0]};
        put.value = (struct dkv_slice){at + lengths[0], lengths[1]};
        at += lengths[0] + lengths[1];
        status = dkv_wrap_restore_write(restore, &write);
    }
    return status;
}

static int load_bytes(struct checkpoint *c, const char *bytes, size_t size)
{
    size_t len = size - sizeof(uint64_t);
    uint64_t checksum = fnv(FNV_START, bytes, len), index;
    struct dkv_restore *restore;
    int status;

    if (memcmp(&checksum, bytes + len, sizeof(checksum)) != 0)
        return DKV_ECORRUPT;
    memcpy(&index, bytes, sizeof(index));
    status = dkv_wrap_restore_open(&c->wrap.base, index, &restore);
    if (status != DKV_OK)
        return status;
    status = load_records(restore, bytes + sizeof(index), bytes + len);
    if (status == DKV_OK)
        return dkv_wrap_restore_commit(restore, &(struct dkv_op){.done = NULL});
    dkv_wrap_restore_abort(restore);
    return status;
}

static int load(struct checkpoint *c)
{
    int fd = openat(c->directory, "data", O_RDONLY | O_CLOEXEC), status = DKV_ECORRUPT;
    size_t size;

    if (fd < 0)
        return errno == ENOENT ? DKV_OK : errno_status();
    size = (size_t)lseek(fd, 0, SEEK_END);
    if (size >= 2 * sizeof(uint64_t)) {
        void *bytes = mmap(NULL, size, PROT_READ, MAP_PRIVATE, fd, 0);

        status = bytes == MAP_FAILED ? errno_status() : load_bytes(c, bytes, size);
        if (bytes != MAP_FAILED)
            (void)munmap(bytes, size);
    }
    (void)close(fd);
    return status;
}

static int sync_directory(int at, const char *name)
{
    int fd = openat(at, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int status = fd >= 0 && fsync(fd) == 0 ? DKV_OK : errno_status();

    if (fd >= 0)
        (void)close(fd);
    return status;
}

static int open_directory(struct checkpoint *c, const char *path, uint32_t flags)
{
    bool is_new = mkdir(path, 0700) == 0;

    c->directory = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (c->directory < 0 || flock(c->directory, LOCK_EX | LOCK_NB) != 0)
        return errno_status();
    if (is_new)
        return sync_directory(c->directory, "..");
    if ((flags & DKV_OPEN_ANEW) == 0)
        return load(c);
    if (renameat(c->directory, "data", c->directory, "damaged") != 0 && errno != ENOENT)
        return errno_status();
    return sync_directory(c->directory, ".");
}

static void checkpoint_free(struct checkpoint *c)
{
    if (c->on_wakeup != NULL)
        event_free(c->on_wakeup);
    if (c->writer.buffer != NULL)
        evbuffer_free(c->writer.buffer);
    if (c->wakeup >= 0)
        (void)close(c->wakeup);
    if (c->directory >= 0)
        (void)close(c->directory);
    (void)sem_destroy(&c->writer_is_free);
    free(c);
}

static int checkpoint_open(const struct dkv_store_args *args, struct dkv_store **store_out,
                           struct dkv_error *err)
{
    const struct options *options = args->options;
    struct checkpoint *c;
    int status = DKV_ENOMEM;

    if ((args->inner->caps & (DKV_CAP_SNAPSHOT | DKV_CAP_DURABLE)) != DKV_CAP_SNAPSHOT) {
        (void)snprintf(err->text, sizeof(err->text), "wraps: name a volatile store with snapshots");
        return err->status = DKV_EINVAL;
    }
    c = calloc(1, sizeof(*c));
    if (c == NULL)
        return err->status = DKV_ENOMEM;
    dkv_wrap_init(&c->wrap, args);
    /* A summary needs revisions, which a snapshot does not emit. */
    c->wrap.base.caps = (args->inner->caps & ~DKV_CAP_SUMMARY) | DKV_CAP_DURABLE | DKV_CAP_ASYNC;
    c->writer.read.read.emit = writer_emit;
    c->writer.read.bytes_max = options->buffer_size;
    c->writer.buffer = evbuffer_new();
    (void)sem_init(&c->writer_is_free, 0, 1);
    c->directory = -1;
    c->wakeup = eventfd(0, EFD_CLOEXEC);
    c->on_wakeup = event_new(args->home, c->wakeup, EV_READ, complete_sync, c);
    if (c->writer.buffer != NULL && c->wakeup >= 0 && c->on_wakeup != NULL)
        status = open_directory(c, options->path, args->flags);
    if (status != DKV_OK) {
        (void)snprintf(err->text, sizeof(err->text), "open %s: %s", options->path,
                       status == DKV_ECORRUPT ? "the checkpoint is damaged" : strerror(errno));
        checkpoint_free(c);
        return err->status = status;
    }
    *store_out = &c->wrap.base;
    return DKV_OK;
}

static void checkpoint_close(struct dkv_store *base)
{
    struct checkpoint *c = (struct checkpoint *)base;

    if (c->sync != NULL) {
        (void)pthread_join(c->thread, NULL);
        c->sync->op.done(&c->sync->op, DKV_ECANCELED);
    }
    c->wrap.inner->ops->close(c->wrap.inner);
    checkpoint_free(c);
}

static const struct dkv_storage_ops checkpoint_ops = {
    .size = sizeof(struct dkv_storage_ops),
    .open = checkpoint_open,
    .close = checkpoint_close,
    .reader_open = dkv_wrap_reader_open,
    .reader_close = dkv_wrap_reader_close,
    .get = dkv_wrap_get,
    .scan = dkv_wrap_scan,
    .scan_keys = dkv_wrap_scan_keys,
    .apply = dkv_wrap_apply,
    .applied = dkv_wrap_applied,
    .sync = checkpoint_sync,
    .snapshot_open = dkv_wrap_snapshot_open,
    .snapshot_read = dkv_wrap_snapshot_read,
    .snapshot_close = dkv_wrap_snapshot_close,
    .restore_open = checkpoint_restore_open,
    .restore_write = checkpoint_restore_write,
    .restore_commit = checkpoint_restore_commit,
    .restore_abort = checkpoint_restore_abort,
    .stats = dkv_wrap_stats,
};

DKV_PLUGIN_DECLARE(.name = "checkpoint", .version = "1.0", .kind = DKV_PLUGIN_STORAGE,
                   .flags = DKV_PLUGIN_WRAPS, .summary = "saves a store to a file, an example",
                   .options = option_table, .options_size = sizeof(struct options),
                   .ops.storage = &checkpoint_ops);
