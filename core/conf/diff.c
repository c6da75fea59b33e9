/* What a configuration that was read later says otherwise. */
#include <string.h>

#include "conf/internal.h"

struct diff {
    conf_diff_fn *changed;
    void *ctx;
};

static const void *field(const struct conf *conf, const struct conf_key *key)
{
    return (const char *)&conf->settings + key->offset;
}

static bool same_items(const struct conf_entry *a, const struct conf_entry *b)
{
    if (a->count != b->count)
        return false;
    for (size_t i = 0; i < a->count; i++) {
        if (strcmp(a->items[i].text, b->items[i].text) != 0)
            return false;
    }
    return true;
}

/* 1s and 1000ms are the same. */
static bool same_value(const struct conf *now, const struct conf *then, size_t i)
{
    const struct conf_key *key = &conf_schema[i];

    if (key->type == CONF_TYPE_BOOL)
        return *(const bool *)field(now, key) == *(const bool *)field(then, key);
    /* An unset choice has the number of the first one, but not its meaning. */
    if (key->type == CONF_TYPE_CHOICE)
        return now->values[i].count == then->values[i].count &&
               *(const unsigned *)field(now, key) == *(const unsigned *)field(then, key);
    if (key->type == CONF_TYPE_INT || key->type == CONF_TYPE_SIZE ||
        key->type == CONF_TYPE_DURATION)
        return *(const uint64_t *)field(now, key) == *(const uint64_t *)field(then, key);
    return same_items(&now->values[i], &then->values[i]);
}

/* Options of plugins that `other` has otherwise, or, if it may not have them, does not have. */
static void compare_sections(const struct diff *d, const struct conf *conf,
                             const struct conf *other, bool only_missing)
{
    for (size_t i = 0; i < conf->sections_count; i++) {
        const struct conf_section *section = conf->sections[i];
        const struct conf_section *counterpart =
            conf__section_find(other, section->kind, section->name);

        for (size_t j = 0; j < section->count; j++) {
            const struct conf_entry *entry = &section->entries[j];
            const struct conf_entry *match = conf__section_entry(counterpart, entry->key);
            char key[256];

            if (match != NULL && (only_missing || same_items(entry, match)))
                continue;
            snprintf(key, sizeof(key), "%s.%s.%s", section->kind, section->name, entry->key);
            d->changed(d->ctx, key, false);
        }
    }
}

void conf_diff(const struct conf *now, const struct conf *then, conf_diff_fn *changed, void *ctx)
{
    const struct diff d = {changed, ctx};

    for (size_t i = 0; i < conf_schema_count; i++) {
        const struct conf_key *key = &conf_schema[i];
        char name[128];

        if (same_value(now, then, i))
            continue;
        snprintf(name, sizeof(name), "%s.%s", key->section, key->name);
        changed(ctx, name, (key->flags & CONF_KEY_RELOADABLE) != 0);
    }
    compare_sections(&d, then, now, false);
    compare_sections(&d, now, then, true);
}
