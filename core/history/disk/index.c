/* Every write pays for this sort on every node, so it is a radix sort.  It orders the keys by their
 * first seven bytes, then each run of equal ones by the next seven, and so on.  It is stable, which
 * keeps the revisions of a key in order. */
#include "history/disk/index.h"

#include <stdlib.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/mem.h"

enum { ROW_HEADER = 18, DIGIT_BYTES = 7, KEY_GOES_ON = DIGIT_BYTES + 1, SHORT_RUN = 48 };
enum { PREFETCH_ROWS = 16 };

struct item {
    uint64_t digit; /* seven bytes of the key, and then how many it has of them, or KEY_GOES_ON */
    size_t offset;  /* of the row */
};

/* Items whose keys are equal in their first `depth` bytes. */
struct run {
    size_t first, count, depth;
};

static struct item *items_of(const struct history_index *index)
{
    return (void *)index->items.data;
}

void history_index_add(struct history_index *index, const struct history_row *row)
{
    /* The spare bytes let digit_at load a whole word at the end of any key. */
    uint8_t *at = buf_reserve(&index->rows, ROW_HEADER + row->key.len + sizeof(uint64_t));

    put_u64(at, row->revision);
    put_u64(at + 8, row->value);
    put_u16(at + 16, (uint16_t)row->key.len);
    memcpy(at + ROW_HEADER, row->key.data, row->key.len);
    put_u64(at + ROW_HEADER + row->key.len, 0);
    buf_add(&index->items, &(struct item){.offset = index->rows.len}, sizeof(struct item));
    index->rows.len += ROW_HEADER + row->key.len;
    index->count++;
}

struct history_row history_index_row(const struct history_index *index, size_t i)
{
    const uint8_t *at;

    dkv_assert(i < index->count);
    /* Sorted rows are scattered, and are read in order. */
    if (i + PREFETCH_ROWS < index->count)
        __builtin_prefetch(index->rows.data + items_of(index)[i + PREFETCH_ROWS].offset + 16);
    at = index->rows.data + items_of(index)[i].offset;
    return (struct history_row){{at + ROW_HEADER, get_u16(at + 16)}, get_u64(at), get_u64(at + 8)};
}

static uint64_t digit_at(const uint8_t *row, size_t depth)
{
    uint64_t word = __builtin_bswap64(get_u64(row + ROW_HEADER + depth));
    size_t left = get_u16(row + 16) - depth;

    if (left > DIGIT_BYTES)
        return (word & ~UINT64_C(0xff)) | KEY_GOES_ON;
    return (word & ~(UINT64_MAX >> 8 * left)) | left;
}

static void insertion_sort(struct item *items, size_t count)
{
    for (size_t i = 1; i < count; i++) {
        struct item item = items[i];
        size_t j = i;

        for (; j > 0 && items[j - 1].digit > item.digit; j--)
            items[j] = items[j - 1];
        items[j] = item;
    }
}

static void distribute(const struct item *from, struct item *to, size_t count, unsigned shift)
{
    size_t next[256] = {0}, sum = 0;

    for (size_t i = 0; i < count; i++)
        next[from[i].digit >> shift & 0xff]++;
    for (size_t byte = 0; byte < 256; byte++) {
        sum += next[byte];
        next[byte] = sum - next[byte];
    }
    for (size_t i = 0; i < count; i++)
        to[next[from[i].digit >> shift & 0xff]++] = from[i];
}

static void sort_run(struct history_index *index, struct run run, struct item *spare)
{
    struct item *items = items_of(index) + run.first, *from = items;
    uint64_t differing = 0;

    for (size_t i = 0; i < run.count; i++) {
        items[i].digit = digit_at(index->rows.data + items[i].offset, run.depth);
        differing |= items[i].digit ^ items[0].digit;
    }
    if (run.count <= SHORT_RUN) {
        insertion_sort(items, run.count);
        return;
    }
    for (unsigned shift = 0; shift < 64; shift += 8) {
        struct item *to = from == items ? spare : items;

        if ((differing >> shift & 0xff) == 0)
            continue;
        distribute(from, to, run.count, shift);
        from = to;
    }
    if (from != items)
        memcpy(items, from, run.count * sizeof(*items));
}

void history_index_sort(struct history_index *index)
{
    const struct item *items = items_of(index);
    ARRAY(struct run) stack = {0};
    struct item *spare;

    if (index->count < 2)
        return;
    spare = xmalloc(index->items.len);
    ARRAY_PUSH(&stack, (struct run){.count = index->count});
    while (stack.count > 0) {
        struct run run = stack.at[--stack.count];
        size_t end = run.first + run.count, next;

        sort_run(index, run, spare);
        for (size_t i = run.first; i < end; i = next) {
            next = i + 1;
            while (next < end && items[next].digit == items[i].digit)
                next++;
            if (next - i > 1 && (items[i].digit & 0xff) == KEY_GOES_ON)
                ARRAY_PUSH(&stack, (struct run){i, next - i, run.depth + DIGIT_BYTES});
        }
    }
    free(stack.at);
    free(spare);
}

void history_index_fini(struct history_index *index)
{
    buf_fini(&index->rows);
    buf_fini(&index->items);
    index->count = 0;
}
