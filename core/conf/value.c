/* From the text of a value to the field of the settings. */
#include <inttypes.h>
#include <string.h>
#include <strings.h>

#include "base/address.h"
#include "base/name.h"
#include "conf/internal.h"
#include "conf/suggest.h"
#include "conf/units.h"

#define NAME_MAX_LEN 63u

bool conf__is_name(const char *text)
{
    return name_is_valid((struct dkv_slice){text, strlen(text)}, NAME_MAX_LEN) && text[0] != '.' &&
           text[0] != '-';
}

const char *conf__near(struct conf *conf, const char *word, const char *const *words)
{
    struct suggest suggest = {.word = word};

    for (; *words != NULL; words++)
        suggest_offer(&suggest, *words);
    return conf__did_you_mean(conf, suggest.best);
}

const char *conf__join(struct conf *conf, const char *const *words)
{
    const char *text = words[0] == NULL ? "none" : words[0];

    for (size_t i = 1; words[0] != NULL && words[i] != NULL; i++)
        text = conf__printf(conf, "%s, %s", text, words[i]);
    return text;
}

/* `wrong` is NULL, or says what is wrong with the item. */
static bool accept_item(struct conf *conf, const struct conf_key *key, const struct conf_item *item,
                        const char *wrong)
{
    if (wrong != NULL && !item->is_refused)
        conf_error(conf, &item->origin, "%s.%s: \"%s\" %s", key->section, key->name,
                   conf__shown(conf, item->text), wrong);
    return wrong == NULL;
}

const char *conf__format_number(enum conf_type type, uint64_t value, char text[UNITS_TEXT_SIZE])
{
    if (type == CONF_TYPE_SIZE)
        return units_format_size(value, text);
    if (type == CONF_TYPE_DURATION)
        return units_format_duration(value, text);
    snprintf(text, UNITS_TEXT_SIZE, "%" PRIu64, value);
    return text;
}

static const char *parse_number(const struct conf_key *key, const char *text, uint64_t *value_out)
{
    const char *wrong;
    int64_t value = 0;

    switch (key->type) {
    case CONF_TYPE_SIZE:
        return units_parse_size(text, value_out);
    case CONF_TYPE_DURATION:
        return units_parse_duration(text, value_out);
    default:
        wrong = units_parse_int(text, &value);
        if (wrong == NULL && value < 0)
            return "is negative";
        *value_out = (uint64_t)value;
        return wrong;
    }
}

static bool convert_number(struct conf *conf, const struct conf_key *key,
                           const struct conf_item *item, uint64_t *field)
{
    char least[UNITS_TEXT_SIZE], most[UNITS_TEXT_SIZE];
    uint64_t value = 0;

    if (!accept_item(conf, key, item, parse_number(key, item->text, &value)))
        return false;
    if (key->max != 0 && (value < key->min || value > key->max)) {
        conf_error(conf, &item->origin, "%s.%s = %s must be between %s and %s", key->section,
                   key->name, item->text, conf__format_number(key->type, key->min, least),
                   conf__format_number(key->type, key->max, most));
        return false;
    }
    *field = value;
    return true;
}

/* `word` is the item's text, or a part of it. */
static bool convert_word(struct conf *conf, const struct conf_key *key,
                         const struct conf_item *item, const char *word, const char *const *words,
                         unsigned *field)
{
    int position = name_find(words, word);

    if (position >= 0)
        *field = (unsigned)position;
    else if (!item->is_refused)
        conf_error(conf, &item->origin, "%s.%s: \"%s\" is none of %s%s", key->section, key->name,
                   conf__shown(conf, word), conf__join(conf, words), conf__near(conf, word, words));
    return position >= 0;
}

/* A choice that extends a boolean takes all spellings of one. */
static bool convert_choice(struct conf *conf, const struct conf_key *key,
                           const struct conf_item *item, unsigned *field)
{
    const char *word = item->text;
    bool is_yes;

    if (name_find(key->choices, "yes") >= 0 && units_parse_bool(word, &is_yes) == NULL)
        word = is_yes ? "yes" : "no";
    return convert_word(conf, key, item, word, key->choices, field);
}

