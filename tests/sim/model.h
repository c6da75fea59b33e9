/* What the log must make of transactions, leases and receipts, worked out without the state machine.
 * It has keys of its own, "t0" to "t5", whose values have one byte, so that adds stay within 0 to 9.
 *
 * Each request has a number.  It is also the id of the lease that the request grants, and the name
 * of its receipt. */
#ifndef SIM_MODEL_H
#define SIM_MODEL_H

#include "kv/txn.h"
#include "world.h"

enum { MODEL_KEYS = 6 };

struct model_key {
    uint64_t created, revision, lease; /* all is 0 if the key is absent */
    uint32_t changes;
    uint8_t value;
    bool is_lock;
};

/* The keys from an entry on. */
struct model_version {
    uint64_t revision;
    struct model_key keys[MODEL_KEYS];
};

/* A lease or a receipt. */
struct model_timer {
    bool exists;
    uint32_t lives; /* how often it was created */
    uint64_t deadline_ms;
    uint64_t begun, ended;
    uint64_t written;     /* the revision of its record */
    uint64_t promised_us; /* by model_now_us: it must not expire before */
    uint64_t expired_us;  /* likewise; 0: it has not */
};

struct model_request {
    uint64_t asked_us;       /* by model_now_us, the first time */
    uint64_t jumped_more_us; /* of the world, at that time */
    struct model_timer lease, receipt;
    uint64_t ttl_ms;
    bool ends_when_empty;
    enum kv_lease_clock clock;
    uint8_t owner;           /* 0: none */
    uint8_t receipt_request; /* the first byte of that hash */
    struct kv_result result; /* in the receipt */
};

struct model {
    struct model_request *requests; /* by number, from 1 */
    uint64_t requests_count, requests_max;
    struct model_version *versions; /* there is at least one */
    size_t versions_count, versions_max;
    uint64_t clock_ms, downtime_ms, compacted, leases, receipts;
    uint64_t ticked_us; /* the world's time of the last TICK */
    bool has_added, has_version_9;
};

/* model.c */
void model_new(struct world *w);
void model_free(struct world *w);
uint64_t model_new_request(struct world *w);
/* True time, as fast as the fastest clock that a node can have. */
uint64_t model_now_us(const struct world *w);
const struct model_version *model_version_at(const struct world *w, uint64_t revision);
struct dkv_slice model_key_name(uint32_t key);
/* By the TTL clock after the last entry.  Such a lease or key is still stored. */
bool model_lease_is_expired(const struct model *m, uint64_t id);
bool model_key_is_expired(const struct model *m, const struct model_key *key);
bool model_judges(const struct kv_command *command);
/* The next entry of the log; returns the result that it must have. */
struct kv_result model_apply(struct world *w, uint32_t node, const struct kv_command *command,
                             uint64_t revision);
void model_restore(struct world *w, const struct restored *content);
/* A client was told that the lease lives until then. */
void model_promise(struct world *w, uint32_t node, uint64_t lease, uint64_t until_us);

/* model_txn.c */
/* A transaction that runs.  Nothing of it counts before it has ended without a refusal. */
struct model_run {
    const struct model *model;
    const struct kv_txn *txn;
    const struct model_version *before; /* without the expired keys */
    struct model_version after;
    uint32_t written; /* a bit for each key that is stored, or in the range of a delete */
    const struct kv_txn_op *grant; /* clients put at most one of each into a transaction */
    uint64_t revoked;
    uint32_t member; /* the outermost operation that runs, counted as by kv_result_member */
    bool has_added;
    int64_t sum, locks_left;
};
struct kv_result model_run_txn(struct model_run *run);

/* model_check.c */
void model_check_key(struct node *n, const char *what, uint32_t key, uint64_t revision,
                     const struct kv_record *record); /* NULL: absent */
/* False if the node's storage lacks the key.  The record is borrowed until the storage changes. */
bool model_read_stored(struct node *n, uint32_t key, struct kv_record *record_out);
void model_check_node(struct node *n, const struct kv_state *state);
/* `wanted` is the model's result of an entry. */
void model_check_sum(struct node *n, raft_index index, const struct kv_result *wanted,
                     const struct kv_result *result);
void model_check_end(struct world *w); /* long after the last request */

/* window.c */
struct history_run;
int64_t window_model_count(const struct node *n, uint64_t revision);
void window_check_run(struct node *n, const struct history_run *run, uint64_t after);
void window_check(struct node *n, const struct kv_state *state); /* after a job of the storage */

/* txn_clients.c */
/* All attempts of a request send the same bytes, which follow from this. */
struct txn_request {
    uint64_t number; /* 0: the request is of another kind */
    uint64_t seed;
    uint64_t lease, revision; /* that the client knows */
    bool is_renewal, is_range_delete;
    bool seldom_compacts; /* so that the files of the history grow old */
};
struct txn_request txn_choose(struct world *w);
struct blob *txn_encode(const struct txn_request *request);
/* since: the applied revision when this attempt was made; asked_us: model_now_us then. */
void txn_check_renewal(struct node *n, const struct request_renew *renewal, uint64_t since,
                       uint64_t asked_us);

#endif
