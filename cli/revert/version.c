#include "cli/revert/version.h"

#include <inttypes.h>

struct version version_of(uint64_t revision, struct dkv_slice value, const char *lease)
{
    struct version version = {.revision = revision,
                              .digest = kv_digest_of(slice_of(lease), value),
                              .value_bytes = (uint32_t)value.len};

    (void)snprintf(version.lease, sizeof(version.lease), "%s", lease);
    return version;
}

static enum version_lock lock_of(const json_t *record)
{
    if (!field_exists(record, "lock"))
        return LOCK_UNKNOWN;
    return field_is_true(record, "lock") ? LOCK_YES : LOCK_NO;
}

struct version version_of_json(const json_t *record, struct buf *value_out)
{
    struct version version = {0};

    if (!field_bytes(record, "value", value_out))
        return version;
    version = version_of(field_u64(record, "revision"), slice_of_buf(value_out),
                         field_text(record, "lease"));
    version.lock = version.lease[0] != '\0' ? lock_of(record) : LOCK_NO;
    return version;
}

/* --- pages --- */

static bool reaches_back(const struct call *call, uint64_t since)
{
    return field_u64(call->json, "oldest_revision") <= since;
}

static int fetch_page(struct ctl *ctl, const struct changes_query *query, struct dkv_slice cursor,
                      struct call *call)
{
    call_path(call, "/history/?previous=1", slice_of(""));
    call_query(call, query->is_prefix ? "prefix" : "key", query->key);
    call_query_number(call, "keys", query->keys_only, "");
    call_query_number(call, "since", query->since, "");
    call_query_number(call, "revision", query->until, "");
    if (query->by != NULL)
        call_query(call, "by", slice_of(query->by));
    if (cursor.len > 0)
        call_query(call, "after", cursor);
    for (size_t asked = 0; asked < ctl->client.count; asked++) {
        if (ctl_read_past(ctl, call) != CTL_OK)
            return call_report(call);
        if (reaches_back(call, query->since))
            return CTL_OK;
        client_rotate(&ctl->client);
    }
    return say_error(CTL_FAILED,
                     "changes up to revision %" PRIu64 " are no longer known; nothing was reverted",
                     field_u64(call->json, "oldest_revision"));
}

int changes_read(struct ctl *ctl, const struct changes_query *query)
{
    struct call call = {0};
    struct buf cursor = {0};
    int exit;

    do {
        const json_t *changes;

        exit = fetch_page(ctl, query, slice_of_buf(&cursor), &call);
        changes = json_object_get(call.json, "changes");
        for (size_t i = 0; exit == CTL_OK && i < json_array_size(changes); i++)
            exit = query->each(query->context, json_array_get(changes, i));
    } while (exit == CTL_OK && field_bytes(call.json, "next", &cursor));
    call_fini(&call);
    buf_fini(&cursor);
    return exit;
}

/* --- locks --- */

static void note_lock(struct version *version, const json_t *record)
{
    if (version->lock == LOCK_UNKNOWN && field_u64(record, "revision") == version->revision)
        version->lock = lock_of(record);
}

static int note_locks(void *context, const json_t *change)
{
    struct difference *d = context;

    note_lock(&d->present, change);
    note_lock(&d->past, json_object_get(change, "previous"));
    return CTL_OK;
}

/* Returns whether only the history can tell. */
static bool presume_lock(struct version *version)
{
    if (version->lock != LOCK_NOT_ASKED)
        return false;
    version->lock = version->lease[0] != '\0' ? LOCK_UNKNOWN : LOCK_NO;
    return version->lock == LOCK_UNKNOWN;
}

int difference_find_locks(struct ctl *ctl, uint64_t since, uint64_t until, struct difference *d)
{
    const struct changes_query query = {.key = d->key,
                                        .keys_only = true,
                                        .since = since,
                                        .until = until,
                                        .each = note_locks,
                                        .context = d};
    bool must_ask = presume_lock(&d->past);

    must_ask |= presume_lock(&d->present);
    return must_ask ? changes_read(ctl, &query) : CTL_OK;
}
