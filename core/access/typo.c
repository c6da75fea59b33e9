#include "access/typo.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "base/typed.h"

static const char *const RIGHTS[] = {"read", "write", "list", "admin", NULL};

static bool contains(struct dkv_slice text, const char *part)
{
    return memmem(text.data, text.len, part, strlen(part)) != NULL;
}

static bool contains_any(struct dkv_slice text, const char *const *parts)
{
    while (*parts != NULL && !contains(text, *parts))
        parts++;
    return *parts != NULL;
}

static bool begins_with(struct dkv_slice text, const char *part)
{
    return text.len >= strlen(part) && strncasecmp(text.data, part, strlen(part)) == 0;
}

static bool is_word(struct dkv_slice text, const char *word)
{
    return text.len == strlen(word) && begins_with(text, word);
}

static char last_of(struct dkv_slice text)
{
    return ((const char *)text.data)[text.len - 1];
}

static bool ends_with_any(struct dkv_slice text, const char *const *parts)
{
    for (; *parts != NULL; parts++) {
        size_t len = strlen(*parts);

        if (text.len >= len && memcmp((const char *)text.data + text.len - len, *parts, len) == 0)
            return true;
    }
    return false;
}

/* "write app/", "and write app/" */
static bool begins_with_right(struct dkv_slice prefix)
{
    static const char *const JOINERS[] = {"and ", "or ", "& ", "+ ", "/ ", ", ", NULL};
    const char *text = prefix.data;
    size_t skipped = 0;

    for (size_t i = 0; JOINERS[i] != NULL; i++) {
        if (begins_with(prefix, JOINERS[i]))
            skipped = strlen(JOINERS[i]);
    }
    /* "admin area/" is an ordinary name. */
    if (begins_with(prefix, "admin "))
        return false;
    prefix = (struct dkv_slice){text + skipped, prefix.len - skipped};
    for (size_t i = 0; RIGHTS[i] != NULL; i++) {
        size_t len = strlen(RIGHTS[i]);

        if (prefix.len > len && begins_with(prefix, RIGHTS[i]) &&
            strchr(" ,", text[skipped + len]) != NULL)
            return true;
    }
    return begins_with(prefix, "delete ") || is_word(prefix, "read") || is_word(prefix, "write");
}

/* "a/ b/", "a/,b/", "a: b:"; but "Smith, John/" and "cn=a," are names. */
static bool has_second_prefix(struct dkv_slice prefix)
{
    static const char *const SIGNS[] = {
        "/ ", "/,", "/;", "/|", " ,", ":,", ":;", "/\xef\xbc\x8c", " allow ", " deny ", NULL};

    return contains_any(prefix, SIGNS) || (last_of(prefix) == ':' && contains(prefix, ": ")) ||
           ((last_of(prefix) == ',' || last_of(prefix) == ';') && !contains(prefix, "="));
}

static bool is_pattern(struct dkv_slice prefix)
{
    /* The wildcards of SQL, MQTT, NATS and the shell, as a whole segment. */
    static const char *const ENDS[] = {"/%", "/#", "/+", "/>", "/?", NULL};
    static const char *const PARTS[] = {"*",   "/...", "/.+", "\xe2\x80\xa6",
                                        "/%/", "/+/",  "/?/", NULL};

    return contains_any(prefix, PARTS) || ends_with_any(prefix, ENDS) || begins_with(prefix, "^") ||
           (contains(prefix, "{") && contains(prefix, ",") && contains(prefix, "}"));
}

static bool has_variable(struct dkv_slice prefix)
{
    return contains(prefix, "${") || contains(prefix, "$(") ||
           (contains(prefix, "{{") && contains(prefix, "}}"));
}

static bool is_request_path(struct dkv_slice prefix)
{
    return begins_with(prefix, "/kv/") ||
           (begins_with(prefix, "http") && contains(prefix, "://") && contains(prefix, "/kv/"));
}

