/* A bucket that has outages, refuses calls and loses answers. Between the calls of the nodes,
 * revisions are extracted from it and compared with the ledger and the model. */
#include "archives.h"

#include <stdlib.h>

#include "base/mem.h"
#include "bucket_mem.h"
#include "model.h"

#define SECOND_US UINT64_C(1000000)
#define U(x)      ((unsigned long long)(x))

struct archives {
    struct bucket_mem bucket;
    struct world *world;
    uint64_t away_until_us;
    raft_index reached; /* by an extraction of the latest revision */
};

static bool read_record(const struct fake_store *content, const char *name,
                        struct kv_record *record_out)
{
    const struct fake_pair *pair = fake_store_find(content, name, strlen(name));

    *record_out = (struct kv_record){0};
    return pair != NULL &&
           kv_record_decode((struct dkv_slice){pair->value, pair->value_len}, record_out) == DKV_OK;
}

static void compare(struct world *w, const struct fake_store *content, raft_index index)
{
    const struct plan_settings *s = &w->plan->settings;
    struct kv_record record;
    char name[KEY_BYTES + 8];

    for (uint32_t key = 0; key < s->keys + s->cold_keys; key++) {
        uint64_t put;

        (void)snprintf(name, sizeof(name), "%ck%07u", KV_SPACE_USER, key);
        put = read_record(content, name, &record) ? get_u64(ledger_plain(w, 0, record).value.data)
                                                  : 0;
        if (put != ledger_put(w, key, index) || record.revision != ledger_revision(w, key, index))
            world_fail(w, 0, "B-1: the archive has a wrong key %u at entry %llu", key, U(index));
    }
    for (uint32_t key = 0; s->txn_percent != 0 && key < MODEL_KEYS; key++) {
        (void)snprintf(name, sizeof(name), "%ct%u", KV_SPACE_USER, key);
        model_check_key(w->nodes[0], "B-1: the archive differs", key, ledger_revision_of(w, index),
                        read_record(content, name, &record) ? &record : NULL);
    }
}

/* A revision may be in a gap or have expired, but no object is ever damaged. */
static void check_entry(struct archives *a, raft_index index)
{
    struct archive_extraction x = {.goal = ARCHIVE_AT_REVISION,
                                   .at = ledger_revision_of(a->world, index)};
    struct fake_store *content = NULL;
    int status = bucket_mem_extract(&a->bucket, &x, &content);

    if (status == DKV_ENOENT)
        return;
    if (status != DKV_OK || x.state.index != index)
        world_fail(a->world, 0, "B-1: entry %llu is not extracted: %s", U(index), x.error);
    compare(a->world, content, index);
    fake_store_free(content);
}

static void check_claims(struct world *w, uint64_t revision)
{
    for (uint32_t i = 0; i < w->count; i++) {
        struct node_view view;

        if (!node_is_up(w->nodes[i]) || w->nodes[i]->is_dying)
            continue;
        replica_node_view(w->hosts[i].replica, &view);
        if (view.archive.revision > revision)
            world_fail(w, i, "B-2: it takes revision %llu for archived", U(view.archive.revision));
    }
}

static void check_latest(struct archives *a, bool has_all_writes)
{
    struct archive_extraction x = {.goal = ARCHIVE_LATEST};
    struct fake_store *content = NULL;
    struct world *w = a->world;

    if (a->reached == 0 && !has_all_writes && bucket_mem_count(&a->bucket, "/done") == 0)
        return;
    if (bucket_mem_extract(&a->bucket, &x, &content) != DKV_OK || x.state.index < a->reached)
        world_fail(w, 0, "B-2: the archive has lost entry %llu: %s", U(a->reached), x.error);
    a->reached = x.state.index;
    compare(w, content, has_all_writes ? ledger_applied(w) : x.state.index);
    fake_store_free(content);
    check_claims(w, kv_state_revision(&x.state));
    check_entry(a, a->reached - world_chance(w, a->reached < 1000 ? a->reached : 1000));
}

static void before_call(struct bucket_mem *bucket, enum bucket_call call)
{
    struct archives *a = container_of(bucket, struct archives, bucket);
    struct world *w = a->world;

    if (world_chance(w, 16) == 0)
        check_latest(a, false);
    if (world_chance(w, 200) == 0)
        a->away_until_us = w->now_us + world_chance(w, 20 * SECOND_US);
    if (w->is_healed)
        bucket->status[call] = DKV_OK;
    else if (w->now_us < a->away_until_us || world_chance(w, 40) == 0)
        bucket->status[call] = DKV_EUNAVAIL;
    else
        bucket->status[call] = world_chance(w, 20) == 0 ? DKV_EUNCERTAIN : DKV_OK;
}

void archives_configure(struct world *w, struct replica_config *config)
{
    const struct plan_settings *s = &w->plan->settings;

    if (s->archive == 0)
        return;
    if (w->archives == NULL) {
        w->archives = xcalloc(1, sizeof(*w->archives));
        bucket_mem_init(&w->archives->bucket);
        w->archives->bucket.before_call = before_call;
        w->archives->world = w;
    }
    config->archive = (struct archive_host){.store = &w->archives->bucket.store,
                                            .interval_us = SECOND_US / 2,
                                            .base_interval_us = 10 * SECOND_US,
                                            .retain_us = s->seed % 3 * 15 * SECOND_US,
                                            .backlog_bytes_max = s->log_bytes << s->seed % 4 * 3,
                                            .object_bytes = 4096 + 2 * (uint32_t)s->value_max};
}

void archives_check_end(struct world *w)
{
    if (w->archives == NULL)
        return;
    for (uint32_t i = 0; i < w->count; i++) {
        struct node_view view;

        if (!w->nodes[i]->is_there)
            continue;
        replica_node_view(w->hosts[i].replica, &view);
        if (view.archive.lag_us != 0)
            world_fail(w, i, "B-3: the archive does not catch up: %s", view.archive.error);
    }
    check_latest(w->archives, true);
}

void archives_free(struct world *w)
{
    if (w->archives != NULL)
        bucket_mem_clear(&w->archives->bucket);
    free(w->archives);
}
