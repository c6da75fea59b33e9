/* The keys, prefixes and ranges that a request's line in the log names, until it is written.
 *
 * Zero-initialised is empty.  It copies the keys, but hardly more of them than a line can hold.  Any
 * thread. */
#ifndef BASE_LOG_KEYS_H
#define BASE_LOG_KEYS_H

#include <stdbool.h>

#include "base/buf.h"

enum { LOG_KEY_BYTES_MAX = 512 };

enum log_range_kind { LOG_RANGE_KEY, LOG_RANGE_PREFIX, LOG_RANGE_BETWEEN };

struct log_range {
    enum log_range_kind kind;
    struct dkv_slice key, end; /* Only BETWEEN has an end; an empty one is no bound. */
};

struct log_keys {
    struct buf packed;
    size_t count; /* also of those that were not kept */
    bool is_cut;  /* A prefix stands for one of them. */
};

/* A range whose bounds are too long, or contain a token, becomes a prefix of all its keys. */
void log_keys_add(struct log_keys *keys, struct log_range range);
/* *at begins as 0.  The range borrows from the list.  False: there are no more. */
bool log_keys_next(const struct log_keys *keys, size_t *at, struct log_range *range_out);
/* Leaves it empty. */
void log_keys_fini(struct log_keys *keys);

#endif
