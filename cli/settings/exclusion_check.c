#include "cli/settings/exclusion_check.h"

#include <stdlib.h>
#include <string.h>

#include "cli/ctl/ctl.h"
#include "cli/term/escape.h"

void exclusion_check_init(struct exclusion_check *check, const struct key_set *excluded,
                          const char *prefix)
{
    *check = (struct exclusion_check){
        .excluded = excluded,
        .prefix = slice_of(prefix != NULL ? prefix : ""),
        .near_keys = xcalloc(excluded->names.count, sizeof(*check->near_keys))};
}

static struct dkv_slice without(struct dkv_slice text, struct dkv_slice prefix)
{
    if (!key_begins_with(text, prefix))
        return text;
    return (struct dkv_slice){(const char *)text.data + prefix.len, text.len - prefix.len};
}

static struct dkv_slice typed_name(const struct exclusion_check *check, uint32_t index)
{
    return without(slice_of_buf(&check->excluded->names.at[index].text), check->prefix);
}

/* Both are relative to the prefix. */
static bool may_mean(struct dkv_slice name, struct dkv_slice key)
{
    const char *star = memchr(name.data, '*', name.len);
    struct dkv_slice rest;

    if (star != NULL) {
        name.len = (size_t)(star - (const char *)name.data);
        return key_begins_with(key, name);
    }
    rest = without(key, name);
    return rest.len < key.len &&
           (key_is_folder(name) || rest.len == 0 || slice_begins_with(rest, "/"));
}

void exclusion_check_note(struct exclusion_check *check, struct dkv_slice key)
{
    struct dkv_slice relative = without(key, check->prefix);

    for (uint32_t i = 0; i < check->excluded->names.count; i++) {
        struct dkv_slice name = without(typed_name(check, i), check->prefix);

        name = without(without(name, slice_of("./")), slice_of("/"));
        if (check->near_keys[i].len == 0 && may_mean(name, relative))
            buf_set(&check->near_keys[i], key);
    }
}

int exclusion_check_report(const struct exclusion_check *check)
{
    struct buf name = {0}, key = {0};
    int exit = CTL_OK;

    for (uint32_t i = 0; i < check->excluded->names.count && exit == CTL_OK; i++) {
        if (check->excluded->names.at[i].has_matched || check->near_keys[i].len == 0)
            continue;
        escape_shell(&name, typed_name(check, i));
        escape_line(&key, slice_of_buf(&check->near_keys[i]));
        exit = say_error(CTL_USAGE,
                         "--exclude %s matches no key, so it would not protect \"%s\"; give the "
                         "exact name after the prefix, and end that of a folder with /\n"
                         "Nothing was written.",
                         buf_to_text(&name), buf_to_text(&key));
    }
    buf_fini(&name);
    buf_fini(&key);
    return exit;
}

void exclusion_check_fini(struct exclusion_check *check)
{
    for (uint32_t i = 0; i < check->excluded->names.count; i++)
        buf_fini(&check->near_keys[i]);
    free(check->near_keys);
}
