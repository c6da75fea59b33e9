#include "cli/plan/exclusion_check.h"

#include <stdlib.h>
#include <string.h>

#include "base/minmax.h"
#include "cli/ctl/ctl.h"
#include "cli/term/escape.h"
#include "conf/suggest.h"

enum { EDITS_MAX = 2 };

void exclusion_check_init(struct exclusion_check *check, const struct key_set *excluded,
                          struct dkv_slice prefix)
{
    *check = (struct exclusion_check){
        .excluded = excluded,
        .prefix = prefix,
        .near_keys = xcalloc(excluded->names.count, sizeof(*check->near_keys))};
}

static struct dkv_slice without(struct dkv_slice text, struct dkv_slice prefix)
{
    if (!key_begins_with(text, prefix))
        return text;
    return (struct dkv_slice){(const char *)text.data + prefix.len, text.len - prefix.len};
}

static struct dkv_slice before(struct dkv_slice text, char byte)
{
    const char *found = memchr(text.data, byte, text.len);

    if (found != NULL)
        text.len = (size_t)(found - (const char *)text.data);
    return text;
}

static struct dkv_slice typed_name(const struct exclusion_check *check, uint32_t index)
{
    return without(slice_of_buf(&check->excluded->names.at[index].text), check->prefix);
}

/* Both are relative to the prefix. */
static bool may_mean(struct dkv_slice name, struct dkv_slice key)
{
    struct dkv_slice stem = before(name, '*'), rest = without(key, name);

    if (stem.len < name.len)
        return key_begins_with(key, stem);
    return rest.len < key.len &&
           (key_is_folder(name) || rest.len == 0 || slice_begins_with(rest, "/"));
}

/* A folder's name is no misspelling of a key's, as secrets/ is none of SECRET. */
static bool is_close(const char *word, bool is_folder, struct dkv_slice part, bool ends_key)
{
    size_t edits_max = is_folder && ends_key ? 0 : strlen(word) < 6 ? 1 : EDITS_MAX;
    char text[SUGGEST_WORD_MAX + 1];

    if (part.len > SUGGEST_WORD_MAX)
        return false;
    memcpy(text, part.data, part.len);
    text[part.len] = '\0';
    return suggest_distance(word, text) <= edits_max;
}

/* The name is compared with each run of the key's segments, since it may be at the wrong level. */
static bool may_misspell(struct dkv_slice name, struct dkv_slice key)
{
    bool is_folder = key_is_folder(name);
    char word[SUGGEST_WORD_MAX + 1];
    const char *text = key.data;

    while (key_is_folder(name))
        name.len--;
    if (name.len == 0 || name.len > SUGGEST_WORD_MAX)
        return false;
    memcpy(word, name.data, name.len);
    word[name.len] = '\0';
    for (size_t at = 0; at < key.len; at++) {
        if (at > 0 && text[at - 1] != '/')
            continue;
        for (size_t end = at + 1; end <= min_u64(key.len, at + name.len + EDITS_MAX); end++) {
            if ((end == key.len || text[end] == '/') &&
                is_close(word, is_folder, (struct dkv_slice){text + at, end - at}, end == key.len))
                return true;
        }
    }
    return false;
}

void exclusion_check_note(struct exclusion_check *check, const struct plan_step *step)
{
    struct dkv_slice relative = without(step->key, check->prefix);

    for (uint32_t i = 0; i < check->excluded->names.count; i++) {
        struct dkv_slice name = typed_name(check, i);

        if (check->excluded->names.at[i].has_matched || check->near_keys[i].len > 0)
            continue;
        name = before(without(without(name, slice_of("./")), slice_of("/")), ',');
        /* A new key with a similar name destroys nothing. */
        if (may_mean(without(name, check->prefix), relative) ||
            (step->action != PLAN_CREATE && may_misspell(name, step->key)))
            buf_set(&check->near_keys[i], step->key);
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
