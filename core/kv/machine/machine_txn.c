/* A transaction in the machine: its receipt, what kv_txn_run leaves to the machine, and the writes. */
#include <stdlib.h>
#include <string.h>

#include "kv/machine/machine_private.h"

/* A smaller delete does not displace the gap of a larger one. */
enum { GAP_KEYS_MIN = 1024 };

/* --- the limits of leases --- */

struct growth {
    uint64_t lease;
    int64_t keys, bytes;
};

static int compare_growths(const void *a, const void *b)
{
    uint64_t x = ((const struct growth *)a)->lease, y = ((const struct growth *)b)->lease;

    return (x > y) - (x < y);
}

static void add_growth(struct buf *growths, struct dkv_slice key, const struct kv_record *record,
                       int64_t sign)
{
    const struct growth growth = {record->lease, sign, sign * (int64_t)kv_change_size(key, record)};

    if (record->lease != 0)
        buf_add(growths, &growth, sizeof(growth));
}

static bool lease_takes(struct kv_machine *m, const struct growth *growth)
{
    struct machine_lease_size size = {0, 0};
    struct machine_lease found;

    if (growth->keys <= 0 && growth->bytes <= 0)
        return true;
    if (machine__find_lease(m, growth->lease, &found))
        size = machine__lease_size(m, &found);
    return (growth->keys <= 0 || (int64_t)size.keys + growth->keys <= KV_CHANGE_KEYS_MAX) &&
           (growth->bytes <= 0 || (int64_t)size.bytes + growth->bytes <= KV_CHANGE_BYTES_MAX);
}

static bool leases_take_writes(struct kv_machine *m)
{
    struct growth *growths;
    size_t count;

    buf_reset(&m->scratch);
    for (size_t i = 0; i < m->effects.write_count; i++) {
        const struct kv_write *write = &m->effects.writes[i];

        if (write->existed)
            add_growth(&m->scratch, write->key, &write->old_record, -1);
        if (write->exists)
            add_growth(&m->scratch, write->key, &write->record, 1);
    }
    growths = (void *)m->scratch.data;
    count = m->scratch.len / sizeof(*growths);
    if (count > 1)
        qsort(growths, count, sizeof(*growths), compare_growths);
    for (size_t i = 0; i < count; i++) {
        if (i + 1 < count && growths[i + 1].lease == growths[i].lease) {
            growths[i + 1].keys += growths[i].keys;
            growths[i + 1].bytes += growths[i].bytes;
        } else if (!lease_takes(m, &growths[i])) {
            return false;
        }
    }
    return true;
}

/* --- revokes --- */

/* Whether the i-th lease operation revokes a stored lease. */
static bool find_revoked(struct kv_machine *m, size_t i, struct machine_lease *found_out)
{
    const struct kv_txn_op *op = m->effects.lease_ops[i];

    return op->kind == KV_TXN_REVOKE && machine__find_lease(m, op->lease, found_out);
}

static void add_unwritten_keys(struct kv_machine *m, const struct machine_lease *found,
                               struct machine_lease_size *sum)
{
    const struct kv_lease_entry *entry = found->entry;

    if (entry == NULL) {
        struct machine_lease_size size = machine__lease_size(m, found);

        if (kv_effects_find(&m->effects, found->lease.key) == NULL)
            *sum = (struct machine_lease_size){sum->keys + size.keys, sum->bytes + size.bytes};
        return;
    }
    for (struct list *at = entry->keys.next; at != &entry->keys; at = at->next) {
        const struct kv_lease_member *member = kv_lease_member_at(at);

        if (kv_effects_find(&m->effects, kv_lease_member_key(member)) == NULL) {
            sum->keys++;
            sum->bytes += member->size;
        }
    }
}

/* Counts the keys of revoked leases that are not among the writes.  False: they do not fit. */
static bool count_revoked_keys(struct kv_machine *m, uint32_t *count_out)
{
    struct machine_lease_size sum = {.keys = m->effects.write_count};
    struct machine_lease found;

    for (size_t i = 0; i < m->effects.write_count; i++) {
        const struct kv_write *write = &m->effects.writes[i];

        sum.bytes += write->existed ? kv_change_size(write->key, &write->old_record) : 0;
    }
    for (size_t i = 0; i < m->effects.lease_op_count && sum.keys <= KV_CHANGE_KEYS_MAX; i++) {
        if (find_revoked(m, i, &found))
            add_unwritten_keys(m, &found, &sum);
    }
    *count_out = (uint32_t)(sum.keys - m->effects.write_count);
    return sum.keys <= KV_CHANGE_KEYS_MAX && sum.bytes <= KV_CHANGE_BYTES_MAX;
}

