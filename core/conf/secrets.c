/* Refuses a file that holds a password if all users can read or write it. */
#include <string.h>

#include "common/secret_file.h"
#include "conf/internal.h"

/* What a URL has before its last @; empty if there is none. */
static struct dkv_slice userinfo_of(const char *text)
{
    const char *start = strstr(text, "://");
    const char *at = start == NULL || start[3] == '/' ? NULL : strrchr(start, '@');

    return at == NULL ? slice_of("") : (struct dkv_slice){start + 3, (size_t)(at - start - 3)};
}

/* "USER:" has no password. */
static bool has_password(struct dkv_slice login)
{
    const char *colon = memchr(login.data, ':', login.len);

    return colon != NULL && colon + 1 < (const char *)login.data + login.len;
}

static void check_file(struct conf *conf, const char *key, const struct conf_item *item)
{
    struct dkv_error why;

    if (item->file != NULL && item->text[0] != '\0' &&
        secret_file_check(item->file, &why) != DKV_OK)
        conf_file_error(conf, &item->origin, DKV_EPERM, "%s holds a secret, and %s", key, why.text);
}

void conf__check_password(struct conf *conf, const struct conf_entry *entry)
{
    for (const struct conf_item *item = entry->items; item < entry->items + entry->count; item++) {
        if (strcmp(entry->key, "password") == 0 || has_password(userinfo_of(item->text)) ||
            (strcmp(entry->key, "user") == 0 && has_password(slice_of(item->text))))
            check_file(conf, entry->key, item);
    }
}

void conf__check_secret_option(struct conf *conf, const struct conf_section *section,
                               const struct dkv_option *option, const struct conf_item *item)
{
    struct dkv_slice userinfo = userinfo_of(item->text);
    /* A user's name is hidden only because somebody may type a password behind it. */
    bool is_secret = (option->flags & DKV_OPTION_SECRET) != 0 && strcmp(option->name, "user") != 0;
    /* A single word before the @ is the password, unless an option of its own has that. */
    bool is_in_url = userinfo.len > 0 && memchr(userinfo.data, ':', userinfo.len) == NULL &&
                     conf_section_get(section, "password") == NULL;

    if (is_secret || is_in_url)
        check_file(conf, option->name, item);
}
