/* Replaces and verifies the small files of the data directory, and logs and retries a failed write.
 * Each file has its own parser. Pure. */
#ifndef DATADIR_STATE_FILE_H
#define DATADIR_STATE_FILE_H

#include <stdatomic.h>

#include "base/env.h"
#include "base/log.h"
#include "datadir/checksum.h"

struct state_file_kind {
    const char *name;
    /* A failed write is logged with these. */
    enum log_level level;
    const char *component, *event;
    /* Both are 0 if releases accept no addition to the file. Its parser then verifies it. */
    enum checksum_layout layout;
    size_t bytes_max;
    /* Whether a release up to 0.5, which had no checksums, can have written this text. */
    bool (*is_legacy)(const char *text);
};

extern const struct state_file_kind STATE_NODE, STATE_PEERS, STATE_URLS, STATE_CERTIFICATES,
    STATE_IDENTITY, STATE_ARCHIVE, STATE_AUTH, STATE_CLOSED;

/* --- blocking, for the kinds with a layout --- */

/* Appends what is not corrupted. DKV_ETOOBIG, or a status of files. */
int state_file_read(struct fs *fs, const struct state_file_kind *kind, struct buf *to,
                    enum checksum_result *result_out);
/* A file that is missing or cannot be read counts as intact. */
enum checksum_result state_file_verify(struct fs *fs, const struct state_file_kind *kind);
/* Replaces the file durably, or not at all. A file that would be empty is removed. */
int state_file_write(struct fs *fs, const struct state_file_kind *kind, const char *text);

/* --- in the background; Raft thread --- */

/* It must outlive the env's jobs. The owner sets the first three fields, and zeroes the rest. */
struct state_file {
    const struct state_file_kind *kind;
    /* It runs in the background, and may use only what the owner leaves alone while is_busy. */
    int (*write)(struct state_file *file, struct fs *fs);
    void (*written)(struct state_file *file); /* It follows a success, and may be NULL. */

    bool is_dirty; /* The owner sets it after a change, and a failed write sets it again. */
    bool is_busy;
    atomic_int failure; /* The status of the last write. */
    uint64_t retry_us;
    struct env *env;
    struct env_job job;
};

/* The owner asks regularly. If it is due, the owner prepares what write() uses, and submits. */
bool state_file_is_due(const struct state_file *file, struct env *env);
void state_file_submit(struct state_file *file, struct env *env);
/* Takes the status of a write that was not submitted, and returns it. Any thread. */
int state_file_report(struct state_file *file, int status);

#endif