/* Completes the result of a run that was not refused, and reads what its revokes delete. */
static int plan(struct kv_machine *m, struct kv_result *result)
{
    uint32_t revoked_keys = 0;
    int status = DKV_OK;

    if (!count_revoked_keys(m, &revoked_keys)) {
        budget_spend(&m->budget, (size_t)revoked_keys * BUDGET_VISIT);
        *result = (struct kv_result){.outcome = KV_OUTCOME_TOO_MANY, .revision = m->revision};
        return DKV_OK;
    }
    if (!leases_take_writes(m)) {
        *result = (struct kv_result){.outcome = KV_OUTCOME_LEASE_FULL, .revision = m->revision};
        return DKV_OK;
    }
    for (size_t i = 0; i < m->effects.lease_op_count && status == DKV_OK; i++) {
        struct machine_lease found;

        if (find_revoked(m, i, &found) && found.entry != NULL)
            status = machine__read_lease_keys(m, found.entry);
    }
    if (status == DKV_OK && !(m->txn->flags & KV_TXN_PLAIN))
        result->outcome += revoked_keys << KV_RESULT_DELETED_SHIFT;
    return status;
}

/* --- the writes --- */

/* Gives the number of keys that the lease has after the writes, and one of them. */
static size_t count_keys_of(const struct kv_effects *effects, uint64_t lease,
                            struct dkv_slice *key_out)
{
    size_t count = 0;

    for (size_t i = 0; i < effects->write_count && count < 2; i++) {
        if (effects->writes[i].record.lease == lease && effects->writes[i].exists) {
            *key_out = effects->writes[i].key;
            count++;
        }
    }
    return count;
}

static enum kv_lease_clock clock_of(const struct kv_machine *m, const struct kv_lease *lease)
{
    if (lease->ends_when_empty && !m->next_state.needs_version_9)
        return KV_CLOCK_UNDECIDED;
    return lease->use == KV_LEASE_OF_KEY ? KV_CLOCK_TTL : KV_CLOCK_LEASE;
}

/* A lease that would end in the revision of its grant never exists. */
static void grant(struct kv_machine *m, const struct kv_txn_op *op, bool has_revokes)
{
    struct kv_lease lease = {.id = op->lease,
                             .ttl_ms = op->ttl_ms,
                             .ends_when_empty = (op->flags & KV_GRANT_UNTIL_EMPTY) != 0,
                             .owner = m->txn->caller};
    struct dkv_slice key = {NULL, 0};
    size_t keys = count_keys_of(&m->effects, op->lease, &key);

    if ((keys == 0 && lease.ends_when_empty) ||
        (has_revokes && kv_effects_have(&m->effects, KV_TXN_REVOKE, op->lease)))
        return;
    if (lease.ends_when_empty && !kv_txn_takes_lock(m->txn))
        lease.use = KV_LEASE_OF_KEY;
    lease.clock = clock_of(m, &lease);
    lease.deadline_ms = machine__deadline_in(m, lease.clock, op->ttl_ms);
    if (lease.clock == KV_CLOCK_TTL && keys == 1)
        lease.key = key;
    machine__grant(m, &lease);
}

static void grant_leases(struct kv_machine *m)
{
    for (size_t i = 0; i < m->effects.lease_op_count; i++) {
        if (m->effects.lease_ops[i]->kind == KV_TXN_GRANT)
            grant(m, m->effects.lease_ops[i], m->progress.run.has_revoked);
    }
}

/* The changes follow the order of the operations, which etcd guarantees to its watchers. */
static int commit(struct kv_machine *m)
{
    const struct kv_effects *effects = &m->effects;

    if (m->progress.phase != MACHINE_TXN_COMMIT)
        grant_leases(m);
    m->progress.phase = MACHINE_TXN_COMMIT;
    for (; m->progress.committed < effects->steps.count; m->progress.committed++) {
        const struct kv_write *write = kv_effects_of_step(effects, m->progress.committed);

        if (budget_is_spent(&m->budget))
            return KV_EYIELD;
        if (write != NULL && (write->existed || write->exists))
            machine__write(m, machine__item(m, write->key), write->exists ? &write->record : NULL);
    }
    for (size_t i = 0; i < effects->lease_op_count; i++) {
        struct machine_lease found;

        if (find_revoked(m, i, &found) && machine__end_lease(m, &found) != DKV_OK)
            return KV_EYIELD;
    }
    return DKV_OK;
}

/* If a delete was the only operation and has left no locks, it has taken every key of its range up to
 * its last write. */
