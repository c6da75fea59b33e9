/* Random commands go to the model, to a machine that applies them one by one, and to one whose
 * batches end anywhere, whose storage is late, unordered or failing, and which is restarted. */
#include <stdlib.h>

#include "base/mem.h"
#include "base/rng.h"
#include "model.h"
#include "rig.h"

enum { SEEDS = 60, ENTRIES = 400, POOL = 256 };

struct world {
    struct rng rng;
    struct model model;
    struct rig *calm, *rough;
    struct kv_result results[RIG_BATCH_MAX]; /* that the rough machine must give */
    uint64_t marks[RIG_BATCH_MAX];

    /* What the rough machine has reported. */
    size_t blobs_read;
    struct kv_record watched[MODEL_KEYS];
    bool watched_leases[MODEL_LEASES];
    uint64_t deadlines[KV_TIMER_RECEIPT + 1][MODEL_RECEIPTS];

    /* The parts of one transaction. */
    struct kv_txn_op ops[POOL];
    struct kv_condition conditions[POOL];
    struct kv_txn_block blocks[POOL];
    size_t op_count, condition_count, block_count;
};

static unsigned outcomes_seen;

/* --- random commands --- */

static unsigned below(struct world *w, uint64_t bound)
{
    return (unsigned)rng_below(&w->rng, bound);
}

static uint32_t maybe(struct world *w, unsigned one_in, uint32_t flag)
{
    return below(w, one_in) == 0 ? flag : 0;
}

static struct dkv_slice any_key(struct world *w)
{
    return text(model_keys[below(w, MODEL_KEYS)]);
}

static struct dkv_slice any_value(struct world *w)
{
    static const char *const values[] = {"", "x", "xy", "y"};

    return text(values[below(w, COUNT_OF(values))]);
}

static uint64_t any_lease(struct world *w)
{
    return 1 + below(w, MODEL_LEASES - 1);
}

static uint64_t any_revision(struct world *w)
{
    return w->model.records[below(w, MODEL_KEYS)].revision;
}

static struct kv_range any_range(struct world *w)
{
    struct kv_range range = {.key = any_key(w)};

    range.end = below(w, 4) == 0 ? text("") : any_key(w);
    if (below(w, 3) == 0)
        range.kind = below(w, 2) == 0 ? KV_RANGE_PREFIX : KV_RANGE_BETWEEN;
    if (range.kind != KV_RANGE_KEY && below(w, 6) == 0)
        range.key = (struct dkv_slice){"", range.kind == KV_RANGE_BETWEEN ? below(w, 2) : 0};
    return range;
}

static const struct kv_condition *any_conditions(struct world *w, size_t count)
{
    struct kv_condition *first = &w->conditions[w->condition_count];

    w->condition_count += count;
    assert_true(w->condition_count < POOL);
    for (struct kv_condition *c = first; c < first + count; c++) {
        c->range = any_range(w);
        c->target = (enum kv_target)below(w, KV_TARGET_VALUE + 1);
        c->relation = (enum kv_relation)below(w, KV_GREATER + 1);
        c->number = below(w, 2) == 0 ? below(w, 3) : any_revision(w);
        c->value = any_value(w);
    }
    return first;
}

static void any_put(struct world *w, struct kv_txn_op *op)
{
    op->range = (struct kv_range){.key = any_key(w)};
    op->flags = maybe(w, 2, KV_OP_PREVIOUS);
    op->flags |= maybe(w, 12, KV_PUT_IGNORE_VALUE);
    op->flags |= maybe(w, 12, KV_PUT_IGNORE_LEASE);
    op->value = op->flags & KV_PUT_IGNORE_VALUE ? text("") : any_value(w);
    if ((op->flags & KV_PUT_IGNORE_LEASE) ||
        (w->model.leases[op->lease].id == 0 && below(w, 6) != 0))
        op->lease = 0;
}

static void any_block(struct world *w, unsigned depth, struct kv_txn_block *block_out);

