#include "cli/settings/diff.h"

#include <inttypes.h>

#include "cli/files/stream.h"
#include "cli/plan/exclusions.h"
#include "cli/plan/key_cursor.h"
#include "cli/term/escape.h"
#include "kv/txn.h"

struct comparison {
    struct ctl *ctl;
    struct diff *diff;
    struct key_cursor present;
    struct spool_record record;
    struct grid grid;
    struct progress progress;
    uint64_t compared;
};

static bool is_guarded(const struct ctl *ctl)
{
    return ctl->args.has[FLAG_PRUNE] && !ctl->args.has[FLAG_REPLACE_ALL];
}

/* --- the list --- */

static void show_json(struct comparison *c, const struct plan_step *step, struct dkv_slice old)
{
    json_t *row = plan_json_row(step->action, step->key, NULL);

    if (c->ctl->args.has[FLAG_SHOW_VALUES] && step->action != PLAN_CREATE)
        field_set_bytes(row, "old_value", old);
    if (c->ctl->args.has[FLAG_SHOW_VALUES] && step->action != PLAN_DELETE)
        field_set_bytes(row, "value", step->value);
    if (step->ttl_ms != 0)
        json_object_set_new(row, "ttl", json_sprintf("%" PRIu64 "ms", step->ttl_ms));
    print_json_line(row);
    json_decref(row);
}

static void show_row(struct comparison *c, const struct plan_step *step, struct dkv_slice old)
{
    plan_grid_row(&c->grid, step->action, step->key);
    if (c->ctl->args.has[FLAG_SHOW_VALUES]) {
        grid_add_bytes(&c->grid, old);
        grid_add_bytes(&c->grid, step->value);
    }
}

static int add_step(struct comparison *c, struct plan_step step, uint64_t line)
{
    struct dkv_slice old = slice_of("");

    if (step.action != PLAN_CREATE) {
        old = slice_of_buf(&c->present.value);
        step.expected_revision = c->present.key_revision;
    }
    step.old_value_bytes = old.len;
    step.lease = "";
    if (c->ctl->output == OUTPUT_JSON)
        show_json(c, &step, old);
    else
        show_row(c, &step, old);
    /* A line means nothing without the name of its file. */
    if (!records_add(&c->diff->changed, step.key, step.value, c->ctl->args.count == 1 ? line : 0,
                     step.ttl_ms))
        return spool_report("the changes");
    return plan_add(&c->diff->plan, &step);
}

/* --- keys that the input lacks --- */

/* A plain export has whole keys, which then get the prefix twice. */
static int refuse_doubled_prefix(const struct comparison *c, struct dkv_slice key)
{
    struct buf doubled = {0}, shown = {0};
    int exit = CTL_OK;

    buf_add_text(&doubled, c->ctl->args.text[FLAG_ADD_PREFIX]);
    buf_add(&doubled, key.data, key.len);
    if (wanted_has(&c->diff->wanted, slice_of_buf(&doubled))) {
        escape_line(&shown, key);
        exit = say_error(CTL_FAILED,
                         "--prune would delete \"%s\", because its name in %s has the prefix "
                         "already; leave the prefix out there, as \"dkvctl export\" does with "
                         "--format json or --dir, or delete the key first\nNothing was written.",
                         buf_to_text(&shown), c->diff->input.records.name);
    }
    buf_fini(&doubled);
    buf_fini(&shown);
    return exit;
}

static int prune_key(struct comparison *c)
{
    struct dkv_slice key = slice_of_buf(&c->present.key);
    int exit;

    c->progress.total++;
    progress_update(&c->progress, ++c->compared);
    if (c->present.lease[0] != '\0') {
        c->diff->leased_spared++;
        return CTL_OK;
    }
    if (key_set_has(&c->diff->input.mentioned, key)) {
        c->diff->mentioned_spared++;
        return CTL_OK;
    }
    exit = refuse_doubled_prefix(c, key);
    if (exit != CTL_OK)
        return exit;
    if (is_guarded(c->ctl))
        prune_guard_note_delete(&c->diff->guard, slice_of_buf(&c->present.value));
    return add_step(c, (struct plan_step){.action = PLAN_DELETE, .key = key}, 0);
}

/* Without `next`, it prunes up to the end of the prefix. */
static int prune_before(struct comparison *c, const struct wanted_key *next)
{
    int exit = CTL_OK;

    while (exit == CTL_OK && !c->present.is_over &&
           (next == NULL || kv_key_compare(slice_of_buf(&c->present.key), next->key) < 0)) {
        exit = prune_key(c);
        if (exit == CTL_OK)
            exit = key_cursor_next(&c->present);
    }
    return exit;
}

/* --- keys of the input --- */

static int add_put(struct comparison *c, enum plan_action action, const struct wanted_key *wanted)
{
    struct plan_step step = {.action = action, .key = wanted->key, .ttl_ms = wanted->ttl_ms};
    int exit = wanted_read(&c->diff->wanted, wanted, &c->record);

    step.value = slice_of_buf(&c->record.value);
    if (action == PLAN_CREATE && is_guarded(c->ctl))
        prune_guard_note_create(&c->diff->guard, wanted->number, step.value);
    return exit == CTL_OK ? add_step(c, step, c->record.line) : exit;
}

static void say_is_leased(struct dkv_slice key)
{
    struct buf shown = {0};

    escape_line(&shown, key);
    say("\"%s\" is a lock or has a lease or TTL.", buf_to_text(&shown));
    buf_fini(&shown);
}

/* The time that is left does not count, or every repeated run would find a difference. */
static int compare_ttls(struct comparison *c, const struct wanted_key *wanted, bool is_equal)
{
    if (is_equal && c->present.ttl_ms == wanted->ttl_ms) {
        c->diff->unchanged++;
        return CTL_OK;
    }
    c->diff->replaced_leases += c->present.lease[0] != '\0';
    return add_put(c, PLAN_CHANGE, wanted);
}

