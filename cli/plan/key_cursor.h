/* Keys as they were at one revision, in byte order and a page at a time. */
#ifndef CLI_PLAN_KEY_CURSOR_H
#define CLI_PLAN_KEY_CURSOR_H

#include "cli/plan/ranges.h"

struct key_cursor {
    struct ctl *ctl;
    struct dkv_slice range; /* a key or a prefix */
    bool is_prefix;
    uint64_t revision;
    bool is_stale;            /* Set it to list a prefix from a node's own state. */
    bool wants_ttls;          /* Set it to learn `ttl_ms` from the list of a prefix. */
    struct key_set *excluded; /* keys of a prefix that it passes over; borrowed, or NULL */

    /* The current key, unless `is_over`. */
    bool is_over;
    struct buf key, value;
    uint64_t key_revision;
    char lease[LEASE_ID_SIZE]; /* or empty */
    uint64_t ttl_ms;           /* 0 unless the key has its own TTL */

    struct call call;
    size_t at; /* in its page */
    bool has_begun;
    struct dkv_slice skip_to; /* During a seek, no page needs the keys up to this one. */
    struct key_ranges parts;  /* They take the place of a prefix that the token may not list. */
    uint32_t next_part;
};

/* These borrow the key or the prefix.  For a prefix, the revision 0 stands for the present one,
 * which the first page then sets.  --from and --to narrow a prefix. */
struct key_cursor key_cursor_of_key(struct ctl *ctl, struct dkv_slice key, uint64_t revision);
struct key_cursor key_cursor_of_prefix(struct ctl *ctl, struct dkv_slice prefix, uint64_t revision);
/* Moves to the first key or the next.  Returns the exit code, and has said why it failed. */
int key_cursor_next(struct key_cursor *cursor);
/* Moves on to the first key of the prefix that is not below `key`, without reading all between. */
int key_cursor_seek(struct key_cursor *cursor, struct dkv_slice key);
void key_cursor_fini(struct key_cursor *cursor);

#endif
