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
    prefix = (struct dkv_slice){text + skipped, prefix.len - skipped};
    for (size_t i = 0; RIGHTS[i] != NULL; i++) {
        size_t len = strlen(RIGHTS[i]);

        if (prefix.len > len && begins_with(prefix, RIGHTS[i]) &&
            strchr(" ,", text[skipped + len]) != NULL)
            return true;
    }
    return begins_with(prefix, "delete ") || is_word(prefix, "read") || is_word(prefix, "write");
}

/* "a/ b/", "a/,b/", "a, b", "a: b:" */
static bool has_second_prefix(struct dkv_slice prefix)
{
    static const char *const SIGNS[] = {"/ ", "/,",           "/;",      "/|",     ", ",
                                        "; ", " ,",           " ;",      " |",     ":,",
                                        ":;", "\xef\xbc\x8c", " allow ", " deny ", NULL};

    return contains_any(prefix, SIGNS) || (last_of(prefix) == ':' && contains(prefix, ": ")) ||
           last_of(prefix) == ',' || last_of(prefix) == ';';
}

static bool is_pattern(struct dkv_slice prefix)
{
    return contains(prefix, "*") || begins_with(prefix, "^") || contains(prefix, "/...") ||
           contains(prefix, "/.+") || contains(prefix, "\xe2\x80\xa6") ||
           (contains(prefix, "{") && contains(prefix, ",") && contains(prefix, "}"));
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
    if (begins_with_right(prefix))
        return "has a second right; each rule has one";
    if (contains(prefix, " #") || contains(prefix, " //"))
        return "has a comment after its prefix";
    if (is_pattern(prefix))
        return "has a wildcard or a pattern; a rule matches by prefix only";
    if (has_second_prefix(prefix))
        return "has a separator or a second prefix; each rule has one prefix";
    if (is_request_path(prefix))
        return "has the path of a URL; the key of /kv/app/a is app/a";
    if ((begins_with(prefix, "<") && last_of(prefix) == '>') ||
        (begins_with(prefix, "[") && contains(prefix, "/]")))
        return "has brackets around its prefix";
    return NULL;
}

static const char *find_possible(struct dkv_slice prefix)
{
    if (typed_find_invisible(prefix) != 0)
        return "has an invisible character in its prefix";
    if (contains(prefix, " "))
        return "has a space in its prefix, which is one prefix and not two";
    if (contains(prefix, ",") || contains(prefix, ";"))
        return "has a separator in its prefix, which is one prefix and not two";
    if (has_percent_escape(prefix))
        return "has a percent escape in its prefix, which is not decoded";
    if (last_of(prefix) == '\\')
        return "has a backslash at the end of its prefix, which does not match a slash";
    if (is_word(prefix, "all") || is_word(prefix, "/"))
        return "is not about all keys; * stands for those";
    return NULL;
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
        return "has capital letters; write allow, deny and the right in lower case";
    return NULL;
}
