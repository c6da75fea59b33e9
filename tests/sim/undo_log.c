/* Reads and watches at any old revision, through the files of the history, held against the model,
 * which forgets nothing.  Their chance is their own. */
#include "undo_log.h"

#include <stdio.h>

#include "base/mem.h"
#include "model.h"
#include "history/counts/counts.h"
#include "history/private.h"
#include "history/query.h"
#include "history/times.h"
#include "replica/internal.h"

#define U(x) ((unsigned long long)(x))

enum { PATH_BYTES = 80, WATCH_REVISIONS = 200 };

struct undo_log {
    struct rng rng;
    uint64_t started_us;
    bool has_rot; /* since the start */
    /* A start at a revision up to `through` must find all changes after `after`. */
    uint64_t after, through;
};

static uint32_t number_of(struct dkv_slice key)
{
    return (uint32_t)(((const char *)key.data)[1] - '0');
}

/* The files outlast the floor for reads that have begun, and so do their gaps.  It is the service
 * that refuses new reads there, and these reads bypass it. */
static bool is_behind_gap(const struct history *h, uint64_t revision)
{
    return h->fills_gaps && revision >= h->unwanted && revision < history__files_begin(h, h->floor);
}

/* Only damage that the request itself has found excuses a refusal within the reach. */
static void check_refusal(struct node *n, uint64_t revision, int status)
{
    struct history_reach reach = history_get_reach(n->host->history);

    if (fs_mem_is_off(n->host->fs) || (status == HISTORY_ECOMPACTED && revision < reach.floor) ||
        (status == HISTORY_EFETCHING && revision < reach.oldest &&
         is_behind_gap(n->host->history, revision)))
        return;
    world_fail(n->world, n->number,
               "L-8: revision %llu gets status %d; the floor is %llu and the oldest revision %llu",
               U(revision), status, U(reach.floor), U(reach.oldest));
}

/* --- reads --- */

static void check_undone(struct node *n, const struct history_undo *undo)
{
    const struct kv_change *changes = (const void *)undo->changes.data;
    size_t count = undo->changes.len / sizeof(*changes), next = 0;

    for (uint32_t key = 0; key < MODEL_KEYS && (next < count || !undo->is_cut); key++) {
        struct kv_record record;
        bool exists = model_read_stored(n, key, &record);

        if (next < count && number_of(changes[next].key) == key) {
            exists = changes[next].has_old;
            record = changes[next++].old_record;
        }
        model_check_key(n, "L-8: a read from the files differs", key, undo->revision,
                        exists ? &record : NULL);
    }
    n->world->totals.file_reads++;
}

static void check_growth(struct node *n, struct history_reader *reader, uint64_t revision)
{
    struct history *history = n->host->history;
    struct history_growth growth = {.keys = {{"t", 1}, {"u", 1}},
                                    .after = revision,
                                    .through = history_visible(history),
                                    .epoch = history->epoch};
    int status = DKV_OK;

    while (status == DKV_OK && growth.after < growth.through)
        status = history_growth_step(history, reader, &growth);
    if (status == DKV_OK &&
        growth.sum != window_model_count(n, growth.through) - window_model_count(n, revision))
        world_fail(n->world, n->number, "L-8: the count at revision %llu differs", U(revision));
}

static void read_at(struct node *n, struct history_reader *reader, uint64_t revision)
{
    struct history_undo undo = {
        .revision = revision,
        .epoch = n->host->history->epoch,
        .keys = {.first = model_key_name(0), .last = model_key_name(MODEL_KEYS - 1)},
        .limit = MODEL_KEYS};
    int status = history_undo_run(n->host->history, reader, &undo);

    if (status == DKV_OK) {
        check_undone(n, &undo);
        check_growth(n, reader, revision);
    } else {
        check_refusal(n, revision, status);
    }
    history_undo_fini(&undo);
}

/* --- watches --- */

static void check_times(struct node *n, struct history_reader *reader, const struct blob *changes)
{
    struct history_times *times = history_times_open(n->host->history, reader);
    struct kv_change change;

    for (size_t at = 0; kv_changes_next(changes, &at, &change);) {
        uint64_t time_ms = history_time_of(times, change.revision);
        bool is_lost = fs_mem_is_off(n->host->fs) ||
                       history_get_reach(n->host->history).oldest >= change.revision;

        if (!ledger_allows_time(n->world, change.revision, time_ms) &&
            !(time_ms == 0 && (is_lost || n->undo_log->has_rot)))
            world_fail(n->world, n->number, "L-8: revision %llu has the time %llu, not the log's",
                       U(change.revision), U(time_ms));
    }
    history_times_close(&times);
}

static void watch_from(struct node *n, struct history_reader *reader, uint64_t after)
{
    struct history *history = n->host->history;
    struct history_pass_range range = {
        .keys = {.kind = KV_RANGE_PREFIX, .key = {"t", 1}},
        .after = after,
        .until = min_u64(after + WATCH_REVISIONS, history_visible(history)),
        .limit = 1 + rng_below(&n->undo_log->rng, 50)};
    struct history_pass pass = {.ranges = &range, .count = 1};
    int status = history_pass_collect(history, reader, &pass);
    struct kv_record record;
    struct dkv_slice key;

    while (status == DKV_OK && history_pass_wants(&pass, &key))
        history_pass_supply(&pass, model_read_stored(n, number_of(key), &record) ? &record : NULL);
    if (status == DKV_OK)
        status = history_pass_complete(history, reader, &pass);
    if (status == DKV_OK)
        window_check_run(n,
                         &(struct history_run){.blobs = {range.changes},
                                               .count = range.changes != NULL,
                                               .through = range.after},
                         after);
    else
        check_refusal(n, after, status);
    if (status == DKV_OK && range.changes != NULL)
        check_times(n, reader, range.changes);
    history_pass_fini(&pass);
}

