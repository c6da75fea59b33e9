#include "cli/plan/plan.h"

#include <errno.h>
#include <string.h>

#include "base/assert.h"
#include "base/text.h"

/* A record's header and its lease take less than this. */
enum { RECORD_OVERHEAD_BYTES = 64 };

enum { FLUSH_ROWS = 1000, FLUSH_BYTES = 1 << 20 };

static const char *const action_names[PLAN_ACTIONS] = {"create", "change", "delete", "skip"};

int plan_open(struct plan *plan)
{
    plan->steps = spool_open();
    plan->last_steps = plan->steps != NULL ? spool_open() : NULL;
    return plan->last_steps != NULL ? CTL_OK : spool_report("the changes");
}

static void encode_operation(struct buf *to, const struct plan_step *step)
{
    buf_reset(to);
    buf_addf(to, "{\"%s\":{\"key_b64\":\"", step->action == PLAN_DELETE ? "delete" : "put");
    text_add_base64(to, step->key.data, step->key.len);
    if (step->action != PLAN_DELETE) {
        buf_add_text(to, "\",\"value_b64\":\"");
        text_add_base64(to, step->value.data, step->value.len);
        if (step->lease[0] != '\0')
            buf_addf(to, "\",\"lease\":\"%s", step->lease);
    }
    buf_add_text(to, "\"}}");
}

int plan_add(struct plan *plan, const struct plan_step *step)
{
    FILE *spool =
        plan->deletes_last && step->action == PLAN_DELETE ? plan->last_steps : plan->steps;

    dkv_assert(step->action < PLAN_SKIP);
    encode_operation(&plan->operation, step);
    plan->counts[step->action]++;
    plan->bytes += plan_step_bytes(step->key.len, plan->operation.len);
    plan->old_bytes += step->key.len + step->old_value_bytes + RECORD_OVERHEAD_BYTES;
    if (!spool_write(spool, step->key, slice_of_buf(&plan->operation), step->revision))
        return spool_report("the changes");
    return CTL_OK;
}

int plan_rewind(struct plan *plan)
{
    if (!spool_rewind(plan->steps) || !spool_rewind(plan->last_steps))
        return spool_report("the changes");
    return CTL_OK;
}

int plan_read(const struct plan *plan, uint64_t index, struct spool_record *step_out)
{
    uint64_t puts = plan_size(plan) - plan->counts[PLAN_DELETE];

    dkv_assert(index < plan_size(plan));
    if (spool_read(plan->deletes_last && index >= puts ? plan->last_steps : plan->steps, step_out))
        return CTL_OK;
    return say_error(CTL_FAILED, "cannot read the changes back from %s: %s", spool_directory(),
                     strerror(errno));
}

void plan_fini(struct plan *plan)
{
    spool_close(plan->steps);
    spool_close(plan->last_steps);
    buf_fini(&plan->operation);
}

json_t *plan_json_row(enum plan_action action, struct dkv_slice key, const char *note)
{
    json_t *row = json_pack("{ss ss*}", "action", action_names[action], "note", note);

    field_set_bytes(row, "key", key);
    return row;
}

void plan_grid_row(struct grid *grid, enum plan_action action, struct dkv_slice key)
{
    static const enum color colors[PLAN_ACTIONS] = {COLOR_GREEN, COLOR_NONE, COLOR_RED,
                                                    COLOR_YELLOW};

    if (grid->count >= FLUSH_ROWS * grid->columns || grid->text.len >= FLUSH_BYTES)
        grid_flush(grid);
    grid_add_text(grid, action_names[action]);
    grid_color(grid, colors[action]);
    grid_add_bytes(grid, key);
}
