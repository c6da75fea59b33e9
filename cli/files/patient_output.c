#include "cli/files/patient_output.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/mem.h"

enum {
    PAUSE_AFTER_MS = 1000,
    /* The node sees progress only when megabytes of the sockets' buffers are free again. */
    PAUSED_BYTES_PER_MS = 1024,
    BACKLOG_MAX = 256 << 20,
    FOREVER = -1
};

struct output_chunk {
    struct output_chunk *next;
    size_t len, written;
    char bytes[];
};

static void drop_first(struct patient_output *output)
{
    struct output_chunk *first = output->first;

    output->first = first->next;
    free(first);
}

/* Other processes share the flags of the output, so they change only for this call. */
static size_t write_without_blocking(struct patient_output *output, const char *bytes, size_t len)
{
    int flags = fcntl(STDOUT_FILENO, F_GETFL);
    ssize_t written;

    (void)fcntl(STDOUT_FILENO, F_SETFL, flags | O_NONBLOCK);
    written = write(STDOUT_FILENO, bytes, len);
    if (written < 0 && errno != EAGAIN && errno != EINTR)
        output->error = errno;
    (void)fcntl(STDOUT_FILENO, F_SETFL, flags);
    return written < 0 ? 0 : (size_t)written;
}

/* Returns false after the timeout. An error is left to the next write. */
static bool await_reader(int timeout_ms)
{
    return poll(&(struct pollfd){.fd = STDOUT_FILENO, .events = POLLOUT}, 1, timeout_ms) != 0;
}

/* Shrinks the backlog to `left_bytes`, unless the reader takes nothing for `timeout_ms`. */
static void drain(struct patient_output *output, size_t left_bytes, int timeout_ms)
{
    while (output->error == 0 && output->first != NULL && output->backlog_bytes > left_bytes) {
        struct output_chunk *first = output->first;
        size_t written = write_without_blocking(output, first->bytes + first->written,
                                                first->len - first->written);

        output->backlog_bytes -= written;
        first->written += written;
        if (first->written == first->len) {
            drop_first(output);
        } else if (output->error == 0 && !await_reader(timeout_ms)) {
            output->is_paused = true;
            return;
        }
    }
}

bool patient_output_write(struct patient_output *output, struct dkv_slice bytes)
{
    /* A reader that is back gets two bytes for each new one, so the download never stalls. */
    size_t left_bytes = output->backlog_bytes > bytes.len ? output->backlog_bytes - bytes.len : 0;
    struct output_chunk *chunk = xmalloc(sizeof(*chunk) + bytes.len);

    *chunk = (struct output_chunk){.len = bytes.len};
    memcpy(chunk->bytes, bytes.data, bytes.len);
    if (output->first == NULL)
        output->first = chunk;
    else
        output->last->next = chunk;
    output->last = chunk;
    output->backlog_bytes += bytes.len;
    if (output->is_paused)
        output->is_paused = !await_reader((int)(bytes.len / PAUSED_BYTES_PER_MS));
    if (!output->is_paused)
        drain(output, left_bytes, PAUSE_AFTER_MS);
    drain(output, BACKLOG_MAX, FOREVER);
    return output->error == 0;
}

void patient_output_flush(struct patient_output *output)
{
    drain(output, 0, FOREVER);
}

void patient_output_fini(struct patient_output *output)
{
    while (output->first != NULL)
        drop_first(output);
    output->backlog_bytes = 0;
}