static void note_step(struct kv_machine *m)
{
    const struct kv_txn_block *block = &m->txn->block;
    size_t count = m->effects.write_count;

    if (block->condition_count == 0 && block->then_count == 1 &&
        block->then_ops[0].kind == KV_TXN_DELETE && count > 0 && m->progress.run.locks_left == 0)
        machine__note_gap(m, block->then_ops[0].range.key,
                          kv_effects_at(&m->effects, count - 1)->key);
}

/* --- the receipt --- */

static int replay(const struct kv_machine *m, const struct overlay_item *item,
                  struct kv_result *result_out)
{
    struct kv_receipt receipt;

    if (kv_receipt_decode(item->key, item->record.value, &receipt) != DKV_OK)
        return KV_EDAMAGED;
    *result_out = receipt.result;
    result_out->outcome |= KV_RESULT_REPLAYED;
    if (kv_result_has_number(result_out))
        result_out->revision = item->record.revision;
    if (memcmp(receipt.request, m->txn->receipt_request, sizeof(receipt.request)) != 0)
        *result_out = (struct kv_result){.outcome = KV_OUTCOME_KEY_REUSED, .revision = m->revision};
    return DKV_OK;
}

static void write_receipt(struct kv_machine *m, struct overlay_item *item, struct kv_result result)
{
    struct kv_receipt receipt = {
        .result = result,
        .deadline_ms = machine__deadline_in(m, KV_CLOCK_LEASE, m->txn->receipt_ttl_ms)};

    memcpy(receipt.name, m->txn->receipt_name, sizeof(receipt.name));
    memcpy(receipt.request, m->txn->receipt_request, sizeof(receipt.request));
    machine__write_receipt(m, item, &receipt);
}

/* A refusal by a value or a lock is final too, or a late copy of the request could succeed after all. */
static bool is_final(const struct kv_result *result)
{
    return kv_result_outcome(result) <= KV_OUTCOME_REQUIRE || kv_result_has_member(result);
}

static int run(struct kv_machine *m, struct overlay_item *receipt, struct kv_result *result_out)
{
    struct machine_txn_progress *progress = &m->progress;
    struct kv_result *result = &progress->result;
    int status = DKV_OK;

    if (progress->phase == MACHINE_TXN_EVALUATE) {
        status = machine__choose_sequence(m, &progress->run.sequence);
        if (status == DKV_OK)
            status = kv_txn_run(&progress->run, result);
        if (status != DKV_OK)
            return status;
        progress->phase = MACHINE_TXN_PLAN;
    }
    if (progress->phase == MACHINE_TXN_PLAN && kv_result_outcome(result) < KV_OUTCOME_REQUIRE)
        status = plan(m, result);
    if (status == DKV_OK && kv_result_outcome(result) < KV_OUTCOME_REQUIRE)
        status = commit(m);
    if (status != DKV_OK)
        return status;
    *result_out = *result;
    if (kv_result_outcome(result) == KV_OUTCOME_PARTIAL ||
        (kv_result_outcome(result) == KV_OUTCOME_SUCCEEDED &&
         m->effects.write_count >= GAP_KEYS_MIN))
        note_step(m);
    if (kv_result_outcome(result) < KV_OUTCOME_REQUIRE && progress->run.append_count > 0)
        machine__write_marks(m, progress->run.sequence);
    if (receipt != NULL && is_final(result_out))
        write_receipt(m, receipt, *result_out);
    return DKV_OK;
}

int machine__carry_out_txn(struct kv_machine *m, struct dkv_slice payload,
                           struct kv_result *result_out)
{
    uint8_t key[KV_RECEIPT_KEY_BYTES];
    struct overlay_item *receipt;
    int status;

    if (m->txn == NULL) {
        if (kv_txn_decode(payload, &m->txn) != DKV_OK)
            return DKV_ECORRUPT;
        budget_spend(&m->budget, payload.len);
        m->progress = (struct machine_txn_progress){.run = {.txn = m->txn,
                                                            .source = &m->source,
                                                            .revision = m->revision,
                                                            .effects = &m->effects,
                                                            .budget = &m->budget,
                                                            .decompressor = &m->compared}};
        machine__begin_appends(m);
        /* Entries of version 4 must replay to the records that their snapshots have. */
        m->progress.run.marks_lock =
            m->writer.kind != KV_WRITER_UNKNOWN && kv_txn_takes_lock(m->txn);
        m->progress.run.protects_locks = machine__protects_locks(m);
    }
    if (!(m->txn->flags & KV_TXN_RECEIPT))
        return run(m, NULL, result_out);
    status = machine__read(m, kv_receipt_key(key, m->txn->receipt_name), &receipt);
    if (status != DKV_OK)
        return status;
    return receipt->exists ? replay(m, receipt, result_out) : run(m, receipt, result_out);
}
