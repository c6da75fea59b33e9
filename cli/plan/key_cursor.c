#include "cli/plan/key_cursor.h"

#include <string.h>

#include "base/assert.h"
#include "kv/txn.h"

struct key_cursor key_cursor_of_key(struct ctl *ctl, struct dkv_slice key, uint64_t revision)
{
    return (struct key_cursor){.ctl = ctl, .range = key, .revision = revision};
}

struct key_cursor key_cursor_of_prefix(struct ctl *ctl, struct dkv_slice prefix, uint64_t revision)
{
    return (struct key_cursor){
        .ctl = ctl, .range = prefix, .is_prefix = true, .revision = revision};
}

/* Unlike a list, this needs only the right to read. */
static int get_key(struct key_cursor *cursor, struct dkv_slice key)
{
    struct call *call = &cursor->call;

    call->is_text = true;
    call_path(call, "/kv/", key);
    call_query_number(call, "revision", cursor->revision, "");
    if (ctl_read_past(cursor->ctl, call) != CTL_OK) {
        cursor->is_over = true;
        return call_failed_with(call, "not_found") ? CTL_OK : call_report(call);
    }
    buf_set(&cursor->key, key);
    buf_set(&cursor->value, slice_of_buf(&call->answer));
    cursor->key_revision = call->revision;
    cursor->ttl_ms = 0;
    memcpy(cursor->lease, call->lease, sizeof(cursor->lease));
    return CTL_OK;
}

static bool may_be_split(const struct key_cursor *cursor)
{
    return call_failed_with(&cursor->call, "right_missing") && cursor->parts.ranges.count == 0 &&
           cursor->key.len == 0 && cursor->excluded != NULL &&
           key_set_has_below(cursor->excluded, cursor->range);
}

/* All parts are read at one revision. */
static int split_prefix(struct key_cursor *cursor)
{
    struct call call = {0};
    int exit = CTL_OK;

    if (cursor->revision == 0) {
        call_path(&call, "/revision", slice_of(""));
        exit = client_do(&cursor->ctl->client, &call);
        cursor->revision = field_u64(call.json, "revision");
    }
    call_fini(&call);
    if (exit != CTL_OK)
        return exit;
    exit = key_ranges_find(cursor->ctl, cursor->range, cursor->revision, cursor->excluded,
                           &cursor->parts);
    return exit == CTL_DENIED ? call_report(&cursor->call) : exit;
}

/* After a split the answer has no items, so the range ends, and its parts follow. */
static int fetch_page(struct key_cursor *cursor)
{
    struct call *call = &cursor->call;
    struct dkv_slice after = slice_of_buf(&cursor->key);
    int exit;

    if (cursor->skip_to.len > 0 && kv_key_compare(cursor->skip_to, after) > 0)
        after = cursor->skip_to;
    call->is_text = false;
    call_path(call, "/kv/?leases=1", slice_of(""));
    call_query(call, "prefix", cursor->range);
    ctl_add_range(cursor->ctl, call);
    if (cursor->revision != 0)
        call_query_number(call, "revision", cursor->revision, "");
    if (cursor->wants_ttls)
        call_query_number(call, "ttls", 1, "");
    if (cursor->is_stale)
        call_query(call, "consistency", slice_of("stale"));
    if (after.len > 0)
        call_query(call, "after", after);
    cursor->at = 0;
    if (ctl_try_page(cursor->ctl, call) != CTL_OK && may_be_split(cursor))
        return split_prefix(cursor);
    exit = ctl_check_page(call, "items");
    if (exit == CTL_OK && cursor->revision == 0)
        cursor->revision = field_u64(call->json, "revision");
    return exit;
}

static int next_of_list(struct key_cursor *cursor, bool is_first)
{
    int exit = is_first ? fetch_page(cursor) : CTL_OK;

    while (exit == CTL_OK) {
        const json_t *item =
            json_array_get(json_object_get(cursor->call.json, "items"), cursor->at++);

        if (item != NULL) {
            field_bytes(item, "key", &cursor->key);
            field_bytes(item, "value", &cursor->value);
            cursor->key_revision = field_u64(item, "revision");
            cursor->ttl_ms = field_u64(item, "ttl_ms");
            (void)snprintf(cursor->lease, sizeof(cursor->lease), "%s", field_text(item, "lease"));
            return CTL_OK;
        }
        if (!field_bytes(cursor->call.json, "next", &cursor->key))
            break;
        exit = fetch_page(cursor);
    }
    cursor->is_over = true;
    return exit;
}

static int next_of_range(struct key_cursor *cursor)
{
    struct dkv_slice key = cursor->range;
    bool is_first = !cursor->has_begun;
    int exit;

    dkv_assert(!cursor->is_over);
    cursor->has_begun = true;
    if (cursor->is_prefix)
        return next_of_list(cursor, is_first);
    if (!is_first) {
        cursor->is_over = true;
        return CTL_OK;
    }
    if (slice_find_control(key) == NULL)
        return get_key(cursor, key);
    /* No path can name this key, but it is the first with itself as a prefix. */
    exit = next_of_list(cursor, true);
    cursor->is_over |= kv_key_compare(slice_of_buf(&cursor->key), key) != 0;
    return exit;
}

static void enter_next_part(struct key_cursor *cursor)
{
    const struct key_range *part = &cursor->parts.ranges.at[cursor->next_part++];

    cursor->range = slice_of_buf(&part->key);
    cursor->is_prefix = part->is_prefix;
    cursor->is_over = cursor->has_begun = false;
}

int key_cursor_next(struct key_cursor *cursor)
{
    int exit;

    while ((exit = next_of_range(cursor)) == CTL_OK) {
        if (cursor->is_over && cursor->next_part < cursor->parts.ranges.count)
            enter_next_part(cursor);
        else if (cursor->is_over || cursor->excluded == NULL ||
                 !key_set_match(cursor->excluded, slice_of_buf(&cursor->key)))
            break;
    }
    return exit;
}

int key_cursor_seek(struct key_cursor *cursor, struct dkv_slice key)
{
    int exit = CTL_OK;

    dkv_assert(key.len > 0);
    /* A page begins after a key, and without its last byte a key sorts before itself. */
    cursor->skip_to = (struct dkv_slice){key.data, key.len - 1};
    while (exit == CTL_OK && !cursor->is_over &&
           kv_key_compare(slice_of_buf(&cursor->key), key) < 0)
        exit = key_cursor_next(cursor);
    cursor->skip_to = (struct dkv_slice){0};
    return exit;
}

void key_cursor_fini(struct key_cursor *cursor)
{
    call_fini(&cursor->call);
    buf_fini(&cursor->key);
    buf_fini(&cursor->value);
    key_ranges_fini(&cursor->parts);
}
