/* --dump-config. */
#include <string.h>

#include <jansson.h>

#include "conf/internal.h"

#define VALUE_COLUMN 48 /* where the origin stands in a dump */

/* Quoted only where the plain text would read differently. */
static int print_ini_text(struct conf *conf, const char *text, FILE *to)
{
    int printed = 2;

    if (!conf__needs_quotes(conf, text))
        return fprintf(to, "%s", text);
    fputc('"', to);
    for (; *text != '\0'; text++, printed++) {
        if (strchr("\"\\\n\t", *text) != NULL) {
            fputc('\\', to);
            printed++;
        }
        fputc(*text == '\n' ? 'n' : *text == '\t' ? 't' : *text, to);
    }
    fputc('"', to);
    return printed;
}

static void print_ini_entry(struct conf *conf, const struct conf_entry *entry, bool is_hidden,
                            FILE *to)
{
    int width = fprintf(to, "%s = ", entry->key);

    for (size_t i = 0; i < entry->count && !is_hidden; i++) {
        if (i != 0)
            width += fprintf(to, ", ");
        width += print_ini_text(conf, conf__shown(conf, entry->items[i].text), to);
    }
    if (is_hidden)
        width += fprintf(to, "(hidden)");
    fprintf(to, "%*s # %s\n", width < VALUE_COLUMN ? VALUE_COLUMN - width : 1, "",
            conf__origin_text(conf, &entry->items[0].origin));
}

static json_t *json_values(struct conf *conf, const struct conf_entry *entry, bool is_list)
{
    json_t *list;

    if (!is_list)
        return json_string(conf__shown(conf, entry->items[0].text));
    list = json_array();
    for (size_t i = 0; i < entry->count; i++)
        json_array_append_new(list, json_string(conf__shown(conf, entry->items[i].text)));
    return list;
}

/* A line for each, so that it can be read and compared. */
static void print_json_entry(struct conf *conf, const char *name, const struct conf_entry *entry,
                             const struct conf_key *key, bool is_hidden, bool is_first, FILE *to)
{
    bool is_list = key != NULL && conf_type_is_list(key->type);
    json_t *text = json_string(name), *object = json_object();

    json_object_set_new(object, "value",
                        is_hidden ? json_null() : json_values(conf, entry, is_list));
    if (is_hidden)
        json_object_set_new(object, "hidden", json_true());
    json_object_set_new(object, "origin",
                        json_string(conf__origin_text(conf, &entry->items[0].origin)));
    json_object_set_new(object, "reloadable",
                        json_boolean(key != NULL && (key->flags & CONF_KEY_RELOADABLE) != 0));
    fputs(is_first ? "\n  " : ",\n  ", to);
    (void)json_dumpf(text, to, JSON_ENCODE_ANY);
    fputs(": ", to);
    (void)json_dumpf(object, to, 0);
    json_decref(text);
    json_decref(object);
}

static void dump_ini_section(struct conf *conf, const char *section, bool is_first, FILE *to)
{
    fprintf(to, "%s[%s]\n", is_first ? "" : "\n", section);
    for (size_t i = 0; i < conf_schema_count; i++) {
        if (strcmp(conf_schema[i].section, section) == 0 && conf->values[i].count != 0)
            print_ini_entry(conf, &conf->values[i], false, to);
    }
}

static void dump_json_keys(struct conf *conf, FILE *to)
{
    bool is_first = true;

    for (size_t i = 0; i < conf_schema_count; i++) {
        const struct conf_key *key = &conf_schema[i];

        if (conf->values[i].count == 0)
            continue;
        print_json_entry(conf, conf__printf(conf, "%s.%s", key->section, key->name),
                         &conf->values[i], key, false, is_first, to);
        is_first = false;
    }
}

static void dump_option(struct conf *conf, enum conf_format format,
                        const struct conf_section *section, const struct conf_entry *entry,
                        bool is_hidden, bool is_first, FILE *to)
{
    if (format == CONF_INI && is_first)
        fprintf(to, "\n[%s \"%s\"]\n", section->kind, section->name);
    if (format == CONF_INI)
        print_ini_entry(conf, entry, is_hidden, to);
    else
        print_json_entry(conf,
                         conf__printf(conf, "%s.%s.%s", section->kind, section->name, entry->key),
                         entry, NULL, is_hidden, false, to);
}

void conf_dump(struct conf *conf, enum conf_format format,
               bool (*is_secret)(void *ctx, const struct conf_section *section, const char *key),
               void *ctx, FILE *to)
{
    const struct conf_section_help *first = conf_schema_sections;

    if (format == CONF_JSON)
        fputc('{', to);
    for (const struct conf_section_help *s = first; s->section != NULL && format == CONF_INI; s++)
        dump_ini_section(conf, s->section, s == first, to);
    if (format == CONF_JSON)
        dump_json_keys(conf, to);
    for (size_t i = 0; i < conf->sections_count; i++) {
        const struct conf_section *section = conf->sections[i];
        struct conf_entry lowered;
        size_t printed = 0;

        for (size_t j = 0; j < section->count; j++) {
            const struct conf_entry *entry = &section->entries[j];
            /* No option is a list: this is a connection string that its commas have split. */
            bool is_hidden =
                is_secret == NULL || entry->count > 1 || is_secret(ctx, section, entry->key);

            dump_option(conf, format, section, entry, is_hidden, printed++ == 0, to);
        }
        for (const struct dkv_option *o = section->table; o != NULL && o->name != NULL; o++)
            if (conf__memory_option(conf, section, o, &lowered))
                dump_option(conf, format, section, &lowered, false, printed++ == 0, to);
    }
    if (format == CONF_JSON)
        fputs("\n}\n", to);
}
