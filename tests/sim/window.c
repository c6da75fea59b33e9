/* A watcher and a reader of the past on each node, held against the model.
 *
 * Both lag behind the node by chance.  That chance is their own, so they do not change a run. */
#include "model.h"

#include <stdlib.h>

#include "base/mem.h"
#include "history/counts/counts.h"
#include "history/past.h"

#define U(x) ((unsigned long long)(x))

/* A read at a revision that has asked the storage, and has not looked at the window yet. */
struct past_read {
    uint64_t revision, epoch;
    uint64_t starts; /* of the node then; 0: there is no read */
    bool exists[MODEL_KEYS];
    struct kv_record records[MODEL_KEYS];
    uint8_t values[MODEL_KEYS];
};

struct window_clients {
    struct rng rng;
    uint64_t watched; /* the watcher has seen all up to this revision, also in earlier starts */
    struct past_read read;
};

/* Returns MODEL_KEYS for a key that is not the model's. */
static uint32_t number_of(struct dkv_slice key)
{
    const char *name = key.data;

    return name[0] == 't' ? (uint32_t)(name[1] - '0') : MODEL_KEYS;
}

/* --- the watcher --- */

static uint64_t changes_between(const struct world *w, uint64_t after, uint64_t through)
{
    const struct model_version *last = model_version_at(w, through);
    uint64_t count = 0;

    for (const struct model_version *v = model_version_at(w, after); v < last; v++) {
        for (uint32_t i = 0; i < MODEL_KEYS; i++)
            count += v[0].keys[i].revision != v[1].keys[i].revision;
    }
    return count;
}

struct events {
    uint64_t count, revision;
    uint32_t keys; /* of that revision, a bit for each */
};

static void check_event(struct node *n, const struct kv_change *change, struct events *seen)
{
    uint32_t key = number_of(change->key);

    if (change->revision != seen->revision)
        seen->keys = 0;
    if (change->revision < seen->revision || (seen->keys >> key & 1) != 0)
        world_fail(n->world, n->number, "L-6: an event of revision %llu is late or doubled",
                   U(change->revision));
    seen->revision = change->revision;
    seen->keys |= 1u << key;
    seen->count++;
    model_check_key(n, "L-6: an event's old record differs", key, change->revision - 1,
                    change->has_old ? &change->old_record : NULL);
    model_check_key(n, "L-6: an event differs", key, change->revision,
                    change->has_new ? &change->new_record : NULL);
}

void window_check_run(struct node *n, const struct history_run *run, uint64_t after)
{
    uint64_t expected = changes_between(n->world, after, run->through);
    struct events seen = {0};
    struct kv_change change;

    for (size_t i = 0; i < run->count; i++) {
        for (size_t at = 0; kv_changes_next(run->blobs[i], &at, &change);) {
            if (change.revision > after && change.revision <= run->through &&
                number_of(change.key) < MODEL_KEYS)
                check_event(n, &change, &seen);
        }
    }
    if (seen.count != expected)
        world_fail(n->world, n->number,
                   "L-6: a watch has %llu events from revision %llu to %llu, and the log has %llu",
                   U(seen.count), U(after + 1), U(run->through), U(expected));
    n->world->totals.watched += seen.count;
}

static void watch(struct node *n, const struct history_status *status)
{
    struct window_clients *c = n->window;
    struct history_run run;

    if (history_read(n->host->history, c->watched, &run) != DKV_OK) {
        if (c->watched >= status->floor)
            world_fail(n->world, n->number, "L-6: a watch above the floor is compacted");
        c->watched = status->floor;
        return;
    }
    if (run.through < c->watched || (!run.has_more && run.through < status->visible))
        world_fail(n->world, n->number, "L-6: a watch stops at revision %llu", U(run.through));
    window_check_run(n, &run, c->watched);
    c->watched = run.through;
    history_run_release(&run);
}

/* --- the reader --- */

