/* Each revision of etcd has an event, so a watch has shown all when it reaches the present one. */
#include "cli/etcd/changes.h"

#include <inttypes.h>
#include <string.h>

#include "api/json_large.h"
#include "cli/fields.h"
#include "cli/term/term.h"

/* etcd cuts its answers into fragments of the size of its largest request. */
enum { LINE_MAX_BYTES = 64 << 20 };

struct changes {
    struct gateway *gateway;
    int64_t until, seen; /* revisions */
    struct buf line;
    bool has_ended;
    int exit; /* once it has ended */
};

static void end(struct changes *changes, int exit)
{
    changes->has_ended = true;
    changes->exit = exit;
}

static int report_change(const json_t *kv, int64_t revision)
{
    struct buf key = {0}, shown = {0};

    (void)gateway_get_bytes(kv, "key", &key);
    gateway_show_key(&shown, slice_of_buf(&key));
    say_error(CTL_CONDITION,
              "the key %s has changed at revision %" PRId64 ", while etcd was read; stop the "
              "programs that write to it, and try again",
              buf_to_text(&shown), revision);
    buf_fini(&key);
    buf_fini(&shown);
    return CTL_CONDITION;
}

static bool has_lease(const json_t *kv)
{
    int64_t lease;

    return gateway_get_number(kv, "lease", &lease) && lease != 0;
}

/* The key must have a lease before and after the event, as far as it exists. */
static void take_event(struct changes *changes, const json_t *event)
{
    const json_t *kv = json_object_get(event, "kv"), *old = json_object_get(event, "prev_kv");
    bool is_harmless = field_is(event, "type", "DELETE")
                           ? has_lease(old)
                           : has_lease(kv) && (old == NULL || has_lease(old));

    if (!gateway_get_number(kv, "mod_revision", &changes->seen))
        end(changes, gateway_refuse_answer(changes->gateway));
    else if (!is_harmless)
        end(changes, report_change(kv, changes->seen));
}

static const char *why_canceled(const json_t *message)
{
    const json_t *result = json_object_get(message, "result");

    if (field_exists(result, "compact_revision"))
        return "it has compacted them; stop the programs that write to it, and try again";
    return result != NULL ? field_text(result, "cancel_reason")
                          : field_text(json_object_get(message, "error"), "message");
}

static void take_line(struct changes *changes)
{
    json_t *message = json_large_parse(slice_of_buf(&changes->line), 0, NULL);
    const json_t *result = json_object_get(message, "result");
    const json_t *events = json_object_get(result, "events");

    if (field_exists(message, "error") || field_is_true(result, "canceled"))
        end(changes, say_error(CTL_FAILED, "etcd does not show the changes since it was read: %s",
                               why_canceled(message)));
    else if (result == NULL)
        end(changes, gateway_refuse_answer(changes->gateway));
    for (size_t i = 0; i < json_array_size(events) && !changes->has_ended; i++)
        take_event(changes, json_array_get(events, i));
    if (!changes->has_ended && changes->seen >= changes->until &&
        !field_is_true(result, "fragment"))
        end(changes, CTL_OK);
    json_decref(message);
    buf_reset(&changes->line);
}

static bool on_data(struct call *call, struct dkv_slice piece)
{
    struct changes *changes = call->context;
    const char *at = piece.data, *piece_end = at + piece.len;

    while (at < piece_end && !changes->has_ended) {
        const char *line_end = memchr(at, '\n', (size_t)(piece_end - at));

        buf_add(&changes->line, at, (size_t)((line_end != NULL ? line_end : piece_end) - at));
        at = line_end != NULL ? line_end + 1 : piece_end;
        if (changes->line.len > LINE_MAX_BYTES)
            end(changes, gateway_refuse_answer(changes->gateway));
        else if (line_end != NULL)
            take_line(changes);
    }
    return !changes->has_ended;
}

static int watch(struct changes *changes)
{
    struct call *call = &changes->gateway->call;
    json_t *create = gateway_keys_from(slice_of(""));

    json_object_set_new(create, "start_revision", gateway_number(changes->seen + 1));
    json_object_set_new(create, "prev_kv", json_true());
    json_object_set_new(create, "fragment", json_true());
    call->on_data = on_data;
    call->context = changes;
    (void)gateway_try(changes->gateway, "/v3/watch", json_pack("{so}", "create_request", create));
    call->on_data = NULL;
    call->context = NULL;
    buf_fini(&changes->line);
    if (changes->has_ended)
        return changes->exit;
    if (call->verdict.exit != CTL_OK)
        return call_report(call);
    return say_error(CTL_FAILED, "etcd has ended the watch for changes since it was read");
}

int changes_check(struct gateway *gateway, int64_t revision)
{
    struct changes changes = {.gateway = gateway, .seen = revision};
    int exit =
        gateway_do(gateway, "/v3/kv/range", json_pack("{ss sb}", "key", "AA==", "count_only", 1));

    if (exit != CTL_OK)
        return exit;
    changes.until = gateway_revision_of(gateway->call.json);
    if (changes.until < revision)
        return gateway_refuse_answer(gateway);
    if (changes.until == revision)
        return CTL_OK;
    exit = watch(&changes);
    if (exit == CTL_OK)
        say_warning("locks or other keys with a lease have changed after revision %" PRId64
                    "; the backup lacks those changes",
                    revision);
    return exit;
}
