/* Keys as they were at one revision, in byte order and a page at a time. */
#ifndef CLI_PLAN_STATE_H
#define CLI_PLAN_STATE_H

#include "cli/ctl/ctl.h"

/* Set the first four fields, and zero the rest. */
struct state {
    struct ctl *ctl;
    struct dkv_slice range; /* a key or a prefix; borrowed */
    bool is_prefix;
    uint64_t revision; /* For a prefix, 0 is replaced by the present one. */

    /* The current key, unless `is_over`. */
    bool is_over;
    struct buf key, value;
    uint64_t key_revision;
    char lease[LEASE_ID_SIZE]; /* or empty */

    struct call call;
    size_t at; /* in its page */
    bool has_begun;
    struct dkv_slice skip_to; /* During a seek, no page needs the keys up to this one. */
};

/* Moves to the first key or the next.  Returns the exit code, and has said why it failed. */
int state_next(struct state *state);
/* Moves on to the first key of the prefix that is not below `key`, without reading all between. */
int state_seek(struct state *state, struct dkv_slice key);
void state_fini(struct state *state);

#endif