static void any_op(struct world *w, unsigned depth, struct kv_txn_op *op)
{
    static const enum kv_txn_op_kind kinds[] = {
        KV_TXN_GET, KV_TXN_GET,    KV_TXN_PUT,   KV_TXN_PUT,    KV_TXN_PUT,     KV_TXN_PUT,
        KV_TXN_PUT, KV_TXN_DELETE, KV_TXN_GRANT, KV_TXN_REVOKE, KV_TXN_REQUIRE, KV_TXN_INNER};

    *op = (struct kv_txn_op){.kind = kinds[below(w, COUNT_OF(kinds) - (depth == 3))]};
    op->range = any_range(w);
    op->lease = any_lease(w);
    op->ttl_ms = 1 + below(w, 20);
    op->limit = below(w, 3);
    if (op->kind == KV_TXN_GET)
        op->flags =
            below(w, 16) & (KV_GET_KEYS_ONLY | KV_GET_COUNT | maybe(w, 3, KV_GET_COUNT_ONLY));
    else if (op->kind == KV_TXN_PUT)
        any_put(w, op);
    else if (op->kind == KV_TXN_DELETE)
        op->flags = below(w, 256) & (KV_OP_PREVIOUS | KV_DELETE_STEP);
    else if (op->kind == KV_TXN_GRANT)
        op->flags = maybe(w, 4, KV_GRANT_UNTIL_EMPTY);
    else if (op->kind == KV_TXN_REQUIRE)
        op->condition = any_conditions(w, 1);
    if (op->kind == KV_TXN_INNER) {
        struct kv_txn_block *inner = &w->blocks[w->block_count++];

        any_block(w, depth + 1, inner);
        op->inner = inner;
    }
}

static void any_block(struct world *w, unsigned depth, struct kv_txn_block *block_out)
{
    struct kv_txn_op *ops = &w->ops[w->op_count];

    block_out->condition_count = below(w, 3);
    block_out->conditions = any_conditions(w, block_out->condition_count);
    block_out->then_count = below(w, 5);
    block_out->else_count = below(w, 4);
    block_out->then_ops = ops;
    block_out->else_ops = ops + block_out->then_count;
    w->op_count += block_out->then_count + block_out->else_count;
    assert_true(w->op_count < POOL);
    for (size_t i = 0; i < block_out->then_count + block_out->else_count; i++)
        any_op(w, depth, &ops[i]);
}

static struct kv_command any_plain(struct world *w)
{
    struct kv_command command = {.op = below(w, 4) == 0 ? KV_OP_DELETE : KV_OP_PUT};

    command.key = any_key(w);
    command.flags = (1u << below(w, 6)) & KV_IF_ALL;
    command.match = any_revision(w);
    if (command.op == KV_OP_PUT)
        command.value = any_value(w);
    return command;
}

static struct blob *any_other(struct world *w)
{
    struct kv_renewal renewals[3];
    struct kv_timer timers[6];
    unsigned kind = below(w, 8);

    for (size_t i = 0; i < COUNT_OF(renewals); i++) {
        renewals[i].lease = any_lease(w);
        renewals[i].extra_ms = maybe(w, 3, 7);
    }
    for (size_t i = 0; i < COUNT_OF(timers); i++) {
        const uint8_t name[KV_TIMER_ID_BYTES] = {(uint8_t)below(w, MODEL_RECEIPTS)};

        timers[i] = below(w, 2) == 0 ? kv_timer_of_lease(any_lease(w)) : kv_timer_of_receipt(name);
    }
    if (kind < 3)
        return kv_tick_encode(below(w, 5));
    if (kind < 6)
        return kv_expire_encode(timers, 1 + below(w, COUNT_OF(timers)));
    return kind == 6 ? kv_renew_encode(renewals, 1 + below(w, COUNT_OF(renewals)))
                     : kv_command_encode_revision(KV_OP_COMPACT, below(w, w->model.revision + 20));
}

/* --- the run that makes the answer --- */

/* Has nothing until it was asked once. */
struct past {
    struct kv_source source;
    const struct model *model;
    bool is_fetched[MODEL_KEYS];
    size_t cursor;
};