/* LEVEL or COMPONENT=LEVEL */
static bool convert_log_level(struct conf *conf, const struct conf_key *key,
                              const struct conf_item *item, struct conf_log_level *field)
{
    const char *equals = strchr(item->text, '=');
    const char *name = item->text, *level = equals == NULL ? item->text : equals + 1;
    unsigned component = 0, i = 0;

    if (equals != NULL)
        name = conf__strndup(conf, item->text, (size_t)(equals - item->text));
    if ((equals != NULL && !convert_word(conf, key, item, name, log_components, &component)) ||
        !convert_word(conf, key, item, level, log_level_names, &i))
        return false;
    field->component = equals == NULL ? NULL : log_components[component];
    field->level = (enum log_level)i;
    return true;
}

static bool convert_log_levels(struct conf *conf, const struct conf_key *key,
                               const struct conf_entry *entry, struct conf_log_levels *field)
{
    struct conf_log_level *items = conf__alloc(conf, entry->count * sizeof(*items));
    bool is_good = true;

    *field = (struct conf_log_levels){.others = LOG_INFO, .items = items};
    for (size_t i = 0; i < entry->count; i++) {
        struct conf_log_level *level = &items[field->count];

        if (!convert_log_level(conf, key, &entry->items[i], level)) {
            is_good = false;
            continue;
        }
        for (size_t k = 0; k < field->count; k++) {
            if (items[k].component == level->component)
                is_good = accept_item(conf, key, &entry->items[i],
                                      "is a second level for the same lines");
        }
        if (level->component == NULL)
            field->others = level->level;
        field->count++;
    }
    return is_good;
}

/* NULL, or what is wrong with it. */
static const char *parse_address(struct conf *conf, const char *text, struct conf_address *field)
{
    struct address address;
    const char *wrong = address_parse(text, &address);

    if (wrong != NULL)
        return wrong;
    *field = (struct conf_address){
        .text = text, .host = conf__strdup(conf, address.host), .port = address.port};
    return NULL;
}

static bool convert_addresses(struct conf *conf, const struct conf_key *key,
                              const struct conf_entry *entry, struct conf_address_list *field)
{
    struct conf_address *items = conf__alloc(conf, entry->count * sizeof(*items));
    bool is_good = true;

    for (size_t i = 0; i < entry->count; i++) {
        const struct conf_item *item = &entry->items[i];

        is_good &= accept_item(conf, key, item, parse_address(conf, item->text, &items[i]));
        /* Port 0 is a new port each time, and a wrong address has no port. */
        for (size_t j = 0; j < i && items[i].port != 0; j++) {
            if (items[j].port == items[i].port && strcmp(items[j].host, items[i].host) == 0)
                is_good = accept_item(conf, key, item, "stands here twice");
        }
    }
    field->items = items;
    field->count = entry->count;
    return is_good;
}

static const char *parse_peer(struct conf *conf, const char *text, struct conf_peer *peer)
{
    const char *equals = strchr(text, '=');
    const char *wrong;

    if (equals == NULL)
        return strstr(text, "://") != NULL ? "is a URL, not a node; write NAME=HOST:PORT"
                                           : "is not a node; write NAME=HOST:PORT";
    peer->name = conf__strndup(conf, text, (size_t)(equals - text));
    if (!conf__is_name(peer->name))
        return "has a bad name: 1 to 63 letters, digits, . _ - only";
    wrong = parse_address(conf, equals + 1, &peer->address);
    if (wrong != NULL)
        return wrong;
    if (peer->address.port == 0)
        return "has port 0, where nobody can be reached";
    return address_is_any(peer->address.host) ? "has an address that other nodes cannot connect to"
                                              : NULL;
}

/* Both of a pair that clashes are named: either may be the wrong one. */
static bool is_peer_new(struct conf *conf, const struct conf_entry *entry,
                        const struct conf_peer *peers, size_t i)
{
    bool is_new = true;

    for (size_t j = 0; j < i; j++) {
        const struct conf_address *a = &peers[j].address, *b = &peers[i].address;
        bool is_same_name = a->host != NULL && strcmp(peers[j].name, peers[i].name) == 0;

        if (is_same_name || (a->port == b->port && strcasecmp(a->host, b->host) == 0)) {
            conf_error(conf, &entry->items[i].origin, "cluster.%s: '%s' and '%s' have the same %s",
                       entry->key, entry->items[j].text, entry->items[i].text,
                       is_same_name ? "name" : "address");
            is_new = false;
        }
    }
    return is_new;
}

