/* Builds transactions and runs them on a rig. */
#ifndef TESTS_UNIT_KV_TXN_RIG_H
#define TESTS_UNIT_KV_TXN_RIG_H

#include <stdio.h>

#include "rig.h"

#define TXN(...)                                                                                   \
    (&(struct kv_txn){                                                                             \
        .block = {.then_ops = (const struct kv_txn_op[]){__VA_ARGS__},                             \
                  .then_count = COUNT_OF(((const struct kv_txn_op[]){__VA_ARGS__}))}})

enum { MIB = 1 << 20 };

static const uint8_t zeros[MIB];

static inline int setup(void **state)
{
    *state = rig_new();
    return 0;
}

static inline int teardown(void **state)
{
    rig_free(*state);
    return 0;
}

static inline struct kv_txn_op put(const char *key, const char *value, uint64_t lease)
{
    return (struct kv_txn_op){
        .kind = KV_TXN_PUT, .range = {.key = text(key)}, .value = text(value), .lease = lease};
}

static inline struct kv_txn_op delete_prefix(const char *prefix, uint32_t flags)
{
    return (struct kv_txn_op){.kind = KV_TXN_DELETE,
                              .flags = flags,
                              .range = {.kind = KV_RANGE_PREFIX, .key = text(prefix)}};
}

static inline struct kv_txn_op grant(uint64_t lease)
{
    return (struct kv_txn_op){.kind = KV_TXN_GRANT, .lease = lease, .ttl_ms = 10};
}

static inline struct kv_txn_op revoke_op(uint64_t lease)
{
    return (struct kv_txn_op){.kind = KV_TXN_REVOKE, .lease = lease};
}

static inline struct blob *plain_put(struct dkv_slice key, struct dkv_slice value)
{
    return kv_command_encode(&(struct kv_command){.op = KV_OP_PUT, .key = key, .value = value});
}

static inline void assert_outcome(struct rig *rig, struct blob *command, unsigned outcome,
                                  uint32_t deleted)
{
    struct kv_result result = rig_run(rig, command);

    assert_int_equal(kv_result_outcome(&result), outcome);
    assert_int_equal(kv_result_deleted(&result), deleted);
}

static inline const struct kv_state *state_of(const struct rig *rig)
{
    return kv_machine_state(rig->machine);
}

/* Adds entries that put the keys "kFIRST" and up, with five digits. */
static inline void add_keys(struct rig *rig, unsigned first, unsigned count, size_t size,
                            uint64_t lease)
{
    for (unsigned done = 0; done < count;) {
        struct kv_txn_op ops[KV_TXN_LIST_MAX];
        char keys[KV_TXN_LIST_MAX][16];
        size_t n = 0;

        for (; done < count && n < KV_TXN_LIST_MAX && n * size < MIB; n++, done++) {
            (void)snprintf(keys[n], sizeof(keys[n]), "k%05u", first + done);
            ops[n] = put(keys[n], "", lease);
            ops[n].value = (struct dkv_slice){zeros, size};
        }
        rig_add(rig, encode_txn(&(struct kv_txn){.block = {.then_ops = ops, .then_count = n}}));
    }
}

#define WITH(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

#endif