static int fetch(struct past *past, size_t k, struct kv_record *record_out)
{
    if (!past->is_fetched[k]) {
        past->is_fetched[k] = true;
        return DKV_PENDING;
    }
    *record_out = past->model->records[k];
    return record_out->revision != 0 ? DKV_OK : DKV_ENOENT;
}

static int past_get(struct kv_source *source, const struct kv_source_read *read,
                    struct kv_record *record_out)
{
    return fetch(container_of(source, struct past, source), model_key_index(read->range->key),
                 record_out);
}

static void past_seek(struct kv_source *source, const struct kv_range *range)
{
    (void)range;
    container_of(source, struct past, source)->cursor = 0;
}

static int past_next(struct kv_source *source, const struct kv_source_read *read,
                     struct dkv_slice *key_out, struct kv_record *record_out)
{
    struct past *past = container_of(source, struct past, source);
    int status = DKV_ENOENT;

    while (status == DKV_ENOENT && past->cursor < MODEL_KEYS) {
        *key_out = text(model_keys[past->cursor]);
        if (kv_range_contains(read->range, *key_out))
            status = fetch(past, past->cursor, record_out);
        past->cursor += status != DKV_PENDING;
    }
    if (!read->needs_values)
        record_out->value.len = 0;
    return status;
}

static void assert_answer(const struct model *before, const struct kv_txn *txn,
                          struct kv_result expected, struct buf *expected_text)
{
    struct past past = {.source = {.get = past_get, .seek = past_seek, .next = past_next},
                        .model = before};
    struct buf heard = {0};
    const struct kv_txn_visitor visitor = model_visitor(&heard);
    struct kv_effects effects = {0};
    struct budget budget;
    struct kv_txn_run run = {.txn = txn,
                             .source = &past.source,
                             .revision = before->revision + 1,
                             .visitor = &visitor,
                             .effects = &effects,
                             .budget = &budget};
    struct kv_result result;
    int status;

    /* With the least budget the run pauses wherever it can. */
    do {
        budget.spent = BUDGET_STEP - 1;
        status = kv_txn_run(&run, &result);
    } while (status == DKV_PENDING || status == KV_EYIELD);
    kv_effects_fini(&effects);
    assert_int_equal(status, DKV_OK);
    assert_int_equal(kv_result_outcome(&result), kv_result_outcome(&expected));
    assert_int_equal(result.revision, expected.revision);
    buf_add_u8(&heard, 0);
    buf_add_u8(expected_text, 0);
    assert_string_equal((const char *)heard.data, (const char *)expected_text->data);
    buf_fini(&heard);
}

static struct blob *any_txn(struct world *w, struct kv_result *result_out)
{
    static const char *const callers[] = {"", "a", "a", "a", "ab"};
    const struct model before = w->model;
    const struct kv_command command = any_plain(w);
    uint64_t lease = command.op == KV_OP_PUT && below(w, 3) != 0 ? any_lease(w) : 0;
    struct kv_plain_txn plain;
    struct kv_txn *txn = &plain.txn;
    struct buf heard = {0};

    kv_txn_from_command(&command, lease, lease != 0 ? maybe(w, 2, 9) : 0, &plain);
    if (below(w, 4) != 0) {
        txn->flags = 0;
        w->op_count = w->condition_count = w->block_count = 0;
        any_block(w, 1, &txn->block);
    }
    txn->flags |= maybe(w, 4, KV_TXN_ADMIN);
    txn->flags |= maybe(w, 5, KV_TXN_RECEIPT);
    txn->caller = text(callers[below(w, COUNT_OF(callers))]);
    txn->receipt_name[0] = (uint8_t)below(w, MODEL_RECEIPTS);
    txn->receipt_request[0] = (uint8_t)maybe(w, 4, 1);
    txn->receipt_ttl_ms = 5;
    *result_out = model_txn(&w->model, txn, &heard);
    if (kv_result_outcome(result_out) < KV_OUTCOME_REQUIRE && !kv_result_is_replayed(result_out))
        assert_answer(&before, txn, *result_out, &heard);
    buf_fini(&heard);
    return encode_txn(txn);
}

