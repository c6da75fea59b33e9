/* A machine on a fake storage, with all its hooks.  The rig checks how the hooks are called, and
 * keeps what they are told. */
#ifndef TESTS_UNIT_KV_RIG_H
#define TESTS_UNIT_KV_RIG_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/blob.h"
#include "fake_store.h"
#include "kv/machine/machine.h"
#include "kv/txn_run.h"

#define COUNT_OF(array) (sizeof(array) / sizeof((array)[0]))

enum { RIG_BATCH_MAX = 256, RIG_BLOBS_MAX = 1024 };

struct rig {
    struct fake_store *store;
    struct dkv_storage_ops ops;
    struct kv_machine *machine;
    bool began_empty; /* So the machine has counted all bytes. */

    struct raft_entry entries[RIG_BATCH_MAX];
    struct kv_result results[RIG_BATCH_MAX];
    uint64_t marks[RIG_BATCH_MAX];
    struct kv_batch batch;
    uint64_t last_index;
    int status;
    bool has_yielded;
    size_t steps; /* of the last batch, with a yield between any two */

    struct blob *blobs[RIG_BLOBS_MAX]; /* all that were ever appended */
    size_t blob_count;
    size_t copied_drafts;
    uint64_t appended, visible, floor;
    bool is_closed;
    uint64_t tokens_revision;
};

static inline struct dkv_slice text(const char *string)
{
    return (struct dkv_slice){string, strlen(string)};
}

struct rig *rig_new(void);
void rig_free(struct rig *rig);
/* Opens the machine again, as a restart does. */
int rig_reopen(struct rig *rig);
/* From now on the storage scans in no order, and at once. */
void rig_make_unordered(struct rig *rig);

/* Adds an entry to the next batch; takes the command. */
void rig_add(struct rig *rig, struct blob *command);
/* Applies the batch, and waits for it.  After a failure the batch stays, to be tried again. */
int rig_apply(struct rig *rig);
/* Applies a batch that ends with this command, which must succeed, and gives its result. */
struct kv_result rig_run(struct rig *rig, struct blob *command);

/* From the storage, and borrowed from it. */
bool rig_find(const struct rig *rig, struct dkv_slice key, struct kv_record *record_out);
/* The digest and the counts are those of the stored records. */
void rig_check(const struct rig *rig);

struct blob *encode_txn(const struct kv_txn *txn);

#endif
