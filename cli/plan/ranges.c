#include "cli/plan/ranges.h"

#include <stdlib.h>

enum { BYTE_VALUES = 256, PROBES_IN_FLIGHT = 16 };

struct search {
    struct ctl *ctl;
    uint64_t revision;
    struct key_set *excluded;
    struct key_ranges *found;
    struct buf prefix; /* It grows by one byte with each level. */
    struct call calls[PROBES_IN_FLIGHT];
};

static void add_range(struct search *s, bool is_prefix)
{
    struct key_range range = {.is_prefix = is_prefix};

    buf_set(&range.key, slice_of_buf(&s->prefix));
    ARRAY_PUSH(&s->found->ranges, range);
}

static void set_target(const struct search *s, struct call *call, const char *path)
{
    call_path(call, path, slice_of(""));
    call_query(call, "prefix", slice_of_buf(&s->prefix));
    call_query_number(call, "revision", s->revision, "");
}

static int report(struct call *call)
{
    return call->verdict.exit == CTL_DENIED ? CTL_DENIED : call_report(call);
}

/* Its keys are never listed, so its name counts as matched. */
static bool is_excluded_folder(const struct search *s)
{
    return key_is_folder(slice_of_buf(&s->prefix)) &&
           key_set_match(s->excluded, slice_of_buf(&s->prefix));
}

static bool leads_to_exclusion(const struct search *s)
{
    return key_set_has_below(s->excluded, slice_of_buf(&s->prefix));
}

/* Asks for a group of bytes whether any key continues the prefix with them. */
static int probe(struct search *s, int first, bool has_keys_out[BYTE_VALUES])
{
    int exit = CTL_OK, waiting = 0;

    for (int i = 0; i < PROBES_IN_FLIGHT; i++) {
        buf_add_u8(&s->prefix, (uint8_t)(first + i));
        /* No key begins with a zero byte. */
        if (s->prefix.data[0] != 0 && !leads_to_exclusion(s)) {
            set_target(s, &s->calls[i], "/kv/?keys=1&limit=1");
            client_start(&s->ctl->client, &s->calls[i]);
            waiting++;
        }
        s->prefix.len--;
    }
    for (; waiting > 0; waiting--) {
        struct call *call = client_wait(&s->ctl->client, CLIENT_FOREVER, -1);

        if (exit == CTL_OK)
            exit = report(call);
        /* A page that was interrupted may be empty. */
        has_keys_out[first + (call - s->calls)] =
            json_array_size(json_object_get(call->json, "keys")) > 0 ||
            field_exists(call->json, "exact") || field_exists(call->json, "next") ||
            field_exists(call->json, "next_b64");
    }
    return exit;
}

static int split(struct search *s);

static int add_or_split(struct search *s)
{
    struct call *call = &s->calls[0];

    set_target(s, call, "/kv/?limit=1");
    if (ctl_read_past(s->ctl, call) == CTL_DENIED)
        return split(s);
    add_range(s, true);
    return call_report(call);
}

/* The longest excluded name bounds the depth. */
static int split(struct search *s)
{
    bool has_keys[BYTE_VALUES] = {false};
    int exit = CTL_OK;

    for (int first = 0; first < BYTE_VALUES && exit == CTL_OK; first += PROBES_IN_FLIGHT)
        exit = probe(s, first, has_keys);
    if (s->prefix.len > 0 && !key_set_match(s->excluded, slice_of_buf(&s->prefix)))
        add_range(s, false);
    for (int byte = 0; byte < BYTE_VALUES && exit == CTL_OK; byte++) {
        buf_add_u8(&s->prefix, (uint8_t)byte);
        if (has_keys[byte])
            add_range(s, true);
        else if (leads_to_exclusion(s) && !is_excluded_folder(s))
            exit = add_or_split(s);
        s->prefix.len--;
    }
    return exit;
}

int key_ranges_find(struct ctl *ctl, struct dkv_slice prefix, uint64_t revision,
                    struct key_set *excluded, struct key_ranges *to)
{
    struct search s = {.ctl = ctl, .revision = revision, .excluded = excluded, .found = to};
    int exit;

    dkv_assert(revision != 0);
    buf_set(&s.prefix, prefix);
    exit = split(&s);
    for (int i = 0; i < PROBES_IN_FLIGHT; i++)
        call_fini(&s.calls[i]);
    buf_fini(&s.prefix);
    return exit;
}

void key_ranges_fini(struct key_ranges *ranges)
{
    for (uint32_t i = 0; i < ranges->ranges.count; i++)
        buf_fini(&ranges->ranges.at[i].key);
    free(ranges->ranges.at);
}