static bool has_percent_escape(struct dkv_slice prefix)
{
    const unsigned char *text = prefix.data;

    for (size_t i = 0; i + 2 < prefix.len; i++) {
        if (text[i] == '%' && isxdigit(text[i + 1]) && isxdigit(text[i + 2]))
            return true;
    }
    return false;
}

static const char *find_certain(struct dkv_slice prefix)
{
    if (typed_trim(prefix).len != prefix.len)
        return "has a stray space or an invisible character at an end of its prefix";
    if (typed_begins_with_quote(prefix) || typed_ends_with_quote(prefix))
        return "has quotes around its prefix";
    if ((begins_with(prefix, "<") && last_of(prefix) == '>') ||
        (begins_with(prefix, "[") && contains(prefix, "/]")))
        return "has brackets around its prefix";
    if (begins_with_right(prefix))
        return "has a second permission; each rule has one";
    if (has_variable(prefix))
        return "has a variable, which is not expanded";
    if (contains(prefix, "\\/"))
        return "has a backslash before a slash, which needs no escape";
    if (begins_with(prefix, "prefix="))
        return "has prefix= before its prefix; leave that out";
    if (contains(prefix, " # ") || contains(prefix, "/ #") || contains(prefix, " //"))
        return "has a comment after its prefix";
    if (is_pattern(prefix))
        return "has a wildcard or a pattern; a rule matches by prefix only";
    if (has_second_prefix(prefix))
        return "has a separator or a second prefix; each rule has one prefix";
    if (is_request_path(prefix))
        return "has the path of a URL; the key of /kv/app/a is app/a";
    return NULL;
}

/* Keys are compared as bytes, not as paths. */
static const char *find_path_habit(struct dkv_slice prefix)
{
    static const char *const DOTS[] = {"/.", "/..", NULL};

    if (begins_with(prefix, "kv/") || contains(prefix, "/kv/") || begins_with(prefix, "/key/") ||
        (begins_with(prefix, "key/") && !is_word(prefix, "key/")))
        return "may have the path of a URL; the key of /kv/app/a is app/a";
    if (begins_with(prefix, "./") || begins_with(prefix, "../") || begins_with(prefix, "~/") ||
        contains(prefix, "/./") || contains(prefix, "/../") || ends_with_any(prefix, DOTS))
        return "has a segment such as . or .. in its prefix, which is not resolved";
    if (contains(prefix, "//") && !contains(prefix, "://"))
        return "has a double slash in its prefix, which does not match a single one";
    if (contains(prefix, "\\") || contains(prefix, "\xef\xbc\x8f"))
        return "has a backslash or a full-width slash in its prefix, which does not match a slash";
    return NULL;
}

static const char *find_foreign_syntax(struct dkv_slice prefix)
{
    static const char *const ENDS[] = {"%", "#", ">", "?", ".+", "/_", NULL};
    static const char *const PARTS[] = {"|", "?", "/[", "/<", "/(", "/{", NULL};

    if (contains(prefix, "$") || begins_with(prefix, "%") || contains(prefix, "/%"))
        return "may have a variable or a pattern; its prefix is taken byte for byte";
    if (ends_with_any(prefix, ENDS) || contains_any(prefix, PARTS) || begins_with(prefix, "(") ||
        begins_with(prefix, "[") || begins_with(prefix, "<"))
        return "may have a wildcard or a placeholder; its prefix is taken byte for byte";
    if (begins_with(prefix, "prefix:") || begins_with(prefix, "key=") ||
        begins_with(prefix, "path=") || begins_with(prefix, "="))
        return "may have a label before its prefix, which is taken as a part of it";
    return NULL;
}

static const char *find_possible(struct dkv_slice prefix)
{
    const char *why = find_path_habit(prefix);

    if (why != NULL)
        return why;
    if (typed_find_invisible(prefix) != 0)
        return "has an invisible character in its prefix";
    if (contains(prefix, " "))
        return "has a space in its prefix, which is one prefix and not two";
    if (contains(prefix, ",") || contains(prefix, ";") || contains(prefix, "\xef\xbc\x8c"))
        return "has a separator in its prefix, which is one prefix and not two";
    if (has_percent_escape(prefix))
        return "has a percent escape in its prefix, which is not decoded";
    if (is_word(prefix, "all") || is_word(prefix, "/"))
        return "is not about all keys; * stands for those";
    return find_foreign_syntax(prefix);
}

