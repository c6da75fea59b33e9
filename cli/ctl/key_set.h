/* Names of keys and of folders.  A name that ends with a slash stands for all keys below it.  Pure.
 * A zeroed set is empty. */
#ifndef CLI_CTL_KEY_SET_H
#define CLI_CTL_KEY_SET_H

#include <stdbool.h>

#include "base/array.h"
#include "base/buf.h"

struct key_name {
    struct buf text;
    bool has_matched;
};

struct key_set {
    ARRAY(struct key_name) names;
};

/* Copies the prefix and the name as one text.  Sort the set before the next search. */
void key_set_add(struct key_set *set, struct dkv_slice prefix, struct dkv_slice name);
/* Adds the names of a list that ends with NULL, and sorts the set. */
void key_set_add_all(struct key_set *set, struct dkv_slice prefix, const char *const *names);
/* It also drops repeated names. */
void key_set_sort(struct key_set *set);
bool key_set_has(const struct key_set *set, struct dkv_slice key);
/* The same for a key that exists, and so it sets `has_matched` in each name that stands for it. */
bool key_set_match(struct key_set *set, struct dkv_slice key);
/* Whether this name of the set has matched a key. */
bool key_set_has_matched(const struct key_set *set, struct dkv_slice name);
/* Whether any name begins with the prefix. */
bool key_set_has_below(const struct key_set *set, struct dkv_slice prefix);
void key_set_fini(struct key_set *set);

bool key_begins_with(struct dkv_slice key, struct dkv_slice prefix);

#endif
