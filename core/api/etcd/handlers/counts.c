#include "api/etcd/handlers/counts.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"

enum { LISTS = 64 };

struct rest_counts {
    struct rest_count lists[LISTS];
    size_t oldest;
};

/* LISTS if there is none. */
static size_t index_of(const struct rest_counts *counts, uint64_t revision,
                       struct dkv_slice range_end)
{
    dkv_assert(revision > 0 && range_end.len > 0);
    for (size_t i = 0; counts != NULL && i < LISTS; i++) {
        const struct rest_count *list = &counts->lists[i];

        if (list->revision == revision && list->range_end.len == range_end.len &&
            memcmp(list->range_end.data, range_end.data, range_end.len) == 0)
            return i;
    }
    return LISTS;
}

const struct rest_count *rest_counts_find(const struct rest_counts *counts, uint64_t revision,
                                          struct dkv_slice range_end)
{
    size_t i = index_of(counts, revision, range_end);

    return i < LISTS ? &counts->lists[i] : NULL;
}

void rest_counts_keep(struct rest_counts **counts, uint64_t revision, struct dkv_slice range_end,
                      struct dkv_slice after, uint64_t count)
{
    size_t i = index_of(*counts, revision, range_end);
    struct rest_count *list;

    if (*counts == NULL)
        *counts = xcalloc(1, sizeof(**counts));
    list = &(*counts)->lists[i < LISTS ? i : (*counts)->oldest++ % LISTS];
    list->revision = revision;
    list->count = count;
    buf_reset(&list->range_end);
    buf_add(&list->range_end, range_end.data, range_end.len);
    buf_reset(&list->after);
    buf_add(&list->after, after.data, after.len);
}

void rest_counts_free(struct rest_counts **counts)
{
    for (size_t i = 0; *counts != NULL && i < LISTS; i++) {
        buf_fini(&(*counts)->lists[i].range_end);
        buf_fini(&(*counts)->lists[i].after);
    }
    free(*counts);
    *counts = NULL;
}
