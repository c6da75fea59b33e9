#include "cli/revert/compare.h"

#include <inttypes.h>
#include <string.h>

#include "cli/plan/exclusions.h"
#include "cli/plan/key_cursor.h"
#include "cli/plan/revisions.h"
#include "cli/revert/writer.h"
#include "kv/txn.h"

enum { PREVIEW_ROWS = 20, LEASES_REMEMBERED_MAX = 100000 };

struct planner {
    struct ctl *ctl;
    struct revert *revert;
    struct key_set excluded;
    struct revisions only; /* empty without that flag */
    /* The keys that differ between the first two are reverted.  With --only, `end` reads its last
     * revision.  Otherwise it reads the present one, and `present` is unused. */
    struct key_cursor past, end, present;
    json_t *obstacles; /* for each lease id, why its keys are skipped, or "" */
    struct call call;
    struct grid grid;
    uint64_t rows, hidden_rows;
};

static void show(struct planner *p, enum plan_action action, struct dkv_slice key, const char *note)
{
    bool is_preview = p->ctl->output == OUTPUT_TABLE && !p->ctl->args.has[FLAG_PLAN_ONLY];

    if (p->ctl->output == OUTPUT_JSON) {
        json_t *row = plan_json_row(action, key, note);

        print_json_line(row);
        json_decref(row);
    } else if (is_preview && action != PLAN_SKIP && p->revert->plan.counts[action] > PREVIEW_ROWS) {
        p->hidden_rows++;
    } else {
        plan_grid_row(&p->grid, action, key);
        grid_add_bytes(&p->grid, slice_of(note));
        p->rows++;
    }
}

static int add_step(struct planner *p, const struct difference *d)
{
    enum plan_action put = d->present.revision == 0 ? PLAN_CREATE : PLAN_CHANGE;
    enum plan_action action = d->past.revision == 0 ? PLAN_DELETE : put;
    const struct version *shown = action == PLAN_DELETE ? &d->present : &d->past;
    bool is_moved = strcmp(d->present.lease, d->past.lease) != 0;
    const struct plan_step step = {.action = action,
                                   .key = d->key,
                                   .value = d->past_value,
                                   .lease = d->past.lease,
                                   .expected_revision = d->present.revision,
                                   .old_value_bytes = d->present.value_bytes};
    int exit = plan_add(&p->revert->plan, &step);
    char note[120];

    (void)snprintf(note, sizeof(note), "%s of revision %" PRIu64 "%s%s",
                   human_size(shown->value_bytes).text, shown->revision,
                   d->past.lease[0] != '\0' ? ", with its lease" : "",
                   is_moved && d->present.lease[0] != '\0' ? "; it leaves its present lease" : "");
    show(p, action, d->key, note);
    return exit;
}

static int skip(struct planner *p, const struct difference *d, const char *why)
{
    p->revert->plan.counts[PLAN_SKIP]++;
    p->revert->held +=
        d->present.lock == LOCK_YES || (d->past.revision == 0 && d->present.lease[0] != '\0');
    show(p, PLAN_SKIP, d->key, why);
    return CTL_OK;
}

static int look_up_lease(struct planner *p, const char *lease)
{
    const char *obstacle = "";

    if (lease[0] == '\0' || field_exists(p->obstacles, lease))
        return CTL_OK;
    call_path(&p->call, "/leases/", slice_of(lease));
    (void)client_try(&p->ctl->client, &p->call);
    if (call_failed_with(&p->call, "lease_not_found"))
        obstacle = "its lease has ended";
    else if (p->call.status == 403)
        obstacle = "its lease belongs to another token";
    else if (p->call.verdict.exit != CTL_OK)
        return call_report(&p->call);
    if (json_object_size(p->obstacles) == LEASES_REMEMBERED_MAX)
        json_object_clear(p->obstacles);
    json_object_set_new(p->obstacles, lease, json_string(obstacle));
    return CTL_OK;
}

static bool has_lock(const struct difference *d, enum version_lock lock)
{
    return d->past.lock == lock || d->present.lock == lock;
}

