#include "access/list.h"

#include <stdlib.h>
#include <string.h>

typedef int compare_fn(const void *a, const void *b);

static const struct access_hash *hash_of(const struct access_item *item)
{
    return item->kind == ACCESS_USERS ? &item->user.token.hash : &item->token.hash;
}

static bool has_secret(const struct access_item *item)
{
    return item->kind == ACCESS_USERS ? item->user.salt != NULL : item->token.certificate == NULL;
}

/* --- the orders; the first two compare a wanted value with a place --- */

static int compare_name(const void *name, const void *place)
{
    return strcmp(name, ((const struct access_place *)place)->item->name);
}

static int compare_hash(const void *hash, const void *place)
{
    return memcmp(hash, hash_of(((const struct access_place *)place)->item),
                  sizeof(struct access_hash));
}

static int or_by_position(int order, const struct access_place *a, const struct access_place *b)
{
    return order != 0 ? order : (a->position > b->position) - (a->position < b->position);
}

static int by_name(const void *a, const void *b)
{
    return or_by_position(compare_name(((const struct access_place *)a)->item->name, b), a, b);
}

static int by_hash(const void *a, const void *b)
{
    return or_by_position(compare_hash(hash_of(((const struct access_place *)a)->item), b), a, b);
}

/* --- sorting --- */

struct difference {
    const uint32_t *moves;
    size_t base_count, count;
    ARRAY(struct access_place) added;
};

static struct access_place *merge(const struct difference *d, const struct access_place *base,
                                  compare_fn *compare)
{
    struct access_place *view = xreallocarray(NULL, d->count, sizeof(*view));
    size_t kept = 0, added = d->added.count;

    for (size_t i = 0; i < d->base_count; i++) {
        if (d->moves[base[i].position] != ACCESS_NOWHERE)
            view[kept++] = (struct access_place){base[i].item, d->moves[base[i].position]};
    }
    dkv_assert(kept + added == d->count);
    if (added > 0)
        qsort(d->added.at, added, sizeof(*view), compare);
    for (size_t to = d->count; added > 0;) {
        bool is_kept_last = kept > 0 && compare(&view[kept - 1], &d->added.at[added - 1]) > 0;

        view[--to] = is_kept_last ? view[--kept] : d->added.at[--added];
    }
    return view;
}

void access_list_sort(struct access_list *list, const struct access_list *base,
                      const uint32_t *moves)
{
    struct difference d = {
        .moves = moves, .base_count = base->items.count, .count = list->items.count};

    if (d.count == 0)
        return;
    for (uint32_t position = 0, old = 0; position < d.count; position++) {
        while (old < d.base_count && (moves[old] == ACCESS_NOWHERE || moves[old] < position))
            old++;
        if (old == d.base_count || moves[old] != position)
            ARRAY_PUSH(&d.added, (struct access_place){list->items.at[position], position});
    }
    list->by_name = merge(&d, base->by_name, by_name);
    if (list->items.at[0]->kind != ACCESS_ROLES)
        list->by_hash = merge(&d, base->by_hash, by_hash);
    free(d.added.at);
}

/* --- searching --- */

static const struct access_place *search(const struct access_place *view, size_t count,
                                         const void *wanted, compare_fn *compare)
{
    const struct access_place *found =
        count == 0 ? NULL : bsearch(wanted, view, count, sizeof(*view), compare);

    while (found != NULL && found > view && compare(wanted, found - 1) == 0)
        found--;
    return found;
}

const struct access_place *access_list_find(const struct access_list *list, const char *name)
{
    return search(list->by_name, list->items.count, name, compare_name);
}

/* The search looks at the hash, from which nobody gets nearer to a secret. */
const struct access_item *access_list_find_hash(const struct access_list *list,
                                                const struct access_hash *hash)
{
    const struct access_place *found = search(list->by_hash, list->items.count, hash, compare_hash);

    return found != NULL && has_secret(found->item) && access_hash_equal(hash_of(found->item), hash)
               ? found->item
               : NULL;
}

void access_list_fini(struct access_list *list)
{
    for (size_t i = 0; i < list->items.count; i++)
        access_item_unref(list->items.at[i]);
    free((void *)list->items.at);
    free(list->by_name);
    free(list->by_hash);
    *list = (struct access_list){0};
}
