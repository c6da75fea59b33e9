/* Compares the storage and the state of a node with the model. */
#include "model.h"

#include "undo_log.h"

#define U(x) ((unsigned long long)(x))

void model_check_key(struct node *n, const char *what, uint32_t key, uint64_t revision,
                     const struct kv_record *record)
{
    const struct model_key *want = &model_version_at(n->world, revision)->keys[key];

    if (record == NULL
            ? want->revision == 0
            : record->revision == want->revision && record->create_revision == want->created &&
                  record->changes == want->changes && record->lease == want->lease &&
                  record->value.len == 1 && *(const uint8_t *)record->value.data == want->value)
        return;
    world_fail(n->world, n->number,
               "%s: key t%u at revision %llu has revision %llu and lease %llu; the log says %llu "
               "and %llu",
               what, key, U(revision), U(record == NULL ? 0 : record->revision),
               U(record == NULL ? 0 : record->lease), U(want->revision), U(want->lease));
}

bool model_read_stored(struct node *n, uint32_t key, struct kv_record *record_out)
{
    const char name[] = {KV_SPACE_USER, 't', (char)('0' + key)};
    const struct fake_pair *pair = fake_store_find(n->host->store, name, sizeof(name));

    if (pair != NULL &&
        kv_record_decode((struct dkv_slice){pair->value, pair->value_len}, record_out) != DKV_OK)
        world_fail(n->world, n->number, "I-21: a record is damaged");
    return pair != NULL;
}

/* The marks of the other nodes are compared with those of the first that applies an entry. */
void model_check_node(struct node *n, const struct kv_state *state)
{
    const struct model *m = n->world->model;
    struct kv_record record;

    window_check(n, state);
    undo_log_check(n);
    if (state->index != ledger_applied(n->world))
        return;
    for (uint32_t key = 0; key < MODEL_KEYS; key++)
        model_check_key(n, "L-3: the storage differs", key, kv_state_revision(state),
                        model_read_stored(n, key, &record) ? &record : NULL);
    if (state->clock_ms != m->clock_ms || state->downtime_ms != m->downtime_ms ||
        state->compacted != m->compacted ||
        (n->world->key_changes == NULL &&
         (state->leases != m->leases || state->receipts != m->receipts)))
        world_fail(n->world, n->number,
                   "L-3: after entry %llu clock, compacted, leases and receipts are %llu, %llu, "
                   "%llu and %llu; the log says %llu, %llu, %llu and %llu",
                   U(state->index), U(state->clock_ms), U(state->compacted), U(state->leases),
                   U(state->receipts), U(m->clock_ms), U(m->compacted), U(m->leases),
                   U(m->receipts));
}

void model_check_sum(struct node *n, raft_index index, const struct kv_result *wanted,
                     const struct kv_result *result)
{
    if (kv_result_outcome(wanted) == KV_OUTCOME_OUT_OF_BOUNDS && kv_result_has_number(result))
        world_fail(n->world, n->number, "N-2: an add of entry %llu has passed its bound", U(index));
    if (kv_result_has_number(wanted) && kv_result_has_number(result) &&
        wanted->number != result->number)
        world_fail(n->world, n->number, "N-1: the sum of entry %llu is %lld, not %lld", U(index),
                   (long long)result->number, (long long)wanted->number);
}

void model_check_end(struct world *w)
{
    enum { IDLE_US = 30 * 1000 * 1000 };
    const struct model *m = w->model;

    if (m->leases != 0 || m->receipts != 0)
        world_fail(w, 0, "L-2: %llu leases and %llu receipts never end", U(m->leases),
                   U(m->receipts));
    /* The receipts of the service last longer. */
    if (m->ticked_us + (w->key_changes == NULL ? IDLE_US : IDLE_US / 3) > w->now_us)
        world_fail(w, 0, "L-2: the clock ticks, and there is no deadline");
}