struct access_typo access_typo_in_prefix(struct dkv_slice prefix)
{
    const char *why;

    if (prefix.len == 0)
        return (struct access_typo){0};
    why = find_certain(prefix);
    return (struct access_typo){why != NULL ? why : find_possible(prefix), why != NULL};
}

const char *access_typo_in_words(struct dkv_slice rule)
{
    const char *text = rule.data;

    if (rule.len == 0)
        return NULL;
    if (typed_begins_with_quote(rule))
        return "begins with a quote; leave the quotes out";
    if (typed_trim(rule).data != rule.data)
        return "begins with a space or an invisible character";
    if (contains(rule, "\t") || typed_find_invisible(rule) != 0 || begins_with(rule, "allow  ") ||
        begins_with(rule, "deny  "))
        return "needs exactly one plain space between its words";
    if (isupper((unsigned char)text[0]) &&
        (begins_with(rule, "allow") || begins_with(rule, "deny")))
        return "has capital letters; write allow, deny and the permission in lower case";
    return NULL;
}

/* --- the deny that was meant --- */

/* Takes the next segment and the slash behind it.  It is empty only at the end. */
static struct dkv_slice take_segment(struct dkv_slice *rest)
{
    const char *at = rest->data, *end = at + rest->len, *start;
    struct dkv_slice segment;

    while (at < end && *at == '/')
        at++;
    for (start = at; at < end && *at != '/';)
        at++;
    segment = (struct dkv_slice){start, (size_t)(at - start)};
    at += at < end;
    *rest = (struct dkv_slice){at, (size_t)(end - at)};
    return segment;
}

static bool is_same_segment(struct dkv_slice a, struct dkv_slice b)
{
    return a.len == b.len && strncasecmp(a.data, b.data, a.len) == 0;
}

enum likeness { UNLIKE = 1, SAME_START, SAME_FOLDER };

/* Finds the part of the denied prefix that belongs below the allowed one. */
static enum likeness align(struct dkv_slice allowed, struct dkv_slice denied,
                           struct dkv_slice *tail_out)
{
    struct dkv_slice rest = allowed, first = take_segment(&rest), last = first;
    size_t depth = 1;

    for (struct dkv_slice next; (next = take_segment(&rest)).len > 0; depth++)
        last = next;
    for (*tail_out = denied; tail_out->len > 0;) {
        if (is_same_segment(take_segment(tail_out), last) && tail_out->len > 0)
            return SAME_FOLDER;
    }
    while (begins_with(denied, "/") || begins_with(denied, "./"))
        denied = (struct dkv_slice){(const char *)denied.data + 1, denied.len - 1};
    *tail_out = rest = denied;
    if (!is_same_segment(take_segment(&rest), first))
        return UNLIKE;
    for (; depth > 0 && rest.len > 0; depth--) {
        *tail_out = rest;
        (void)take_segment(&rest);
    }
    return SAME_START;
}

void access_typo_suggest(const struct access_rule *rules, size_t count, size_t i, struct buf *to)
{
    struct dkv_slice head = {0}, tail = {0}, candidate;
    unsigned best = 0;

    for (size_t k = 0; k < count; k++) {
        unsigned likeness = access_rules_are_related(rules, count, i, k)
                                ? align(rules[k].prefix, rules[i].prefix, &candidate)
                                : 0;

        if (likeness > best) {
            best = likeness;
            head = rules[k].prefix;
            tail = candidate;
        }
    }
    if (head.len == 0)
        return;
    buf_add(to, head.data, head.len);
    if (isalnum((unsigned char)last_of(head)))
        buf_add_u8(to, '/');
    buf_add(to, tail.data, tail.len);
}