static struct blob *any_command(struct world *w, struct kv_result *result_out)
{
    struct kv_command command = any_plain(w);
    unsigned kind = w->model.revision < 10 ? 0 : below(w, 8);
    struct blob *blob;

    if (kind == 0) {
        *result_out = model_plain(&w->model, &command);
        return kv_command_encode(&command);
    }
    if (kind > 2)
        return any_txn(w, result_out);
    blob = any_other(w);
    assert_int_equal(kv_command_decode(blob->bytes, blob->len, &command), DKV_OK);
    *result_out = model_other(&w->model, &command);
    return blob;
}

/* --- comparing --- */

static void assert_same_record(const struct kv_record *a, const struct kv_record *b)
{
    assert_int_equal(a->revision, b->revision);
    assert_int_equal(a->create_revision, b->create_revision);
    assert_int_equal(a->changes, b->changes);
    assert_int_equal(a->lease, b->lease);
    assert_int_equal(kv_key_compare(a->value, b->value), 0);
}

static void watch_change(struct world *w, const struct kv_change *change)
{
    struct kv_record *watched;
    struct kv_lease lease;

    if (kv_key_is_own(change->key)) {
        const struct kv_record *record =
            change->has_new ? &change->new_record : &change->old_record;

        assert_int_equal(kv_lease_decode(change->key, record->value, &lease), DKV_OK);
        assert_int_equal(w->watched_leases[lease.id], change->has_old);
        w->watched_leases[lease.id] = change->has_new;
        return;
    }
    watched = &w->watched[model_key_index(change->key)];
    assert_same_record(watched, &change->old_record);
    assert_true(watched->revision < change->revision);
    assert_true(!change->has_new || change->new_record.revision == change->revision);
    *watched = change->new_record;
}

static void read_reports(struct world *w)
{
    struct kv_deadlines deadlines = {0};
    struct kv_deadline deadline;
    struct kv_change change;

    for (; w->blobs_read < w->rough->blob_count; w->blobs_read++) {
        for (size_t at = 0; kv_changes_next(w->rough->blobs[w->blobs_read], &at, &change);)
            watch_change(w, &change);
    }
    kv_machine_take_deadlines(w->rough->machine, &deadlines);
    if (deadlines.replaces_all)
        memset(w->deadlines, 0, sizeof(w->deadlines));
    for (size_t at = 0; kv_deadlines_next(&deadlines, &at, &deadline);)
        w->deadlines[deadline.timer.kind][deadline.timer.id[0]] = deadline.deadline_ms;
    kv_deadlines_fini(&deadlines);
}

static void assert_key(const struct world *w, size_t k)
{
    const struct kv_record *expected = &w->model.records[k];
    uint8_t name[KV_ATTACHMENT_KEY_BYTES_MAX];
    struct dkv_slice key = text(model_keys[k]);
    struct kv_attachment attachment;
    struct kv_record record;

    (void)rig_find(w->rough, key, &record);
    assert_same_record(&record, expected);
    assert_same_record(&w->watched[k], expected);
    for (uint64_t id = 1; id < MODEL_LEASES; id++) {
        struct dkv_slice own = kv_attachment_key(name, id, key);

        assert_int_equal(rig_find(w->rough, own, &record), id == expected->lease);
        if (id != expected->lease)
            continue;
        assert_int_equal(kv_attachment_decode(own, record.value, &attachment), DKV_OK);
        assert_int_equal(attachment.size, kv_change_size(key, expected));
    }
}

