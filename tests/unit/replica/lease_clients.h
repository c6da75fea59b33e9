/* Grants and renewals, for tests that drive replicas by hand.  Include it after cmocka.h. */
#ifndef TESTS_LEASE_CLIENTS_H
#define TESTS_LEASE_CLIENTS_H

#include "kv/txn.h"
#include "replicas.h"

#define MS(n) ((uint64_t)(n)*1000)

/* A due lease waits for the leader's next periodic turn. */
enum { LATE_MS = 150 };

struct client_renewal {
    struct request_renew renew;
    unsigned done;
};

static inline void write_done(struct request *request)
{
    container_of(request, struct client_write, write.head)->done++;
}

static inline void ask_txn(struct replicas *all, uint32_t n, struct client_write *w,
                           const struct kv_txn *txn)
{
    *w = (struct client_write){.write.head = {.kind = REQUEST_WRITE, .done = write_done}};
    assert_int_equal(kv_txn_encode(txn, &w->write.command), DKV_OK);
    replica_ask(all->nodes[n].replica, &w->write.head);
}

static inline void ask_op(struct replicas *all, uint32_t n, struct client_write *w,
                          struct kv_txn_op op)
{
    ask_txn(all, n, w, &(struct kv_txn){.block = {.then_ops = &op, .then_count = 1}});
}

/* No time passes in this and in renew(). */
static inline int run_op(struct replicas *all, uint32_t n, struct kv_txn_op op)
{
    struct client_write w;

    ask_op(all, n, &w, op);
    replicas_settle(all);
    assert_int_equal(w.done, 1);
    if (w.write.head.status == DKV_OK)
        assert_int_equal(kv_result_outcome(&w.write.result), KV_OUTCOME_SUCCEEDED);
    return w.write.head.status;
}

static inline struct kv_txn_op grant_of(uint64_t lease, uint64_t ttl_ms)
{
    return (struct kv_txn_op){.kind = KV_TXN_GRANT, .lease = lease, .ttl_ms = ttl_ms};
}

static inline struct kv_txn_op revoke_of(uint64_t lease)
{
    return (struct kv_txn_op){.kind = KV_TXN_REVOKE, .lease = lease};
}

static inline struct kv_txn_op put_of(uint64_t lease)
{
    return (struct kv_txn_op){
        .kind = KV_TXN_PUT, .range.key = {"a", 1}, .value = {"v", 1}, .lease = lease};
}

static inline void grant(struct replicas *all, uint32_t n, uint64_t lease, uint64_t ttl_ms)
{
    assert_int_equal(run_op(all, n, grant_of(lease, ttl_ms)), DKV_OK);
}

static inline void renewal_done(struct request *request)
{
    container_of(request, struct client_renewal, renew.write.head)->done++;
}

static inline void ask_renewal(struct replicas *all, uint32_t n, struct client_renewal *r,
                               uint64_t lease)
{
    *r = (struct client_renewal){
        .renew = {.write.head = {.kind = REQUEST_RENEW, .done = renewal_done}, .lease = lease}};
    replica_ask(all->nodes[n].replica, &r->renew.write.head);
}

static inline int status_of(const struct client_renewal *r)
{
    assert_int_equal(r->done, 1);
    return r->renew.write.head.status;
}

/* Returns the TTL, or a status. */
static inline int64_t renew(struct replicas *all, uint32_t n, uint64_t lease)
{
    struct client_renewal r;

    ask_renewal(all, n, &r, lease);
    replicas_settle(all);
    return status_of(&r) == DKV_OK ? (int64_t)r.renew.ttl_ms : status_of(&r);
}

static inline bool exists(const struct replicas *all, uint32_t n, uint64_t lease)
{
    uint8_t key[1 + KV_LEASE_KEY_BYTES] = {KV_SPACE_OWN};

    (void)kv_lease_key(key + 1, lease);
    return fake_store_find(all->nodes[n].store, key, sizeof(key)) != NULL;
}

/* It ends at the earliest at `from_us`, and at the latest `late_ms` after that. */
static inline void assert_ends(struct replicas *all, uint32_t n, uint64_t lease, uint64_t from_us,
                               uint64_t late_ms)
{
    assert_true(exists(all, n, lease));
    while (exists(all, n, lease)) {
        assert_true(all->now_us < from_us + MS(late_ms));
        replicas_run(all, MS(10));
    }
    assert_true(all->now_us >= from_us);
}

static inline uint64_t commit_of(const struct replicas *all, uint32_t n)
{
    return replicas_view(all, n).commit_index;
}

static inline void restart(struct replicas *all, uint32_t n)
{
    replicas_kill(all, n);
    replicas_start(all, n);
}

#endif
