#include "cli/plan/exclusion_check.h"

#include <stdlib.h>
#include <string.h>

#include "cli/ctl/ctl.h"
#include "cli/term/escape.h"
#include "conf/suggest.h"

void exclusion_check_init(struct exclusion_check *check, const struct key_set *excluded,
                          struct dkv_slice prefix, bool sees_all_keys)
{
    *check = (struct exclusion_check){
        .excluded = excluded,
        .prefix = prefix,
        .sees_all_keys = sees_all_keys,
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

/* Writes one byte for each character, so that a typo is one edit in every script.  Beyond ASCII that
 * byte is the character's place in the name.  Returns the length, or 0 if the word is too long. */
static size_t spell(struct dkv_slice text, struct dkv_slice name,
                    char word_out[SUGGEST_WORD_MAX + 1])
{
    const unsigned char *bytes = text.data;
    size_t len = 0;

    for (size_t at = 0, end; at < text.len; at = end) {
        const char *place;

        if (len == SUGGEST_WORD_MAX)
            return 0;
        end = at + 1;
        if (bytes[at] < 0x80) {
            word_out[len++] = (char)bytes[at];
            continue;
        }
        while (end < text.len && (bytes[end] & 0xc0) == 0x80)
            end++;
        place = memmem(name.data, name.len, bytes + at, end - at);
        word_out[len++] =
            (char)(place != NULL ? 0x80 | (place - (const char *)name.data) / 2 : 0xff);
    }
    word_out[len] = '\0';
    return len;
}

/* The name may lack its parent folders, so each run of the key's segments counts. */
static bool may_misspell(struct dkv_slice name, struct dkv_slice key, size_t prefix_len)
{
    char word[SUGGEST_WORD_MAX + 1], run[SUGGEST_WORD_MAX + 1];
    bool is_folder = key_is_folder(name);
    const char *text = key.data;
    size_t len, typos_max;

    while (key_is_folder(name))
        name.len--;
    len = spell(name, name, word);
    typos_max = len < 6 ? 1 : 2;
    for (size_t end = prefix_len > 0 ? prefix_len - 1 : 0; len > 0 && end <= key.len; end++) {
        /* Neither is ca/ a misspelling of the prefix qa/, nor secrets/ of the key SECRET. */
        size_t typos = end < prefix_len || (is_folder && end == key.len) ? 0 : typos_max;

        if (end < key.len && text[end] != '/')
            continue;
        for (size_t at = end; at-- > 0;) {
            size_t run_len;

            if (at > 0 && text[at - 1] != '/')
                continue;
            run_len = spell((struct dkv_slice){text + at, end - at}, name, run);
            if (run_len == 0 || run_len > len + typos)
                break;
            if (run_len + typos >= len && suggest_distance(word, run) <= typos)
                return true;
        }
    }
    return false;
}

static bool is_near(const struct exclusion_check *check, struct dkv_slice name,
                    const struct plan_step *step)
{
    name = without(without(name, slice_of("./")), slice_of("/"));
    if (may_mean(without(name, check->prefix), without(step->key, check->prefix)))
        return true;
    /* A new key with a similar name destroys nothing. */
    return check->sees_all_keys && step->action != PLAN_CREATE &&
           may_misspell(before(name, '*'), step->key, check->prefix.len);
}

/* A comma may belong to the name, or be meant to separate several. */
static bool is_any_near(const struct exclusion_check *check, struct dkv_slice names,
                        const struct plan_step *step)
{
    bool is_list = before(names, ',').len < names.len, is_found = is_near(check, names, step);

    while (is_list && !is_found && names.len > 0) {
        struct dkv_slice name = before(names, ',');

        is_found = is_near(check, name, step);
        names = without(without(names, name), slice_of(","));
    }
    return is_found;
}

void exclusion_check_note(struct exclusion_check *check, const struct plan_step *step)
{
    for (uint32_t i = 0; i < check->excluded->names.count; i++) {
        if (!check->excluded->names.at[i].has_matched && check->near_keys[i].len == 0 &&
            is_any_near(check, typed_name(check, i), step))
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