static int compare_values(struct comparison *c, const struct wanted_key *wanted)
{
    struct kv_digest present = kv_digest_of(wanted->key, slice_of_buf(&c->present.value));
    bool is_equal = kv_digest_equal(present, wanted->digest);
    bool has_lease = c->present.lease[0] != '\0';

    if (wanted->ttl_ms != 0)
        return compare_ttls(c, wanted, is_equal);
    if (has_lease && !c->ctl->args.has[FLAG_COPY_LEASED]) {
        say_is_leased(wanted->key);
        c->diff->leased_spared += is_equal;
        c->diff->leased_changes += !is_equal;
        return is_equal ? CTL_OK : add_put(c, PLAN_CHANGE, wanted);
    }
    if (has_lease || !is_equal)
        return add_put(c, PLAN_CHANGE, wanted);
    c->diff->unchanged++;
    return CTL_OK;
}

static int compare_key(struct comparison *c, size_t index)
{
    const struct wanted_key *wanted = &c->diff->wanted.keys[index];
    int exit = c->ctl->args.has[FLAG_PRUNE] ? prune_before(c, wanted)
                                            : key_cursor_seek(&c->present, wanted->key);
    bool exists;

    if (exit != CTL_OK)
        return exit;
    progress_update(&c->progress, ++c->compared);
    exists = !c->present.is_over && kv_key_compare(slice_of_buf(&c->present.key), wanted->key) == 0;
    if (exists)
        prune_guard_note_existing(&c->diff->guard, wanted->number);
    if (wanted_is_overridden(&c->diff->wanted, index))
        return CTL_OK;
    if (!exists)
        return add_put(c, PLAN_CREATE, wanted);
    exit = compare_values(c, wanted);
    return exit == CTL_OK ? key_cursor_next(&c->present) : exit;
}

static int compare(struct ctl *ctl, struct diff *diff)
{
    static const char *const titles[] = {"ACTION", "KEY", NULL};
    static const char *const with_values[] = {"ACTION", "KEY", "OLD", "NEW", NULL};
    struct comparison c = {.ctl = ctl, .diff = diff};
    int exit;

    prune_guard_init(&diff->guard, &diff->input);
    c.present = key_cursor_of_prefix(ctl, diff->plan.prefix, 0);
    c.present.wants_ttls = diff->input.records.ttls > 0;
    c.present.excluded = &diff->input.excluded;
    grid_init(&c.grid, ctl->args.has[FLAG_SHOW_VALUES] ? with_values : titles,
              ctl->output == OUTPUT_RAW);
    progress_start(&c.progress, "Comparing", "keys", diff->wanted.count);
    exit = key_cursor_next(&c.present);
    for (size_t i = 0; i < diff->wanted.count && exit == CTL_OK; i++)
        exit = compare_key(&c, i);
    if (exit == CTL_OK && ctl->args.has[FLAG_PRUNE])
        exit = prune_before(&c, NULL);
    progress_finish(&c.progress);
    /* The table comes after this check, because --values could show a password. */
    if (exit == CTL_OK)
        exit = exclusions_check(ctl, &diff->plan, &diff->input.excluded, diff->input.prefix,
                                c.present.revision, false);
    if (exit == CTL_OK && ctl->output != OUTPUT_JSON && plan_size(&diff->plan) > 0)
        grid_flush(&c.grid);
    diff->revision = c.present.revision;
    grid_discard(&c.grid);
    key_cursor_fini(&c.present);
    spool_record_fini(&c.record);
    return exit;
}

static int open_plan(struct diff *diff, const char *prefix)
{
    diff->plan =
        (struct plan){.activity = "Applying", .deletes_last = true, .stops_at_conflict = true};
    diff->plan.prefix = prefix != NULL ? slice_of(prefix)
                                       : wanted_common_prefix(&diff->wanted, &diff->input.excluded);
    diff->changed = (struct records){.name = diff->input.records.name, .spool = spool_open()};
    return diff->changed.spool != NULL ? plan_open(&diff->plan) : spool_report("the changes");
}

int diff_make(struct ctl *ctl, struct diff *diff_out)
{
    const char *prefix = ctl->args.text[FLAG_ADD_PREFIX];
    int exit;

    *diff_out = (struct diff){.input = {.takes_directory = true}};
    if (ctl->args.has[FLAG_PRUNE] && (prefix == NULL || !key_is_folder(slice_of(prefix))))
        return say_error(CTL_USAGE,
                         "--prune needs a --prefix that ends with /, and deletes only below it");
    exit = import_input_read(&diff_out->input, &ctl->args);
    if (exit == CTL_OK)
        exit = wanted_index(&diff_out->input.records, &diff_out->wanted);
    if (exit == CTL_OK)
        exit = open_plan(diff_out, prefix);
    if (exit == CTL_OK)
        exit = compare(ctl, diff_out);
    return exit == CTL_OK ? plan_rewind(&diff_out->plan) : exit;
}

int diff_check_prune(const struct ctl *ctl, struct diff *diff)
{
    /* A wrong file of overrides deletes nothing, but lets the keys fall back to an earlier input. */
    if (!is_guarded(ctl) || diff->plan.counts[PLAN_DELETE] + diff->plan.counts[PLAN_CHANGE] == 0)
        return CTL_OK;
    return prune_guard_check(&diff->guard);
}

void diff_fini(struct diff *diff)
{
    prune_guard_fini(&diff->guard);
    plan_fini(&diff->plan);
    records_fini(&diff->changed);
    wanted_fini(&diff->wanted);
    import_input_fini(&diff->input);
}