/* Clients build their own locks from keys on leases.  A key that has existed without one is no lock. */
static bool may_change_holder(const struct difference *d)
{
    bool was_permanent = d->past.revision != 0 && d->past.lease[0] == '\0';

    return !was_permanent && strcmp(d->past.lease, d->present.lease) != 0;
}

static int plan_key(void *context, struct difference *d)
{
    struct planner *p = context;
    int exit;

    if (key_set_match(&p->excluded, d->key) || kv_digest_equal(d->past.digest, d->present.digest))
        return CTL_OK;
    exit = difference_find_locks(p->ctl, p->revert->past, p->revert->present, d);
    if (exit != CTL_OK)
        return exit;
    /* A put would give the lock to its former holder, and a delete to the first waiter. */
    if (has_lock(d, LOCK_YES))
        return skip(p, d, "it is a lock");
    if (d->obstacle != NULL) {
        p->revert->conflicts++;
        return skip(p, d, d->obstacle);
    }
    exit = look_up_lease(p, d->past.lease);
    if (exit != CTL_OK)
        return exit;
    /* Without its lease the key would stay for ever. */
    if (field_text(p->obstacles, d->past.lease)[0] != '\0')
        return skip(p, d, field_text(p->obstacles, d->past.lease));
    if (has_lock(d, LOCK_UNKNOWN))
        return skip(p, d, "it may be a lock from before an upgrade or a restore");
    if (may_change_holder(d) && !p->ctl->args.has[FLAG_LEASED]) {
        p->revert->leased++;
        return skip(p, d, "a key on a lease may be a client's lock");
    }
    return add_step(p, d);
}

static int compare_keys(const struct key_cursor *a, const struct key_cursor *b)
{
    if (a->is_over || b->is_over)
        return a->is_over - b->is_over;
    return kv_key_compare(slice_of_buf(&a->key), slice_of_buf(&b->key));
}

static struct version version_in(const struct key_cursor *cursor)
{
    return version_of(cursor->key_revision, slice_of_buf(&cursor->value), cursor->lease);
}

/* --- --only --- */

struct change_search {
    const struct revisions *only;
    bool is_found;
    uint64_t newest;
};

static int note_change(void *context, const json_t *change)
{
    struct change_search *search = context;

    search->is_found |= revisions_has(search->only, field_u64(change, "revision"));
    if (search->newest == 0)
        search->newest = field_u64(change, "revision");
    return CTL_OK;
}

/* The key differs at the end.  Only if others have written in between must the history tell who has
 * changed it. */
static int search_changes(struct planner *p, const struct difference *d,
                          struct change_search *search_out)
{
    const struct revision_span *span = p->only.spans.at;
    const struct changes_query query = {.key = d->key,
                                        .keys_only = true,
                                        .since = p->past.revision,
                                        .until = p->end.revision,
                                        .each = note_change,
                                        .context = search_out};
    bool has_gaps = p->only.spans.count > 1 || span->first > p->past.revision + 1;

    *search_out = (struct change_search){.only = &p->only};
    if (has_gaps && !revisions_has(&p->only, d->present.revision))
        return changes_read(p->ctl, &query);
    search_out->is_found = true;
    search_out->newest = p->end.revision;
    return CTL_OK;
}

/* On entry, d->present is the key at the end. */
static int plan_key_of_revisions(struct planner *p, struct difference *d)
{
    uint64_t left_at = d->present.revision;
    struct change_search search;
    int exit;

    if (kv_digest_equal(d->past.digest, d->present.digest))
        return CTL_OK;
    exit = search_changes(p, d, &search);
    if (exit != CTL_OK || !search.is_found)
        return exit;
    exit = key_cursor_seek(&p->present, d->key);
    if (exit != CTL_OK)
        return exit;
    d->present = (struct version){0};
    if (!p->present.is_over && kv_key_compare(slice_of_buf(&p->present.key), d->key) == 0)
        d->present = version_in(&p->present);
    if (d->present.revision != left_at || !revisions_has(&p->only, search.newest))
        d->obstacle = "it has changed since";
    return plan_key(p, d);
}

/* --- the comparison --- */

