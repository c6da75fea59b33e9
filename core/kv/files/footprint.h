/* The sums over a content from which its size in a storage is estimated. A plain value. */
#ifndef KV_FILES_FOOTPRINT_H
#define KV_FILES_FOOTPRINT_H

#include <stdbool.h>
#include <stdint.h>

#include "common/space.h"

struct kv_footprint {
    uint64_t records, key_bytes, value_bytes;
    /* In a B-tree whose leaves are full, and which keeps each large value in pages of its own. */
    uint64_t leaf_bytes, overflow_bytes;
    bool is_unordered; /* The keys do not come in ascending order; the caller sets it. */
    bool is_partial;   /* More records will follow; the caller sets it. */
};

static inline void kv_footprint_add(struct kv_footprint *sum, uint64_t key_len, uint64_t value_len)
{
    enum { PAGE = 4096, PAGE_HEADER = 16, NODE_HEADER = 10, PAGE_NUMBER = 8 };
    uint64_t node = NODE_HEADER + key_len + value_len;

    sum->records++;
    sum->key_bytes += key_len;
    sum->value_bytes += value_len;
    if (2 * node > PAGE - PAGE_HEADER) {
        sum->overflow_bytes += (PAGE_HEADER + value_len + PAGE - 1) / PAGE * PAGE;
        node = NODE_HEADER + key_len + PAGE_NUMBER;
    }
    sum->leaf_bytes += node;
}

/* For space_estimate(). LMDB's rows also have a checksum each. */
static inline struct live_data kv_footprint_live_data(const struct kv_footprint *sum)
{
    return (struct live_data){.records = sum->records,
                              .record_bytes = sum->key_bytes + sum->value_bytes,
                              .stored_bytes = sum->leaf_bytes + sum->overflow_bytes +
                                              sum->records * sizeof(uint64_t),
                              .leaf_bytes = sum->leaf_bytes};
}

/* The least that LMDB takes for these records, which is when they come in ascending order. */
struct kv_pages {
    uint64_t bytes;
    uint64_t leaf_free_bytes; /* of the last leaf */
};

static inline void kv_pages_add(struct kv_pages *sum, uint64_t key_len, uint64_t value_len)
{
    enum { PAGE = 4096, PAGE_HEADER = 16, CHECKSUM = 8, SHORT_KEY_MAX = 511 };
    struct kv_footprint row = {0};

    /* Long keys share their prefixes, so they may take next to nothing. */
    kv_footprint_add(&row, key_len > SHORT_KEY_MAX ? 0 : key_len, CHECKSUM + value_len);
    if (row.leaf_bytes > sum->leaf_free_bytes) {
        sum->bytes += PAGE;
        sum->leaf_free_bytes = PAGE - PAGE_HEADER;
    }
    sum->leaf_free_bytes -= row.leaf_bytes;
    sum->bytes += row.overflow_bytes;
}

/* Redis has each key twice, and its allocator rounds sizes up by as much as a quarter. */
static inline uint64_t kv_footprint_in_server(const struct kv_footprint *sum)
{
    enum { RECORD_OVERHEAD = 160 };

    return (2 * sum->key_bytes + sum->value_bytes + sum->records * RECORD_OVERHEAD) / 4 * 5;
}

#endif