static void assert_state(struct world *w)
{
    const struct kv_state *state = kv_machine_state(w->rough->machine);

    read_reports(w);
    for (size_t k = 0; k < MODEL_KEYS; k++)
        assert_key(w, k);
    for (size_t id = 1; id < MODEL_LEASES; id++) {
        assert_int_equal(w->deadlines[KV_TIMER_LEASE][id], w->model.leases[id].deadline_ms);
        assert_int_equal(w->watched_leases[id], w->model.leases[id].id != 0);
    }
    for (size_t i = 0; i < MODEL_RECEIPTS; i++)
        assert_int_equal(w->deadlines[KV_TIMER_RECEIPT][i], w->model.receipts[i].deadline_ms);
    assert_int_equal(state->clock_ms, w->model.clock_ms);
    assert_int_equal(state->compacted, w->model.compacted);
    assert_int_equal(w->rough->visible, w->model.revision);
    assert_true(state->is_v2 ? state->changed >= w->rough->appended : state->changed == 0);
    rig_check(w->rough);
}

/* Where the blobs end is no part of it. */
static void list_changes(const struct rig *rig, struct buf *to)
{
    struct kv_change change;

    for (size_t i = 0; i < rig->blob_count; i++) {
        for (size_t at = 0; kv_changes_next(rig->blobs[i], &at, &change);) {
            buf_add_u64(to, change.revision);
            buf_add(to, change.key.data, change.key.len);
        }
    }
}

static void assert_same_changes(const struct world *w)
{
    struct buf calm = {0}, rough = {0};

    list_changes(w->calm, &calm);
    list_changes(w->rough, &rough);
    assert_int_equal(calm.len, rough.len);
    assert_memory_equal(calm.data, rough.data, calm.len);
    buf_fini(&calm);
    buf_fini(&rough);
}

/* --- the whole --- */

static void apply_roughly(struct world *w)
{
    struct fake_store *store = w->rough->store;
    size_t count = w->rough->batch.count;

    do {
        store->late = below(w, 2) == 0;
        store->late_scans = below(w, 2) == 0;
        store->fail_get = below(w, 4) == 0 ? DKV_EUNAVAIL : DKV_OK;
        store->fail_apply = (int[]){DKV_OK, DKV_OK, DKV_ENOSPC, DKV_EUNCERTAIN}[below(w, 4)];
    } while (rig_apply(w->rough) != DKV_OK);
    store->fail_get = DKV_OK;
    for (size_t i = 0; i < count; i++) {
        assert_int_equal(w->rough->results[i].outcome, w->results[i].outcome);
        assert_int_equal(w->rough->results[i].revision, w->results[i].revision);
        assert_int_equal(w->rough->marks[i], w->marks[i]);
    }
    if (below(w, 4) == 0)
        assert_int_equal(rig_reopen(w->rough), DKV_OK);
    assert_state(w);
}

static void run_batch(struct world *w, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        struct blob *command = any_command(w, &w->results[i]);
        struct kv_result result = rig_run(w->calm, blob_ref(command));

        assert_int_equal(result.outcome, w->results[i].outcome);
        assert_int_equal(result.revision, w->results[i].revision);
        outcomes_seen |= 1u << kv_result_outcome(&result) | kv_result_is_replayed(&result);
        w->marks[i] = w->calm->marks[0];
        rig_add(w->rough, command);
    }
    apply_roughly(w);
}

static void test_the_machine_does_what_the_model_does(void **state)
{
    const unsigned of_limits =
        1u << KV_OUTCOME_PARTIAL | 1u << KV_OUTCOME_TOO_MANY | 1u << KV_OUTCOME_LEASE_FULL;

    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct world *w = xcalloc(1, sizeof(*w));

        rng_init(&w->rng, seed);
        w->calm = rig_new();
        w->rough = rig_new();
        if (seed % 3 == 0)
            rig_make_unordered(w->rough);
        while (w->model.revision < ENTRIES)
            run_batch(w, 1 + below(w, seed % 2 == 0 ? 4 : 40));
        assert_same_changes(w);
        rig_free(w->calm);
        rig_free(w->rough);
        free(w);
    }
    assert_int_equal(outcomes_seen | of_limits, (2u << KV_OUTCOME_FUTURE) - 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_machine_does_what_the_model_does),
    };

    return cmocka_run_group_tests_name("kv/model", tests, NULL, NULL);
}
