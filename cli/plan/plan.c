#include "cli/plan/plan.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "base/assert.h"
#include "base/text.h"

/* What a condition and the commas take in a body at most, apart from the key. */
enum { PUNCTUATION_BYTES = 64 };

enum { FLUSH_ROWS = 1000, FLUSH_BYTES = 1 << 20 };

static const char *const action_names[PLAN_ACTIONS] = {"create", "change", "delete", "skip"};

int plan_open(struct plan *plan)
{
    plan->steps = spool_open();
    plan->last_steps = plan->steps != NULL ? spool_open() : NULL;
    return plan->last_steps != NULL ? CTL_OK : spool_report("the changes");
}

void plan_encode_operation(struct buf *to, const struct plan_step *step)
{
    buf_addf(to, "{\"%s\":{\"key_b64\":\"", step->action == PLAN_DELETE ? "delete" : "put");
    text_add_base64(to, step->key.data, step->key.len);
    if (step->action != PLAN_DELETE) {
        buf_add_text(to, "\",\"value_b64\":\"");
        text_add_base64(to, step->value.data, step->value.len);
        if (step->lease[0] != '\0')
            buf_addf(to, "\",\"lease\":\"%s", step->lease);
        if (step->ttl_ms != 0)
            buf_addf(to, "\",\"ttl\":\"%" PRIu64 "ms", step->ttl_ms);
    }
    buf_add_text(to, "\"}}");
}

static void note_largest(struct plan *plan, size_t value_bytes)
{
    if (value_bytes <= plan->largest.value_bytes)
        return;
    plan->largest.index = plan_size(plan) - (plan->deletes_last ? plan->counts[PLAN_DELETE] : 0);
    plan->largest.offset = ftello(plan->steps);
    plan->largest.value_bytes = value_bytes;
}

int plan_add(struct plan *plan, const struct plan_step *step)
{
    FILE *spool =
        plan->deletes_last && step->action == PLAN_DELETE ? plan->last_steps : plan->steps;
    struct dkv_slice value = step->action == PLAN_DELETE ? slice_of("") : step->value;
    struct step_header header = {.action = step->action,
                                 .expected_revision = step->expected_revision};

    dkv_assert(step->action < PLAN_SKIP);
    buf_reset(&plan->operation);
    plan_encode_operation(&plan->operation, step);
    header.body_bytes = step->key.len * 4 / 3 + plan->operation.len + PUNCTUATION_BYTES;
    if (step->action != PLAN_DELETE)
        (void)snprintf(header.lease, sizeof(header.lease), "%s", step->lease);
    note_largest(plan, value.len);
    plan->counts[step->action]++;
    plan->bytes += header.body_bytes;
    plan->ttls += step->ttl_ms != 0;
    plan->key_bytes += step->key.len;
    plan->old_value_bytes += step->old_value_bytes;
    if (fwrite(&header, sizeof(header), 1, spool) != 1 ||
        !spool_write(spool, step->key, value, 0, step->ttl_ms))
        return spool_report("the changes");
    return CTL_OK;
}

int plan_rewind(const struct plan *plan)
{
    if (!spool_rewind(plan->steps) || !spool_rewind(plan->last_steps))
        return spool_report("the changes");
    return CTL_OK;
}

int plan_read(const struct plan *plan, uint64_t index, struct spooled_step *step_out)
{
    uint64_t puts = plan_size(plan) - plan->counts[PLAN_DELETE];
    FILE *spool = plan->deletes_last && index >= puts ? plan->last_steps : plan->steps;

    dkv_assert(index < plan_size(plan));
    /* A short read sets no errno. */
    errno = EIO;
    if (fread(&step_out->header, sizeof(step_out->header), 1, spool) == 1 &&
        spool_read(spool, &step_out->record))
        return CTL_OK;
    return say_error(CTL_FAILED, "cannot read the changes back from %s: %s", spool_directory(),
                     strerror(errno));
}

int plan_read_largest_first(const struct plan *plan, uint64_t index, struct spooled_step *step_out)
{
    uint64_t largest = plan->largest.index;
    int exit = CTL_OK;

    if (largest > 0 && index == 0) {
        if (fseeko(plan->steps, plan->largest.offset, SEEK_SET) != 0)
            return spool_report("the changes");
        exit = plan_read(plan, largest, step_out);
        return exit == CTL_OK ? plan_rewind(plan) : exit;
    }
    /* The spool has reached the step that went first, so it is skipped. */
    if (largest > 0 && index == largest + 1)
        exit = plan_read(plan, largest, step_out);
    if (exit != CTL_OK)
        return exit;
    return plan_read(plan, index > 0 && index <= largest ? index - 1 : index, step_out);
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