static int plan_least_key(struct planner *p)
{
    int order = compare_keys(&p->past, &p->end), exit;
    struct difference d = {.key = slice_of_buf(order <= 0 ? &p->past.key : &p->end.key),
                           .past_value = slice_of_buf(&p->past.value)};

    if (order <= 0)
        d.past = version_in(&p->past);
    if (order >= 0)
        d.present = version_in(&p->end);
    exit = p->only.spans.count > 0 ? plan_key_of_revisions(p, &d) : plan_key(p, &d);
    if (exit == CTL_OK && order <= 0)
        exit = key_cursor_next(&p->past);
    if (exit == CTL_OK && order >= 0)
        exit = key_cursor_next(&p->end);
    return exit;
}

static struct key_cursor cursor_at(struct ctl *ctl, uint64_t revision)
{
    if (ctl->args.has[FLAG_PREFIX])
        return key_cursor_of_prefix(ctl, ctl_operand(ctl, 0), revision);
    return key_cursor_of_key(ctl, ctl_operand(ctl, 0), revision);
}

static int compare_states(struct planner *p)
{
    uint32_t spans = p->only.spans.count;
    int exit;

    p->past = cursor_at(p->ctl, p->revert->past);
    p->end = cursor_at(p->ctl, spans > 0 ? p->only.spans.at[spans - 1].last : p->revert->present);
    p->present = cursor_at(p->ctl, p->revert->present);
    p->past.excluded = p->end.excluded = p->present.excluded = &p->excluded;
    exit = key_cursor_next(&p->past);
    if (exit == CTL_OK)
        exit = key_cursor_next(&p->end);
    if (exit == CTL_OK && spans > 0)
        exit = key_cursor_next(&p->present);
    while (exit == CTL_OK && !(p->past.is_over && p->end.is_over))
        exit = plan_least_key(p);
    return exit;
}

static int plan_keys(struct planner *p)
{
    const char *only = p->ctl->args.text[FLAG_ONLY];

    if (only != NULL && !revisions_parse(only, p->revert->past, &p->only))
        return say_error(CTL_USAGE,
                         "--only needs ascending revisions after %" PRIu64 ", in the form 13-15,17",
                         p->revert->past);
    call_path(&p->call, "/revision", slice_of(""));
    call_query_number(&p->call, "revision", p->revert->past, "");
    if (ctl_read_past(p->ctl, &p->call) != CTL_OK)
        return call_report(&p->call);
    p->revert->present = field_u64(p->call.json, "newest_revision");
    if (p->ctl->args.has[FLAG_BY])
        return writer_find_differences(p->ctl, p->revert->past, p->revert->present, plan_key, p);
    return compare_states(p);
}

int revert_compare(struct ctl *ctl, struct revert *revert_out)
{
    static const char *const titles[] = {"ACTION", "KEY", "NOTE", NULL};
    struct planner p = {.ctl = ctl, .revert = revert_out, .obstacles = json_object()};
    int exit;

    *revert_out = (struct revert){.plan = {.activity = "Reverting", .prefix = ctl_operand(ctl, 0)},
                                  .past = ctl->args.number[FLAG_REVISION]};
    key_set_add_all(&p.excluded, ctl_operand(ctl, 0), ctl->args.exclusions);
    key_set_add_all(&p.excluded, ctl_operand(ctl, 0), ctl->args.optional_exclusions);
    grid_init(&p.grid, titles, ctl->output == OUTPUT_RAW);
    exit = plan_open(&revert_out->plan);
    if (exit == CTL_OK)
        exit = plan_keys(&p);
    if (exit == CTL_OK)
        exit = exclusions_check(ctl, &revert_out->plan, &p.excluded, ctl_operand(ctl, 0),
                                revert_out->present, true);
    if (exit == CTL_OK)
        exit = plan_rewind(&revert_out->plan);
    if (exit == CTL_OK && p.rows > 0)
        grid_flush(&p.grid);
    if (exit == CTL_OK && p.hidden_rows > 0)
        printf("and %" PRIu64 " more, which --dry-run shows\n", p.hidden_rows);
    (void)fflush(stdout);
    grid_discard(&p.grid);
    key_cursor_fini(&p.past);
    key_cursor_fini(&p.end);
    key_cursor_fini(&p.present);
    revisions_fini(&p.only);
    key_set_fini(&p.excluded);
    call_fini(&p.call);
    json_decref(p.obstacles);
    return exit;
}
