/* What a key holds at one revision, and the pages of GET /history that `dkvctl revert` reads.
 *
 * A function that returns an exit code has said why it failed. */
#ifndef CLI_REVERT_VERSION_H
#define CLI_REVERT_VERSION_H

#include "cli/ctl/ctl.h"
#include "kv/record.h"

enum version_lock { LOCK_NOT_ASKED, LOCK_NO, LOCK_YES, LOCK_UNKNOWN };

/* Zeroed, it is that of an absent key. */
struct version {
    uint64_t revision;
    struct kv_digest digest; /* of value and lease */
    uint32_t value_bytes;
    enum version_lock lock;
    char lease[LEASE_ID_SIZE]; /* or empty */
};

/* One key, which a revert would take from `present` to `past`.  The slices are borrowed. */
struct difference {
    struct dkv_slice key, past_value;
    struct version past, present;
    const char *obstacle; /* who else has changed it, or NULL */
};

struct version version_of(uint64_t revision, struct dkv_slice value, const char *lease);
/* Takes a change or its `previous`, which may be NULL. */
struct version version_of_json(const json_t *record, struct buf *value_out);

/* The changes in the revisions (since, until], the newest first. */
struct changes_query {
    struct dkv_slice key;
    bool is_prefix, keys_only;
    uint64_t since, until;
    const char *by; /* or NULL */
    /* Another result than CTL_OK ends the reading. */
    int (*each)(void *context, const json_t *change);
    void *context;
};

/* Fails if the history does not have all of them. */
int changes_read(struct ctl *ctl, const struct changes_query *query);
/* Replaces LOCK_NOT_ASKED in both versions, between which the key changed in (since, until]. */
int difference_find_locks(struct ctl *ctl, uint64_t since, uint64_t until, struct difference *d);

#endif
