/* Recognizes rules that probably do not mean what their author thought.
 *
 * The grammar of access/rule.h takes every byte after the right as part of the prefix, so a
 * mistyped deny rule is valid and protects nothing.  That grammar is also the stored form and
 * cannot change; these checks are for new rules and for reports.  Pure functions. */
#ifndef ACCESS_TYPO_H
#define ACCESS_TYPO_H

#include <stdbool.h>

#include "access/rule.h"
#include "base/buf.h"

struct access_typo {
    const char *why; /* NULL if nothing is odd; worded to follow the quoted rule */
    bool is_certain; /* false: real keys look like this too, so it deserves only a warning */
};

/* The prefix must come from access_rule_parse. */
struct access_typo access_typo_in_prefix(struct dkv_slice prefix);
/* For a rule that access_rule_parse has refused: a more exact cause, or NULL. */
const char *access_typo_in_words(struct dkv_slice rule);
/* Appends the prefix that the deny rule i, which is in vain, was probably meant to have.  It appends
 * nothing if there is no allow to narrow. */
void access_typo_suggest(const struct access_rule *rules, size_t count, size_t i, struct buf *to);

#endif
