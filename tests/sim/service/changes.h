/* The ledger's record of all changes of keys and tokens, for plans with clients of the service.
 *
 * A state machine of its own applies each committed entry alone.  So the record owes nothing to a
 * node's batches, history or service, and the model judges that machine like any other. */
#ifndef SIM_SERVICE_CHANGES_H
#define SIM_SERVICE_CHANGES_H

#include "../world.h"
#include "kv/txn.h"

enum { KEY_NAME_SIZE = 32, KEY_SET_MAX = 128 };

/* Values of eight bytes under "d/" are numbers of ledger_new_put, unless they have this bit. */
#define VALUE_IS_REPEATED (UINT64_C(1) << 63)

/* All but the name is 0 if the key is absent.  It has no padding, so memcmp compares it. */
struct key_state {
    char name[KEY_NAME_SIZE];
    uint64_t revision, created, lease, version;
    uint64_t value; /* the number in a value of eight bytes, or a hash of another */
};

struct key_change {
    uint64_t revision;
    struct key_state before, after;
};

/* Keys that exist, in byte order. */
struct key_set {
    size_t count;
    struct key_state keys[KEY_SET_MAX];
};

struct key_state key_state_of(struct dkv_slice key, const struct kv_record *record); /* or NULL */
void key_set_put(struct key_set *set, const struct key_state *key); /* an absent one leaves */
bool key_sets_are_equal(const struct key_set *a, const struct key_set *b);

/* --- for the ledger --- */

void changes_open(struct world *w);
void changes_close(struct world *w);
/* Before each job of a storage.  After a restore, the machine takes its content from this node. */
void changes_prepare(struct node *n);
/* Applies the next entry, and gives its result. */
struct kv_result changes_apply(struct world *w, uint32_t node, const struct raft_entry *e);
void changes_restore(struct world *w, const struct restored *content);
/* Whether the service has made this command.  The model knows nothing of those. */
bool changes_is_from_service(const struct kv_command *command);

/* --- questions; what they give is borrowed until the next entry --- */

uint64_t changes_revision(const struct world *w); /* the newest */
uint64_t changes_leases(const struct world *w);
void changes_keys_at(const struct world *w, const struct kv_range *range, uint64_t revision,
                     struct key_set *set_out);
/* The first change in the range after the revision, and the one that follows another; or NULL. */
const struct key_change *changes_after(const struct world *w, const struct kv_range *range,
                                       uint64_t revision);
const struct key_change *changes_next(const struct world *w, const struct kv_range *range,
                                      const struct key_change *change);
/* The key that was created first among those of the range; absent if there is none. */
struct key_state changes_oldest_at(const struct world *w, const struct kv_range *range,
                                   uint64_t revision);
bool changes_have_restore(const struct world *w, uint64_t after, uint64_t through);
/* The tables of tokens, the newest first; NULL behind the oldest. */
const struct access_table *changes_table(const struct world *w, size_t age);

#endif
