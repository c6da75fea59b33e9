#include "cli/plan/exclusions.h"

#include <string.h>

#include "base/shell.h"

/* A key sorts before all others that begin with it, so the first key decides for a name of either
 * kind.  Keys that the token may not list match nothing. */
static int match_in_cluster(struct ctl *ctl, struct key_set *excluded, struct dkv_slice whole_name,
                            uint64_t revision)
{
    struct call call = {0};
    struct buf key = {0};
    const json_t *first;
    int exit;

    call_path(&call, "/kv/?limit=1&keys=1", slice_of(""));
    call_query(&call, "prefix", whole_name);
    call_query_number(&call, "revision", revision, "");
    exit = ctl_try_page(ctl, &call) == CTL_DENIED ? CTL_OK : ctl_check_page(&call, "keys");
    first = json_array_get(json_object_get(call.json, "keys"), 0);
    /* A key that is not UTF-8 comes in an object. */
    if (json_is_string(first))
        buf_add(&key, json_string_value(first), json_string_length(first));
    else
        (void)field_bytes(first, "key", &key);
    (void)key_set_match(excluded, slice_of_buf(&key));
    call_fini(&call);
    buf_fini(&key);
    return exit;
}

/* A name is literal and follows the prefix, unlike the paths and patterns of a shell. */
static bool is_path_or_pattern(const char *name, struct dkv_slice prefix)
{
    return name[0] == '/' || slice_begins_with(slice_of(name), "./") || strchr(name, '*') != NULL ||
           (prefix.len > 0 && key_begins_with(slice_of(name), prefix));
}

static int find_folder(const struct plan *plan, struct dkv_slice whole_name, bool *is_folder_out)
{
    struct spooled_step step = {0};
    const struct buf *key = &step.record.key;
    int exit = plan_rewind(plan);

    *is_folder_out = false;
    for (uint64_t i = 0; i < plan_size(plan) && exit == CTL_OK && !*is_folder_out; i++) {
        exit = plan_read(plan, i, &step);
        *is_folder_out = key->len > whole_name.len && key->data[whole_name.len] == '/' &&
                         key_begins_with(slice_of_buf(key), whole_name);
    }
    spool_record_fini(&step.record);
    return exit == CTL_OK ? plan_rewind(plan) : exit;
}

static int refuse(const char *name)
{
    struct buf shown = {0};
    const char *text;

    shell_add_word(&shown, slice_of(name));
    text = buf_to_text(&shown);
    say_error(CTL_USAGE,
              "--exclude %s matches no key, so it protects nothing; give the exact name after the "
              "prefix, and end that of a folder with /\nIf the name is right and has no keys yet, "
              "write --exclude-optional %s instead.\nNothing was written.",
              text, text);
    buf_fini(&shown);
    return CTL_USAGE;
}

/* A first run may create keys beside a folder that is still empty.  A name in the wrong form allows
 * not even that, because the new keys may be copies of the passwords that it was to keep out. */
static int check_unmatched(const struct plan *plan, const char *name, struct dkv_slice prefix,
                           struct dkv_slice whole_name)
{
    bool lacks_slash;
    int exit;

    if (plan_size(plan) > plan->counts[PLAN_CREATE] || is_path_or_pattern(name, prefix))
        return refuse(name);
    exit = find_folder(plan, whole_name, &lacks_slash);
    return exit == CTL_OK && lacks_slash ? refuse(name) : exit;
}

int exclusions_check(struct ctl *ctl, const struct plan *plan, struct key_set *excluded,
                     struct dkv_slice prefix, uint64_t revision, bool is_revert)
{
    struct buf whole_name = {0};
    int exit = CTL_OK;

    for (const char **name = ctl->args.exclusions;
         *name != NULL && plan_size(plan) > 0 && exit == CTL_OK; name++) {
        buf_set(&whole_name, prefix);
        buf_add_text(&whole_name, *name);
        if (!key_set_has_matched(excluded, slice_of_buf(&whole_name)))
            exit = match_in_cluster(ctl, excluded, slice_of_buf(&whole_name), revision);
        if (exit == CTL_OK && !key_set_has_matched(excluded, slice_of_buf(&whole_name)))
            exit = is_revert ? refuse(*name)
                             : check_unmatched(plan, *name, prefix, slice_of_buf(&whole_name));
    }
    buf_fini(&whole_name);
    return exit;
}