static void begin_read(struct node *n, const struct history_status *window)
{
    struct past_read *read = &n->window->read;
    int status;

    read->revision =
        window->floor + rng_below(&n->window->rng, window->visible - window->floor + 1);
    do
        status = history_prepare(n->host->history, read->revision, &read->epoch);
    while (status == DKV_PENDING);
    if (status == HISTORY_ECOMPACTED)
        return; /* Its indexes may have pushed the oldest changes out. */
    if (status != DKV_OK)
        world_fail(n->world, n->number, "L-7: an open window refuses a read with %d", status);
    read->starts = n->host->starts;
    for (uint32_t i = 0; i < MODEL_KEYS; i++) {
        read->exists[i] = model_read_stored(n, i, &read->records[i]);
        if (!read->exists[i])
            continue;
        read->values[i] = *(const uint8_t *)read->records[i].value.data;
        read->records[i].value.data = &read->values[i];
    }
}

static void end_read(struct node *n)
{
    const struct history_keys keys = {.first = model_key_name(0),
                                      .last = model_key_name(MODEL_KEYS - 1)};
    struct past_read *read = &n->window->read;
    struct history_past *past = NULL;
    struct kv_change change;

    read->starts = 0;
    if (history_past_open(n->host->history, read->revision, read->epoch, &keys, &past) != DKV_OK)
        return;
    while (history_past_next(past, &change)) {
        read->exists[number_of(change.key)] = change.has_old;
        read->records[number_of(change.key)] = change.old_record;
    }
    for (uint32_t i = 0; i < MODEL_KEYS; i++)
        model_check_key(n, "L-7: a read of the past differs", i, read->revision,
                        read->exists[i] ? &read->records[i] : NULL);
    history_past_close(&past);
    n->world->totals.past_reads++;
}

/* --- counts --- */

int64_t window_model_count(const struct node *n, uint64_t revision)
{
    const struct model_version *version = model_version_at(n->world, revision);
    int64_t count = 0;

    for (uint32_t i = 0; i < MODEL_KEYS; i++)
        count += version->keys[i].revision != 0;
    return count;
}

/* One scan in each epoch makes the block, and from then on only the changes keep it right. */
static void check_count(struct node *n, const struct history_status *window)
{
    const struct blocks_query query = {.keys = {{"t", 1}, {"", 0}}, .revision_max = UINT64_MAX};
    struct history_part part = {0};
    struct kv_record record;

    if (history_part_find(n->host->history, window->epoch, &query, &part) != DKV_OK)
        world_fail(n->world, n->number, "L-7: an open window refuses a count");
    if (!part.is_counted) {
        for (uint32_t i = 0; i < MODEL_KEYS; i++) {
            if (model_read_stored(n, i, &record))
                (void)history_part_add(&part, query.keys.first, model_key_name(i), record.revision);
        }
        history_part_keep(n->host->history, &part);
    }
    history_part_fini(&part);
    if ((int64_t)part.count.keys != window_model_count(n, window->visible))
        world_fail(n->world, n->number, "L-7: the count at revision %llu differs",
                   U(window->visible));
}

void window_check(struct node *n, const struct kv_state *state)
{
    struct history_status status;

    if (n->window == NULL) {
        n->window = xcalloc(1, sizeof(*n->window));
        rng_init(&n->window->rng, n->world->plan->settings.seed + n->number);
    }
    if (rng_below(&n->window->rng, 16) != 0)
        return;
    if (n->window->read.starts == n->host->starts)
        end_read(n);
    status = history_get_status(n->host->history);
    if (!status.is_open)
        return;
    if (status.visible != kv_state_revision(state) || status.floor > status.visible)
        world_fail(n->world, n->number,
                   "L-7: at revision %llu the window reaches from %llu to %llu",
                   U(kv_state_revision(state)), U(status.floor), U(status.visible));
    watch(n, &status);
    check_count(n, &status);
    if (rng_below(&n->window->rng, 2) == 0)
        begin_read(n, &status);
}
