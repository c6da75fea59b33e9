/* The clients of tests/bench/features.sh, for what the load generator cannot measure.
 *
 * Each prints one JSON object. One that meets an answer which no correct server gives ends the
 * process with a message. */
#ifndef FEATURES_FEATURES_H
#define FEATURES_FEATURES_H

#include "bench/load/engine.h"

struct setup {
    struct server servers[3]; /* the leader, then the followers */
    unsigned count;           /* of watchers, writes or leases */
    unsigned seconds;         /* until the first lease ends */
    pid_t leader_pid;
    const volatile int *stop; /* set by SIGTERM */
};

void run_idle(const struct setup *setup);
void run_latency(const struct setup *setup);
void run_fanout(const struct setup *setup);
void run_leases(const struct setup *setup);
void run_retries(const struct setup *setup);

_Noreturn void die(const char *format, ...) DKV_PRINTF(1, 2);

/* Appends a request. `headers` are whole lines. */
void add_request(struct buf *to, const char *method, const char *target, const char *headers,
                 struct dkv_slice body);

/* A blocking connection, whose answer may be endless. */
struct stream {
    int fd;
    struct response response;
    size_t taken; /* bytes of the body that stream_line has given out */
};

void stream_open(struct stream *stream, const struct server *server, size_t line_max);
void stream_close(struct stream *stream);
void stream_send(struct stream *stream, const char *method, const char *target, const char *body);
/* Waits for the end of the answer, and returns its status. */
int stream_finish(struct stream *stream);
/* Waits for the next line of the body. It is valid until the next call. */
const char *stream_line(struct stream *stream);

#endif
