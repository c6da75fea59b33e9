/* The records of one transaction.  Pure. */
#ifndef CLI_IMPORT_BATCH_H
#define CLI_IMPORT_BATCH_H

#include <stdbool.h>

#include "base/buf.h"

enum { BATCH_RECORDS_MAX = 128, BATCH_SLOTS = 2 * BATCH_RECORDS_MAX };

struct batch {
    struct buf body;
    size_t count;
    uint64_t hashes[BATCH_SLOTS]; /* of its keys, with open addressing; 0 is free */
};

void batch_reset(struct batch *batch);
uint64_t batch_hash(struct dkv_slice key);
/* It may rarely say yes for a key that the batch lacks. */
bool batch_has(const struct batch *batch, uint64_t hash);
/* Counts a key that is written without a transaction. */
void batch_add_hash(struct batch *batch, uint64_t hash);
/* Adds a put, which is permanent if ttl_ms is 0.  The body is complete after each. */
void batch_add(struct batch *batch, uint64_t hash, struct dkv_slice key, struct dkv_slice value,
               uint64_t ttl_ms);
/* The same in the branch that does not run, where it only meets the cluster's rights and limits. */
void batch_add_trial(struct batch *batch, struct dkv_slice key, struct dkv_slice value);
/* Adds a condition; `test` is its JSON member beside the key.  A batch has one kind of these three. */
void batch_add_condition(struct batch *batch, struct dkv_slice key, const char *test);

#endif
