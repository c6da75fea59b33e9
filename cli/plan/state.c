#include "cli/plan/state.h"

#include <string.h>

#include "base/assert.h"
#include "kv/txn.h"

/* Unlike a list, this needs only the right to read. */
static int get_key(struct state *state, struct dkv_slice key)
{
    struct call *call = &state->call;

    call->is_text = true;
    call_path(call, "/kv/", key);
    call_query_number(call, "revision", state->revision, "");
    if (ctl_read_past(state->ctl, call) != CTL_OK) {
        state->is_over = true;
        return call_failed_with(call, "not_found") ? CTL_OK : call_report(call);
    }
    buf_add(&state->key, key.data, key.len);
    buf_add(&state->value, call->answer.data, call->answer.len);
    state->key_revision = call->revision;
    memcpy(state->lease, call->lease, sizeof(state->lease));
    return CTL_OK;
}

static int fetch_page(struct state *state)
{
    struct call *call = &state->call;
    struct dkv_slice after = slice_of_buf(&state->key);

    if (state->skip_to.len > 0 && kv_key_compare(state->skip_to, after) > 0)
        after = state->skip_to;
    call_path(call, "/kv/?leases=1", slice_of(""));
    call_query(call, "prefix", state->range);
    if (state->revision != 0)
        call_query_number(call, "revision", state->revision, "");
    if (after.len > 0)
        call_query(call, "after", after);
    state->at = 0;
    if (ctl_read_past(state->ctl, call) != CTL_OK)
        return call_report(call);
    if (!field_exists(call->json, "items"))
        return say_error(CTL_UNREACHABLE, "%s does not answer like dkv; check the endpoint",
                         call->endpoint->url);
    if (json_is_false(json_object_get(call->json, "exact")))
        return say_error(CTL_FAILED,
                         "a snapshot or a compaction has interrupted the list; try again");
    if (state->revision == 0)
        state->revision = field_u64(call->json, "revision");
    return CTL_OK;
}

static int next_of_list(struct state *state, bool is_first)
{
    int exit = is_first ? fetch_page(state) : CTL_OK;

    while (exit == CTL_OK) {
        const json_t *item =
            json_array_get(json_object_get(state->call.json, "items"), state->at++);

        if (item != NULL) {
            field_bytes(item, "key", &state->key);
            field_bytes(item, "value", &state->value);
            state->key_revision = field_u64(item, "revision");
            (void)snprintf(state->lease, sizeof(state->lease), "%s", field_text(item, "lease"));
            return CTL_OK;
        }
        if (!field_bytes(state->call.json, "next", &state->key))
            break;
        exit = fetch_page(state);
    }
    state->is_over = true;
    return exit;
}

int state_next(struct state *state)
{
    struct dkv_slice key = state->range;
    bool is_first = !state->has_begun;
    int exit;

    dkv_assert(!state->is_over);
    state->has_begun = true;
    if (state->is_prefix)
        return next_of_list(state, is_first);
    if (!is_first) {
        state->is_over = true;
        return CTL_OK;
    }
    if (slice_find_control(key) == NULL)
        return get_key(state, key);
    /* No path can name this key, but it is the first with itself as a prefix. */
    exit = next_of_list(state, true);
    state->is_over |= kv_key_compare(slice_of_buf(&state->key), key) != 0;
    return exit;
}

int state_seek(struct state *state, struct dkv_slice key)
{
    int exit = CTL_OK;

    dkv_assert(state->is_prefix && key.len > 0);
    /* A page begins after a key, and without its last byte a key sorts before itself. */
    state->skip_to = (struct dkv_slice){key.data, key.len - 1};
    while (exit == CTL_OK && !state->is_over && kv_key_compare(slice_of_buf(&state->key), key) < 0)
        exit = state_next(state);
    state->skip_to = (struct dkv_slice){0};
    return exit;
}

void state_fini(struct state *state)
{
    call_fini(&state->call);
    buf_fini(&state->key);
    buf_fini(&state->value);
}
