#include "access/rule.h"

#include <stdio.h>
#include <string.h>

#include "base/slice.h"

static const struct {
    const char *text;
    enum access_right right;
} rights[] = {{"read", ACCESS_READ},
              {"write", ACCESS_WRITE},
              {"list", ACCESS_LIST},
              {"admin", ACCESS_ADMIN},
              {"backup", ACCESS_BACKUP}};

const struct access_rule access_root_rules[] = {{.allows = true, .right = ACCESS_READ},
                                                {.allows = true, .right = ACCESS_WRITE},
                                                {.allows = true, .right = ACCESS_LIST},
                                                {.allows = true, .right = ACCESS_ADMIN}};

enum { RIGHTS = sizeof(rights) / sizeof(rights[0]), PREFIX_MAX = 4096 };

const char *access_right_text(enum access_right right)
{
    size_t i = 0;

    while (i < RIGHTS - 1 && rights[i].right != right)
        i++;
    return rights[i].text;
}

/* Up to the next blank, which is taken too; false if there is none. */
static bool take_word(struct dkv_slice *rest, struct dkv_slice *word_out)
{
    const char *blank = rest->len == 0 ? NULL : memchr(rest->data, ' ', rest->len);

    *word_out = *rest;
    if (blank == NULL)
        return false;
    word_out->len = (size_t)(blank - (const char *)rest->data);
    rest->data = blank + 1;
    rest->len -= word_out->len + 1;
    return true;
}

/* A star would be taken for a pattern by who writes it, and for a part of the key by who reads it.  So it has one
 * meaning, and nothing else may end in one. */
static const char *take_prefix(struct dkv_slice text, struct dkv_slice *prefix_out)
{
    const char *at = text.data;

    if (text.len == 0)
        return "has no prefix; write what the keys begin with, or * for all keys";
    if (text.len > PREFIX_MAX)
        return "has a prefix longer than any key";
    if (slice_find_control(text) != NULL)
        return "has a control character in its prefix, which no key has";
    *prefix_out = text;
    if (text.len == 1 && at[0] == '*')
        prefix_out->len = 0;
    else if (at[text.len - 1] == '*')
        return "ends in a star; leave it out: a rule is for all keys that begin like its prefix";
    return NULL;
}

const char *access_rule_parse(struct dkv_slice text, struct access_rule *rule_out)
{
    struct dkv_slice rest = text, verb, right;
    bool is_whole = take_word(&rest, &verb) && take_word(&rest, &right);
    size_t i = 0;

    if (!slice_is(verb, "allow") && !slice_is(verb, "deny"))
        return "does not begin with allow or deny; write for example \"allow read app/\"";
    if (!is_whole)
        return "is not whole; write for example \"allow read app/\"";
    while (i < RIGHTS && !slice_is(right, rights[i].text))
        i++;
    if (i == RIGHTS)
        return "has an unknown permission; there are read, write, list, admin and backup, one in "
               "each rule";
    if (rights[i].right == ACCESS_BACKUP && !slice_is(text, "allow backup *"))
        return "is about backups, which have all keys; the only such rule is \"allow backup *\"";
    rule_out->allows = slice_is(verb, "allow");
    rule_out->right = rights[i].right;
    return take_prefix(rest, &rule_out->prefix);
}

static bool begins_with(struct dkv_slice text, struct dkv_slice prefix)
{
    return prefix.len == 0 ||
           (text.len >= prefix.len && memcmp(text.data, prefix.data, prefix.len) == 0);
}

struct access_rule_text access_rule_show(const struct access_rule *rule)
{
    enum { SHOWN_MAX = 90 };
    struct dkv_slice prefix = rule->prefix.len > 0 ? rule->prefix : (struct dkv_slice){"*", 1};
    struct access_rule_text shown;

    (void)snprintf(shown.text, sizeof(shown.text), "%s %s %.*s%s", rule->allows ? "allow" : "deny",
                   access_right_text(rule->right),
                   prefix.len < SHOWN_MAX ? (int)prefix.len : SHOWN_MAX, (const char *)prefix.data,
                   prefix.len > SHOWN_MAX ? "..." : "");
    return shown;
}

bool access_prefix_covers(struct dkv_slice outer, struct dkv_slice inner)
{
    return begins_with(inner, outer);
}

bool access_prefixes_overlap(struct dkv_slice a, struct dkv_slice b)
{
    return begins_with(a, b) || begins_with(b, a);
}

bool access_rules_are_related(const struct access_rule *rules, size_t count, size_t i, size_t k)
{
    if (!rules[k].allows || rules[k].right == ACCESS_BACKUP)
        return false;
    if (rules[k].right == rules[i].right || rules[k].right == ACCESS_ADMIN)
        return true;
    for (size_t other = 0; other < count; other++) {
        if (rules[other].allows && rules[other].right == rules[i].right)
            return false;
    }
    return true;
}

bool access_rules_deny_in_vain(const struct access_rule *rules, size_t count, size_t i)
{
    if (rules[i].allows)
        return false;
    for (size_t k = 0; k < count; k++) {
        if (access_prefixes_overlap(rules[k].prefix, rules[i].prefix) &&
            access_rules_are_related(rules, count, i, k))
            return false;
    }
    return true;
}

bool access_rules_allow(const struct access_rule *rules, size_t count, enum access_right right,
                        struct dkv_slice key)
{
    bool is_allowed = false;

    for (size_t i = 0; i < count; i++) {
        if (rules[i].right != right || !begins_with(key, rules[i].prefix))
            continue;
        if (!rules[i].allows)
            return false;
        is_allowed = true;
    }
    return is_allowed;
}

bool access_rules_allow_all(const struct access_rule *rules, size_t count, enum access_right right,
                            struct dkv_slice prefix)
{
    for (size_t i = 0; i < count; i++) {
        if (rules[i].right == right && !rules[i].allows && begins_with(rules[i].prefix, prefix))
            return false;
    }
    return access_rules_allow(rules, count, right, prefix);
}
