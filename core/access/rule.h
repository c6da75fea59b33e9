/* What somebody may do: "allow read app/", one right on all keys that begin so.
 *
 * Whatever no rule allows is refused, and what one rule denies no other can allow.  Pure functions. */
#ifndef ACCESS_RULE_H
#define ACCESS_RULE_H

#include <stdbool.h>
#include <stddef.h>

#include "dkv/types.h"

#define ACCESS_RULES_MAX 64u /* of one token */

enum access_right {
    ACCESS_READ = 1,   /* the values of keys */
    ACCESS_WRITE = 2,  /* them, and to delete keys */
    ACCESS_LIST = 4,   /* which keys there are */
    ACCESS_ADMIN = 8,  /* the tokens whose rules are about these keys */
    ACCESS_BACKUP = 16 /* to save backups, which admin on all keys allows too */
};
#define ACCESS_ALL ((unsigned)(ACCESS_READ | ACCESS_WRITE | ACCESS_LIST | ACCESS_ADMIN))

struct access_rule {
    bool allows;
    enum access_right right;
    struct dkv_slice prefix; /* empty: all keys */
};

enum { ACCESS_ROOT_RULES = 4 };
extern const struct access_rule access_root_rules[ACCESS_ROOT_RULES]; /* ACCESS_ALL on all keys */

const char *access_right_text(enum access_right right);

/* Borrows the prefix from text.  NULL, or what is wrong and what to write, to stand behind the quoted text. */
const char *access_rule_parse(struct dkv_slice text, struct access_rule *rule_out);

/* For messages.  A long prefix is cut, and ends with three dots. */
struct access_rule_text {
    char text[112];
};
struct access_rule_text access_rule_show(const struct access_rule *rule);

/* Whether all keys that begin with `inner` begin with `outer`. */
bool access_prefix_covers(struct dkv_slice outer, struct dkv_slice inner);
bool access_prefixes_overlap(struct dkv_slice a, struct dkv_slice b);

/* Whether rule k is an allow that the deny rule i can be meant to narrow: one of the same right, or
 * of admin, whose tokens must repeat the deny.  If the right has no allow, any other counts. */
bool access_rules_are_related(const struct access_rule *rules, size_t count, size_t i, size_t k);
/* Whether rule i is a deny that overlaps no such allow, and so protects nothing. */
bool access_rules_deny_in_vain(const struct access_rule *rules, size_t count, size_t i);

/* On this one key. */
bool access_rules_allow(const struct access_rule *rules, size_t count, enum access_right right,
                        struct dkv_slice key);
/* On every key that begins so: one rule has to allow all of them, and none may deny a part. */
bool access_rules_allow_all(const struct access_rule *rules, size_t count, enum access_right right,
                            struct dkv_slice prefix);

#endif
