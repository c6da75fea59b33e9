#include "run.h"

#include <stdlib.h>

#include "order_node.h"

enum { RUN_FIRST = 256, AHEAD = 16 };

bool run_add(struct run *run, struct entry *entry)
{
    if (run->count == run->cap) {
        size_t cap = run->cap == 0 ? RUN_FIRST : run->cap * 2;
        struct run_item *grown = reallocarray(run->items, cap, sizeof(*grown));

        if (grown == NULL)
            return false;
        run->items = grown;
        run->cap = cap;
    }
    run->items[run->count] = (struct run_item){.entry = entry, .number = run->count};
    run->count++;
    return true;
}

static int compare_items(const void *a, const void *b)
{
    const struct run_item *x = a, *y = b;
    int order;

    if (x->hint != y->hint)
        return x->hint < y->hint ? -1 : 1;
    order = key_compare(entry_key(x->entry), entry_key(y->entry));
    return order != 0 ? order : (x->number > y->number) - (x->number < y->number);
}

void run_sort(struct run *run)
{
    uint32_t skip = UINT32_MAX;

    for (size_t i = 0; i < run->count; i++) {
        uint32_t common;

        if (i + AHEAD < run->count)
            __builtin_prefetch(run->items[i + AHEAD].entry);
        common = common_bits(entry_key(run->items[0].entry), entry_key(run->items[i].entry));
        skip = common < skip ? common : skip;
    }
    for (size_t i = 0; i < run->count; i++) {
        if (i + AHEAD < run->count)
            __builtin_prefetch(run->items[i + AHEAD].entry);
        run->items[i].hint = hint_of(entry_key(run->items[i].entry), skip, 0);
    }
    if (run->count > 1)
        qsort(run->items, run->count, sizeof(run->items[0]), compare_items);
}

void run_clear(struct run *run)
{
    free(run->items);
    *run = (struct run){.items = NULL};
}
