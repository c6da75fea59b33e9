/* Values that the grammar accepts, but that hardly mean what was typed.  Double quotes in a file
 * say that a value is meant as it stands. */
#include <ctype.h>
#include <string.h>

#include "base/address.h"
#include "base/typed.h"
#include "conf/internal.h"

struct dkv_slice conf__slice(const char *text)
{
    return (struct dkv_slice){text, strlen(text)};
}

/* The plugins are not loaded yet, so the name has to tell which options hold arbitrary text. */
bool conf__is_path(const char *key, const char *text)
{
    static const char *const others[] = {"passw", "passphrase", "secret", "token", "prefix"};
    bool names_file = strstr(key, "file") != NULL || strstr(key, "path") != NULL;

    for (size_t i = 0; i < sizeof(others) / sizeof(others[0]) && !names_file; i++) {
        if (strstr(key, others[i]) != NULL)
            return false;
    }
    return text[0] == '/';
}

/* "/data# second disk", "/data;", "/data // second disk" */
static bool has_glued_comment(const char *text, bool is_path)
{
    const char *last = text[0] == '\0' ? text : text + strlen(text) - 1;

    return strstr(text, "# ") != NULL || strstr(text, "; ") != NULL || strstr(text, " #") != NULL ||
           strstr(text, " //") != NULL || *last == ';' || *last == '#' ||
           (is_path && strchr(text + strcspn(text, "#;"), ' ') != NULL);
}

/* A missing CREDENTIALS_DIRECTORY has an error of its own. */
static bool has_variable(const char *text, bool is_path)
{
    const char *found = strstr(text, "${") != NULL ? strstr(text, "${") : strstr(text, "$(");

    if (strstr(text, "${CREDENTIALS_DIRECTORY}") != NULL)
        return false;
    if (is_path)
        return found != NULL || strstr(text, "/$") != NULL;
    return found == text && strchr("})", text[strlen(text) - 1]) != NULL;
}

/* NULL, or what is wrong.  It does not quote the text, which may be a password. */
static const char *find_typo(struct conf *conf, const char *text, bool is_path)
{
    struct dkv_slice all = conf__slice(text);
    uint32_t invisible = typed_find_invisible(all);

    if (invisible != 0)
        return conf__printf(conf, "has the invisible character or no-break space U+%04X",
                            (unsigned)invisible);
    if (typed_trim(all).len != all.len)
        return "has a space at its beginning or end";
    if (typed_is_quoted(all) || (is_path && typed_ends_with_quote(all)))
        return "has quotes that would be part of it";
    if (has_variable(text, is_path))
        return "has a variable, which is not expanded";
    if (has_glued_comment(text, is_path))
        return "has a #, ; or // that begins no comment";
    if (is_path && text[all.len - 1] == '\\')
        return "ends in a backslash, which continues no line";
    return NULL;
}

bool conf__needs_quotes(struct conf *conf, const char *text)
{
    return text[0] == '\0' || strpbrk(text, ",#;\"\\\n\t") != NULL ||
           find_typo(conf, text, text[0] == '/') != NULL;
}

/* What stands in one item of a list although it is several. */
static const char *find_list_typo(const struct conf_item *item)
{
    const char *text = item->text;

    if (strchr(text, ',') != NULL)
        return "is one value, because it is in quotes; leave them out, or quote each value";
    if (strchr(text, ';') != NULL)
        return "has a semicolon; separate values with commas";
    if (strstr(text, " =") != NULL || strstr(text, "= ") != NULL)
        return "has a space next to its =; leave it out";
    if (!item->is_literal && typed_begins_with_quote(conf__slice(text)))
        return "has single or typographic quotes; leave them out";
    return NULL;
}

static bool check_item(struct conf *conf, const char *name, const struct conf_key *key,
                       const struct conf_item *item, bool is_path)
{
    const char *wrong = key != NULL && conf_type_is_list(key->type) ? find_list_typo(item) : NULL;
    const char *advice = "";

    if (wrong != NULL) {
        conf_error(conf, &item->origin, "%s: \"%s\" %s", name, conf__shown(conf, item->text),
                   wrong);
        return false;
    }
    wrong = item->is_literal ? NULL : find_typo(conf, item->text, is_path);
    if (wrong == NULL)
        return true;
    if (key == NULL || key->type == CONF_TYPE_TEXT)
        advice = "; if that is meant, write it in a file, in plain double quotes";
    /* A password may look like anything, and one that is in use must go on working. */
    if (key == NULL && !is_path &&
        (item->origin.layer != CONF_FILE || has_glued_comment(item->text, false))) {
        conf_warning(conf, &item->origin, "%s: the value %s%s", name, wrong, advice);
        return true;
    }
    conf_error(conf, &item->origin, "%s: the value %s%s", name, wrong, advice);
    return false;
}

static bool has_port(const char *text)
{
    for (text = strchr(text, ':'); text != NULL; text = strchr(text + 1, ':')) {
        if (isdigit((unsigned char)text[1]))
            return true;
    }
    return false;
}

/* "peers = a=h:1 ; b=h:2" would found a cluster of one. */
static bool is_item_in_comment(struct conf *conf, const struct conf_key *key,
                               const struct conf_entry *entry)
{
    const char *word = entry->comment + strspn(entry->comment, "; \t");
    size_t len = strcspn(word, " \t,;#");
    const char *rest = word + len + strspn(word + len, " \t");
    struct address address;

    word = conf__strndup(conf, word, len);
    if (len == 0)
        return false;
    if (key->type == CONF_TYPE_PEER_LIST)
        return (strchr(word, '=') != NULL && has_port(word)) || (rest[0] == '=' && has_port(rest));
    if (rest[0] != '\0' && strchr(",;#", rest[0]) == NULL)
        return false;
    if (key->type == CONF_TYPE_ADDRESS_LIST)
        return address_parse(word, &address) == NULL;
    if (key->type == CONF_TYPE_LOG_LEVELS)
        return strchr(word, '=') != NULL;
    if (strcspn(word, ".:") + 1 < len)
        return true;
    /* One word may be a short host name as well as a remark. */
    conf_warning(conf, &entry->origin,
                 "%s.%s: the word after the semicolon is a comment; separate values with commas, "
                 "or begin the comment with #",
                 key->section, key->name);
    return false;
}

bool conf__check_typos(struct conf *conf, const struct conf_scope *scope,
                       const struct conf_entry *entry)
{
    const struct conf_key *key =
        scope->name == NULL ? conf_schema_find(scope->kind, entry->key) : NULL;
    char name[160];
    bool is_good = true;

    snprintf(name, sizeof(name), "%s.%s%s%s", scope->kind, key == NULL ? scope->name : "",
             key == NULL ? "." : "", entry->key);
    for (size_t i = 0; i < entry->count; i++) {
        struct conf_item *item = &entry->items[i];

        item->is_refused =
            !check_item(conf, name, key, item, conf__is_path(entry->key, item->text));
        is_good = is_good && !item->is_refused;
    }
    if (!is_good)
        return false;
    if (key == NULL || !conf_type_is_list(key->type) || entry->comment == NULL ||
        entry->comment[0] != ';' || !is_item_in_comment(conf, key, entry))
        return true;
    conf_error(conf, &entry->origin,
               "%s: a semicolon begins a comment, which hides the values after it; separate values "
               "with commas, or begin the comment with #",
               name);
    return false;
}
