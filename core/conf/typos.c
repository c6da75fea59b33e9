/* Values that the grammar accepts, but that hardly mean what was typed.  Double quotes in a file
 * say that a value is meant as it stands. */
#include <ctype.h>
#include <string.h>
#include <unistd.h>

#include "base/typed.h"
#include "conf/internal.h"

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
    struct dkv_slice all = slice_of(text);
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
    if (!item->is_literal && typed_begins_with_quote(slice_of(text)))
        return "has single or typographic quotes; leave them out";
    return NULL;
}

/* A node that runs with such a value must go on starting, unless that would do harm. */
static bool is_tolerated(const struct conf_key *key, const char *text, bool is_path)
{
    /* A plugin's option may be a password, which can look like anything. */
    if (!is_path)
        return key == NULL;
    /* Correcting a path that is in use would leave the node without its data. */
    return access(text, F_OK) == 0 || (key != NULL && strcmp(key->section, "log") == 0);
}

static bool check_item(struct conf *conf, const char *name, const struct conf_key *key,
                       const struct conf_item *item, bool is_path)
{
    const char *wrong = key != NULL && conf_type_is_list(key->type) ? find_list_typo(item) : NULL;
    const char *advice = "";

    /* Allowed hosts and origins have checks of their own. */
    if (key != NULL && key->type == CONF_TYPE_TEXT_LIST)
        return true;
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
    if (is_tolerated(key, item->text, is_path)) {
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

/* HOST:PORT, or a URL without a path; not a time of day or a link. */
static bool is_node_address(const char *word)
{
    const char *port = strrchr(word, ':');

    if (!has_port(word) || word[strspn(word, "0123456789:")] == '\0')
        return false;
    port += 1 + strspn(port + 1, "0123456789");
    return strcmp(port, "") == 0 || strcmp(port, "/") == 0;
}

/* Whether the text consists of nothing but nodes, with or without names. */
static bool is_only_nodes(struct conf *conf, const char *text)
{
    static const char BETWEEN[] = " \t,;=";
    bool has_node = false;

    for (text += strspn(text, BETWEEN); *text != '\0'; text += strspn(text, BETWEEN)) {
        size_t len = strcspn(text, BETWEEN);
        const char *word = conf__strndup(conf, text, len);

        text += len;
        if (text[strspn(text, " \t")] == '=')
            continue;
        if (!is_node_address(word))
            return false;
        has_node = true;
    }
    return has_node;
}

static bool may_be_items(const struct conf_key *key, const char *text)
{
    size_t len = strcspn(text, " \t,;");
    const char *rest = text + len + strspn(text + len, " \t");
    bool is_one_word = len > 0 && (rest[0] == '\0' || rest[0] == ',' || rest[0] == ';');

    if (key->type == CONF_TYPE_TEXT_LIST)
        return is_one_word;
    if (key->type == CONF_TYPE_LOG_LEVELS)
        return is_one_word && memchr(text, '=', len) != NULL;
    return has_port(text) || (is_one_word && strcspn(text, "=.0123456789") < len);
}

/* A semicolon that was meant to separate values begins a comment. */
static bool check_comment(struct conf *conf, const char *name, const struct conf_key *key,
                          const struct conf_entry *entry)
{
    const char *start = entry->comment + strspn(entry->comment, ";, \t");
    const char *text = conf__strndup(conf, start, strcspn(start, "#"));
    const char *advice = "separate values with commas, or begin the comment with #";

    /* "peers = a=h:1 ; b=h:2" would found a cluster of one.  A line that has commas shows that
     * its author knows the separator. */
    if (strcmp(key->name, "peers") == 0 && entry->count == 1 && is_only_nodes(conf, text)) {
        conf_error(conf, &entry->origin,
                   "%s: a semicolon begins a comment, which hides the nodes after it; %s", name,
                   advice);
        return false;
    }
    if (may_be_items(key, text))
        conf_warning(conf, &entry->origin, "%s: what follows the semicolon is a comment; %s", name,
                     advice);
    return true;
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
    if (!is_good || key == NULL || !conf_type_is_list(key->type) || entry->comment == NULL ||
        entry->comment[0] != ';')
        return is_good;
    return check_comment(conf, name, key, entry);
}
