#include "cli/revert/plan.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "base/text.h"
#include "cli/import/spool.h"
#include "cli/revert/state.h"
#include "kv/txn.h"

enum { PREVIEW_ROWS = 20, FLUSH_ROWS = 1000, LEASES_REMEMBERED_MAX = 100000 };

struct planner {
    struct ctl *ctl;
    struct plan *plan;
    struct state past, present;
    json_t *obstacles; /* for each lease id, why its keys are skipped, or "" */
    struct call call;
    struct buf operation;
    struct grid grid;
    uint64_t rows, hidden_rows;
};

static int refuse_spool(void)
{
    return say_error(exit_of_errno(errno), "cannot keep the changes in %s: %s; set TMPDIR",
                     spool_directory(), strerror(errno));
}

static void show(struct planner *p, enum plan_action action, const struct buf *key,
                 const char *note)
{
    static const char *const names[] = {"create", "change", "delete", "skip"};
    static const enum color colors[] = {COLOR_GREEN, COLOR_NONE, COLOR_RED, COLOR_YELLOW};
    bool is_preview = p->ctl->output == OUTPUT_TABLE && !p->ctl->args.has[FLAG_PLAN_ONLY];

    if (p->ctl->output == OUTPUT_JSON) {
        json_t *row = json_pack("{ss ss}", "action", names[action], "note", note);

        field_set_bytes(row, "key", slice_of_buf(key));
        print_json_line(row);
        json_decref(row);
    } else if (is_preview && action != PLAN_SKIP && p->plan->counts[action] > PREVIEW_ROWS) {
        p->hidden_rows++;
    } else {
        grid_add_text(&p->grid, names[action]);
        grid_color(&p->grid, colors[action]);
        grid_add_bytes(&p->grid, slice_of_buf(key));
        grid_add_bytes(&p->grid, slice_of_text(note));
        if (++p->rows % FLUSH_ROWS == 0)
            grid_flush(&p->grid);
    }
}

static void encode_operation(struct buf *to, enum plan_action action, const struct state *state)
{
    buf_reset(to);
    buf_addf(to, "{\"%s\":{\"key_b64\":\"", action == PLAN_DELETE ? "delete" : "put");
    text_add_base64(to, state->key.data, state->key.len);
    if (action != PLAN_DELETE) {
        buf_add_text(to, "\",\"value_b64\":\"");
        text_add_base64(to, slice_of_buf(&state->value).data, state->value.len);
        if (state->lease[0] != '\0')
            buf_addf(to, "\",\"lease\":\"%s", state->lease);
    }
    buf_add_text(to, "\"}}");
}

static int add_step(struct planner *p, enum plan_action action)
{
    const struct state *state = action == PLAN_DELETE ? &p->present : &p->past;
    bool is_detached = action != PLAN_CREATE && p->present.lease[0] != '\0' &&
                       (action == PLAN_DELETE || strcmp(p->present.lease, p->past.lease) != 0);
    char note[120];

    (void)snprintf(note, sizeof(note), "%s of revision %" PRIu64 "%s%s",
                   human_size((double)state->value.len).text, state->key_revision,
                   action != PLAN_DELETE && state->lease[0] != '\0' ? ", with its lease" : "",
                   is_detached ? "; it leaves its present lease" : "");
    encode_operation(&p->operation, action, state);
    p->plan->counts[action]++;
    p->plan->detached += is_detached;
    p->plan->bytes += plan_step_bytes(state->key.len, p->operation.len);
    show(p, action, &state->key, note);
    if (!spool_write(p->plan->steps, slice_of_buf(&state->key), slice_of_buf(&p->operation),
                     action == PLAN_CREATE ? 0 : p->present.key_revision))
        return refuse_spool();
    return CTL_OK;
}

static int look_up_lease(struct planner *p, const char *lease)
{
    const char *obstacle = "";

    if (lease[0] == '\0' || field_exists(p->obstacles, lease))
        return CTL_OK;
    call_path(&p->call, "/leases/", slice_of_text(lease));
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

/* Without its lease the key would stay for ever, and so would a lock. */
static int add_put(struct planner *p, enum plan_action action)
{
    int exit = look_up_lease(p, p->past.lease);
    const char *obstacle = field_text(p->obstacles, p->past.lease);

    if (exit != CTL_OK)
        return exit;
    if (obstacle[0] == '\0')
        return add_step(p, action);
    p->plan->counts[PLAN_SKIP]++;
    show(p, PLAN_SKIP, &p->past.key, obstacle);
    return CTL_OK;
}

static int compare_keys(const struct state *a, const struct state *b)
{
    if (a->is_over || b->is_over)
        return a->is_over - b->is_over;
    return kv_key_compare(slice_of_buf(&a->key), slice_of_buf(&b->key));
}

static bool have_same_content(const struct state *a, const struct state *b)
{
    return kv_key_compare(slice_of_buf(&a->value), slice_of_buf(&b->value)) == 0 &&
           strcmp(a->lease, b->lease) == 0;
}

static int plan_least_key(struct planner *p)
{
    int order = compare_keys(&p->past, &p->present), exit = CTL_OK;

    if (order < 0)
        exit = add_put(p, PLAN_CREATE);
    else if (order > 0)
        exit = add_step(p, PLAN_DELETE);
    else if (!have_same_content(&p->past, &p->present))
        exit = add_put(p, PLAN_CHANGE);
    if (exit == CTL_OK && order <= 0)
        exit = state_next(&p->past);
    if (exit == CTL_OK && order >= 0)
        exit = state_next(&p->present);
    return exit;
}

static int begin(struct planner *p)
{
    int exit;

    call_path(&p->call, "/revision", slice_of_text(""));
    call_query_number(&p->call, "revision", p->plan->past, "");
    if (ctl_read_past(p->ctl, &p->call) != CTL_OK)
        return call_report(&p->call);
    p->plan->present = field_u64(p->call.json, "newest_revision");
    p->plan->steps = spool_open();
    if (p->plan->steps == NULL)
        return refuse_spool();
    p->past = (struct state){.ctl = p->ctl, .revision = p->plan->past};
    p->present = (struct state){.ctl = p->ctl, .revision = p->plan->present};
    exit = state_next(&p->past);
    return exit == CTL_OK ? state_next(&p->present) : exit;
}

int plan_make(struct ctl *ctl, struct plan *plan_out)
{
    static const char *const titles[] = {"ACTION", "KEY", "NOTE", NULL};
    struct planner p = {.ctl = ctl, .plan = plan_out, .obstacles = json_object()};
    int exit;

    *plan_out = (struct plan){.past = ctl->args.number[FLAG_REVISION]};
    grid_init(&p.grid, titles, ctl->output == OUTPUT_RAW);
    exit = begin(&p);
    while (exit == CTL_OK && !(p.past.is_over && p.present.is_over))
        exit = plan_least_key(&p);
    if (exit == CTL_OK && !spool_rewind(plan_out->steps))
        exit = refuse_spool();
    if (exit == CTL_OK && p.rows > 0)
        grid_flush(&p.grid);
    if (exit == CTL_OK && p.hidden_rows > 0)
        printf("and %" PRIu64 " more, which --dry-run shows\n", p.hidden_rows);
    (void)fflush(stdout);
    grid_discard(&p.grid);
    state_fini(&p.past);
    state_fini(&p.present);
    call_fini(&p.call);
    buf_fini(&p.operation);
    json_decref(p.obstacles);
    return exit;
}

void plan_fini(struct plan *plan)
{
    if (plan->steps != NULL)
        (void)fclose(plan->steps);
}