/* Some requests aim at gaps, at what was given up, and at the content before a restore. */
static uint64_t choose_revision(struct node *n, const struct history_reach *reach)
{
    const struct model *model = n->world->model;
    uint64_t floor = n->host->history->floor;
    struct rng *rng = &n->undo_log->rng;

    if (reach->oldest < floor && rng_below(rng, 3) != 0)
        return reach->oldest + rng_below(rng, floor - reach->oldest);
    return model->versions[rng_below(rng, model->versions_count)].revision;
}

void undo_log_check(struct node *n)
{
    struct history *history = n->host->history;
    struct history_reader *reader;
    struct history_reach reach;
    uint64_t revision;

    if (n->undo_log == NULL || !history->is_open)
        return;
    reach = history_get_reach(history);
    if (reach.floor == reach.oldest && rng_below(&n->undo_log->rng, 32) != 0)
        return;
    revision = choose_revision(n, &reach);
    if (revision >= history->floor)
        return;
    reader = history_reader_new(history, n->host->fs);
    if (rng_below(&n->undo_log->rng, 2) == 0)
        read_at(n, reader, revision);
    else
        watch_from(n, reader, revision);
    history_reader_free(&reader);
}

/* --- from one start to the next --- */

/* The durable storage of a killed node keeps what it never synced, as Redis does. */
void undo_log_note_end(struct node *n, enum node_end how)
{
    const struct history *h = n->host->history;
    struct undo_log *u = n->undo_log;

    if (u == NULL)
        return;
    u->after = history__files_begin(h, h->sealed);
    u->through = history_visible(h);
    if ((how == END_KILL && !n->host->is_in_memory) || u->has_rot || n->has_io_error ||
        n->full_until_us > u->started_us || h->disk_bytes_max == 0 || n->host->replica->is_damaged)
        u->through = 0;
}

/* What a node writes as it stops may push its oldest file out. */
static bool is_cut_by_limit(const struct history *h, const struct history_reach *reach)
{
    return h->files_count > 0 && h->files[0]->after == reach->oldest &&
           reach->disk_bytes > reach->disk_bytes_max / 2;
}

void undo_log_check_start(struct node *n)
{
    struct history *history = n->host->history;
    struct undo_log *u = n->undo_log;
    struct history_reach reach;

    if (n->host->history_disk == NULL)
        return;
    if (u == NULL) {
        u = n->undo_log = xcalloc(1, sizeof(*u));
        rng_init(&u->rng, n->world->plan->settings.seed + n->number);
    }
    reach = history_get_reach(history);
    if (history_visible(history) <= u->through && reach.damaged_files == 0 &&
        reach.oldest > max_u64(u->after, history->unwanted) && n->world->loser != n &&
        n->world->now_us >= n->full_until_us && !is_cut_by_limit(history, &reach))
        world_fail(n->world, n->number,
                   "L-9: the history reached back to %llu, and after the start only to %llu",
                   U(u->after), U(reach.oldest));
    u->started_us = n->world->now_us;
    u->has_rot = false;
}

void undo_log_check_end(struct world *w)
{
    for (uint32_t i = 0; i < w->count; i++) {
        const struct node *n = w->nodes[i];
        struct history_reach reach;

        if (!n->is_there || n->host->history_disk == NULL)
            continue;
        reach = history_get_reach(n->host->history);
        if (reach.floor != reach.oldest)
            world_fail(w, i, "L-10: the gap below revision %llu stays open", U(reach.oldest));
        if (reach.disk_bytes > w->plan->settings.history_bytes)
            world_fail(w, i, "L-10: the history takes %llu bytes", U(reach.disk_bytes));
        if (w->plan->settings.whole_history != 0 && reach.oldest > w->model->compacted)
            world_fail(w, i, "L-10: the history before revision %llu is lost", U(reach.oldest));
    }
}

/* --- rot --- */

struct choice {
    struct rng *rng;
    uint64_t seen;
    char path[PATH_BYTES];
};

static int consider(void *ctx, const char *name)
{
    struct choice *choice = ctx;

    if (rng_below(choice->rng, ++choice->seen) == 0)
        (void)snprintf(choice->path, sizeof(choice->path), HISTORY_DIR "/%s", name);
    return 0;
}

void undo_log_rot(struct node *n)
{
    struct choice choice = {.rng = &n->world->rng};
    struct fs *fs = n->host->fs;
    size_t len = 0;

    (void)fs->ops->list(fs, HISTORY_DIR, consider, &choice);
    if (choice.seen == 0 || fs_mem_bytes(fs, choice.path, &len) == NULL || len == 0)
        return;
    len = rng_below(choice.rng, len);
    fs_mem_rot(fs, choice.path, len, (uint8_t)(1u << rng_below(choice.rng, 8)));
    n->undo_log->has_rot = true;
    world_note(n->world, n->number, "a bit of the history rots", len, 0);
}
