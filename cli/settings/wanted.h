/* The keys of an input in byte order, where the records of one key keep their order.  Names and
 * digests are in memory, and the values stay in the spool.  A function that returns an exit code has
 * said why it failed. */
#ifndef CLI_SETTINGS_WANTED_H
#define CLI_SETTINGS_WANTED_H

#include "cli/ctl/key_set.h"
#include "cli/files/spool.h"
#include "cli/import/records.h"
#include "kv/record.h"

struct wanted_key {
    struct dkv_slice key;
    struct kv_digest digest; /* of key and value */
    uint64_t ttl_ms;         /* 0: none */
    long offset;             /* in the spool */
    uint64_t number;         /* of its record */
};

struct wanted {
    struct wanted_key *keys;
    size_t count;
    uint8_t *names;
    FILE *spool;
};

/* Borrows the spool of the records, which are not empty.  Call wanted_fini in any case. */
int wanted_index(const struct records *records, struct wanted *wanted_out);
int wanted_read(const struct wanted *wanted, const struct wanted_key *key,
                struct spool_record *record_out);
/* Whether a later record has the same key, and so wins, as in an import. */
bool wanted_is_overridden(const struct wanted *wanted, size_t index);
bool wanted_has(const struct wanted *wanted, struct dkv_slice key);
/* The longest text with which all keys begin, and which is no excluded key, so that each exclusion
 * has a name below it.  It is borrowed. */
struct dkv_slice wanted_common_prefix(const struct wanted *wanted, const struct key_set *excluded);
void wanted_fini(struct wanted *wanted);

#endif
