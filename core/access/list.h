/* The tokens, the users or the roles of a document, with two sorted views.  Any thread. */
#ifndef ACCESS_LIST_H
#define ACCESS_LIST_H

#include "access/item.h"

#define ACCESS_NOWHERE UINT32_MAX

struct access_place {
    const struct access_item *item;
    uint32_t position;
};

/* A zeroed one is empty. */
struct access_list {
    /* In the order of the document, with a reference each. */
    ARRAY(struct access_item *) items;
    /* Equal ones are in the order of the document.  A draft has neither, and roles have no hash. */
    struct access_place *by_name, *by_hash;
};

/* Makes the views from those of `base`, and so sorts only the new items.  moves[i] is where the list
 * has the base's item i, or ACCESS_NOWHERE.  The common items have the same order in both. */
void access_list_sort(struct access_list *list, const struct access_list *base,
                      const uint32_t *moves);
/* These need the views, and give the first match or NULL. */
const struct access_place *access_list_find(const struct access_list *list, const char *name);
const struct access_item *access_list_find_hash(const struct access_list *list,
                                                const struct access_hash *hash);
void access_list_fini(struct access_list *list);

#endif