static bool convert_peers(struct conf *conf, const struct conf_key *key,
                          const struct conf_entry *entry, struct conf_peer_list *field)
{
    struct conf_peer *items = conf__alloc(conf, entry->count * sizeof(*items));
    bool is_good = entry->count <= MEMBERS_MAX;

    if (!is_good)
        conf_error(conf, &entry->items[MEMBERS_MAX].origin,
                   "cluster.%s has %zu nodes; a cluster has at most %d", entry->key, entry->count,
                   MEMBERS_MAX);
    for (size_t i = 0; i < entry->count; i++) {
        const char *wrong = parse_peer(conf, entry->items[i].text, &items[i]);

        if (!accept_item(conf, key, &entry->items[i], wrong) || !is_peer_new(conf, entry, items, i))
            is_good = false;
    }
    field->items = items;
    field->count = entry->count;
    return is_good;
}

static bool convert_texts(struct conf *conf, const struct conf_entry *entry,
                          struct conf_text_list *field)
{
    const char **items = conf__alloc(conf, entry->count * sizeof(*items));

    /* Host names are compared without the final dot of a fully qualified name. */
    for (size_t i = 0; i < entry->count; i++) {
        const char *text = entry->items[i].text;
        size_t len = strlen(text);
        bool is_qualified = len > 1 && text[len - 1] == '.' && strchr(text, ':') == NULL;

        items[i] = is_qualified ? conf__strndup(conf, text, len - 1) : text;
    }
    field->items = items;
    field->count = entry->count;
    return true;
}

static bool convert(struct conf *conf, const struct conf_key *key, const struct conf_entry *entry)
{
    void *field = (char *)&conf->settings + key->offset;
    const struct conf_item *item = &entry->items[0];

    switch (key->type) {
    case CONF_TYPE_NAME:
        if (!conf__is_name(item->text))
            return accept_item(conf, key, item,
                               "is not a name: 1 to 63 letters, digits, . _ - only");
        *(const char **)field = item->text;
        return true;
    case CONF_TYPE_TEXT:
        *(const char **)field = item->text;
        return true;
    case CONF_TYPE_BOOL:
        return accept_item(conf, key, item, units_parse_bool(item->text, field));
    case CONF_TYPE_INT:
    case CONF_TYPE_SIZE:
    case CONF_TYPE_DURATION:
        return convert_number(conf, key, item, field);
    case CONF_TYPE_CHOICE:
        return convert_choice(conf, key, item, field);
    case CONF_TYPE_ADDRESS:
        return accept_item(conf, key, item, parse_address(conf, item->text, field));
    case CONF_TYPE_ADDRESS_LIST:
        return convert_addresses(conf, key, entry, field);
    case CONF_TYPE_PEER_LIST:
        return convert_peers(conf, key, entry, field);
    case CONF_TYPE_TEXT_LIST:
        return convert_texts(conf, entry, field);
    case CONF_TYPE_LOG_LEVELS:
        return convert_log_levels(conf, key, entry, field);
    }
    return false;
}

static bool has_one_value(struct conf *conf, const struct conf_key *key,
                          const struct conf_entry *entry)
{
    const struct conf_origin *first = &entry->items[0].origin, *second;

    if (conf_type_is_list(key->type) || entry->count == 1)
        return true;
    second = &entry->items[1].origin;
    if (first->line == second->line)
        conf_error(conf, second, "%s.%s takes one value; quote it if the comma is part of it",
                   key->section, key->name);
    else
        conf_error(conf, second, "%s.%s is set twice in this file, first in line %u", key->section,
                   key->name, first->line);
    return false;
}

static void set_default(struct conf *conf, const struct conf_key *key, struct conf_entry *entry)
{
    const struct conf_origin origin = {.layer = CONF_DEFAULT};

    entry->key = key->name;
    entry->origin = origin;
    conf__split(conf, key->fallback, &origin, entry);
}

void conf__convert(struct conf *conf, const struct conf_key *key)
{
    struct conf_entry *entry = &conf->values[key - conf_schema];

    if (entry->count == 0 && key->fallback != NULL)
        set_default(conf, key, entry);
    if ((key->flags & CONF_KEY_CLEARABLE) != 0 && entry->count == 1 &&
        entry->items[0].text[0] == '\0')
        entry->count = 0;
    if (entry->count == 0)
        return;
    if (!has_one_value(conf, key, entry) || !convert(conf, key, entry))
        conf->invalid[key - conf_schema] = true;
}
