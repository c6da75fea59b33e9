/* Reading the order: search, lists and summaries. */
#include "order_node.h"

#include <endian.h>

#include "common/bisect.h"

static bool is_before(const struct entry *entry, const struct probe *probe)
{
    struct dkv_slice key = entry_key(entry);
    int order;

    if (probe->bound == AFTER_PREFIX && key_has_prefix(key, probe->key))
        return true;
    order = key_compare(key, probe->key);
    return order < 0 || (order == 0 && probe->bound == AFTER_KEY);
}

uint32_t common_bits(struct dkv_slice a, struct dkv_slice b)
{
    const unsigned char *x = a.data, *y = b.data;
    size_t len = a.len < b.len ? a.len : b.len, i = 0;

    for (uint64_t p, q; i + 8 <= len; i += 8) {
        memcpy(&p, x + i, 8);
        memcpy(&q, y + i, 8);
        if (p != q)
            return (uint32_t)(i * 8) + (uint32_t)__builtin_clzll(be64toh(p ^ q));
    }
    for (; i < len; i++) {
        if (x[i] != y[i])
            return (uint32_t)(i * 8) + (uint32_t)__builtin_clz((unsigned)(x[i] ^ y[i])) - 24;
    }
    return (uint32_t)(len * 8);
}

uint64_t hint_of(struct dkv_slice key, uint32_t skip, unsigned char fill)
{
    size_t start = skip / 8;
    unsigned shift = skip % 8;
    unsigned char bytes[9];
    uint64_t word;

    if (start + sizeof(bytes) <= key.len) {
        memcpy(bytes, (const unsigned char *)key.data + start, sizeof(bytes));
    } else {
        memset(bytes, fill, sizeof(bytes));
        if (start < key.len)
            memcpy(bytes, (const unsigned char *)key.data + start, key.len - start);
    }
    memcpy(&word, bytes, 8);
    return be64toh(word) << shift | (uint64_t)bytes[8] >> (8 - shift);
}

struct entry *node_first(const void *node, unsigned level)
{
    for (; level > 0; level--)
        node = ((const struct inner *)node)->children[0];
    return ref_entry(((const struct leaf *)node)->refs[0]);
}

struct entry *node_last(const void *node, unsigned level)
{
    const struct leaf *leaf;

    for (; level > 0; level--) {
        const struct inner *inner = node;

        node = inner->children[inner->count - 1];
    }
    leaf = node;
    return ref_entry(leaf->refs[leaf->count - 1]);
}

static uint64_t probe_hint(const struct probe *probe, uint32_t skip)
{
    return hint_of(probe->key, skip, probe->bound == AFTER_PREFIX ? 0xff : 0);
}

unsigned leaf_search(const struct leaf *leaf, const struct probe *probe)
{
    uint64_t hint = probe_hint(probe, leaf->skip) >> 48;
    unsigned low = 0, high;

    for (unsigned left = leaf->count; left > 0;) {
        unsigned half = left / 2;
        bool is_low = leaf->refs[low + half] >> 48 < hint;

        low = is_low ? low + half + 1 : low;
        left = is_low ? left - half - 1 : half;
    }
    for (high = low; high < leaf->count && leaf->refs[high] >> 48 == hint; high++)
        continue;
    BISECT(low, high, middle, is_before(ref_entry(leaf->refs[middle]), probe));
    return low;
}

unsigned inner_search(const struct inner *inner, unsigned level, const struct probe *probe)
{
    uint64_t hint = probe_hint(probe, inner->skip);
    unsigned low = 1, high;

    for (unsigned left = inner->count - 1u; left > 0;) {
        unsigned half = left / 2;
        bool is_low = inner->hints[low + half] < hint;

        low = is_low ? low + half + 1 : low;
        left = is_low ? left - half - 1 : half;
    }
    for (high = low; high < inner->count && inner->hints[high] == hint; high++)
        continue;
    BISECT(low, high, middle, is_before(node_first(inner->children[middle], level - 1), probe));
    return low - 1;
}

/* A binary search would wait for each of its lines in turn. */
static void prefetch(const void *node, size_t size)
{
    for (size_t i = 0; i < size; i += 64)
        __builtin_prefetch((const char *)node + i);
}

static void descend(const struct order *order, const struct probe *probe, struct order_at *at)
{
    void *node = order->root;

    for (unsigned level = order->levels; level > 0; level--) {
        const struct inner *inner = node;

        at->nodes[level] = node;
        at->slots[level] = inner_search(inner, level, probe);
        node = inner->children[at->slots[level]];
        prefetch(node, level == 1 ? 6 * 64 : sizeof(inner->hints));
    }
    at->nodes[0] = node;
    at->slots[0] = leaf_search(node, probe);
}

static uint32_t skip_of(const struct order_at *at, unsigned level)
{
    return level == 0 ? ((const struct leaf *)at->nodes[0])->skip
                      : ((const struct inner *)at->nodes[level])->skip;
}

/* From `level` down everything is on one side of the probe. */
static void go_to_edge(struct order_at *at, unsigned level, bool is_end)
{
    for (; level > 0; level--) {
        const struct inner *inner = at->nodes[level];

        at->slots[level] = is_end ? inner->count - 1u : 0;
        at->nodes[level - 1] = inner->children[at->slots[level]];
    }
    at->slots[0] = is_end ? ((const struct leaf *)at->nodes[0])->count : 0;
}

/* The first way down trusts the hints.  The entry that it ends at says where they were no use, because
 * the probe differs in the bits that a node skips. */
uint32_t order_locate(const struct order *order, const struct probe *probe, struct order_at *at_out)
{
    const struct leaf *leaf;
    const struct entry *near;
    uint32_t common;

    descend(order, probe, at_out);
    leaf = at_out->nodes[0];
    near = ref_entry(leaf->refs[at_out->slots[0] == 0 ? 0 : at_out->slots[0] - 1]);
    common = common_bits(probe->key, entry_key(near));
    for (unsigned level = order->levels + 1; level-- > 0;) {
        if (skip_of(at_out, level) > common) {
            go_to_edge(at_out, level, is_before(near, probe));
            break;
        }
    }
    return common;
}

struct entry *order_find(const struct order *order, struct dkv_slice key)
{
    struct probe probe = {key, AFTER_KEY};
    const struct leaf *leaf;
    struct order_at at;
    struct entry *entry;

    if (order->root == NULL)
        return NULL;
    descend(order, &probe, &at);
    if (at.slots[0] == 0)
        return NULL;
    leaf = at.nodes[0];
    entry = ref_entry(leaf->refs[at.slots[0] - 1]);
    return entry_has_key(entry, key) ? entry : NULL;
}

void order_seek(const struct order *order, struct dkv_slice prefix, struct dkv_slice after,
                struct order_at *at_out)
{
    struct probe probe = {prefix, BEFORE_KEY};

    if (order->root == NULL)
        return;
    if (after.len > 0 && key_compare(after, prefix) >= 0)
        probe = (struct probe){after, AFTER_KEY};
    (void)order_locate(order, &probe, at_out);
}

static bool next_leaf(const struct order *order, struct order_at *at)
{
    unsigned level = 1;

    while (level <= order->levels &&
           at->slots[level] + 1 == ((const struct inner *)at->nodes[level])->count)
        level++;
    if (level > order->levels)
        return false;
    at->slots[level]++;
    at->nodes[level - 1] = ((const struct inner *)at->nodes[level])->children[at->slots[level]];
    go_to_edge(at, level - 1, false);
    return true;
}

struct entry *order_next(const struct order *order, struct order_at *at)
{
    const struct leaf *leaf;

    if (order->root == NULL)
        return NULL;
    leaf = at->nodes[0];
    if (at->slots[0] == leaf->count) {
        if (!next_leaf(order, at))
            return NULL;
        leaf = at->nodes[0];
    }
    if (at->slots[0] + 8 < leaf->count)
        __builtin_prefetch(ref_entry(leaf->refs[at->slots[0] + 8]));
    return ref_entry(leaf->refs[at->slots[0]++]);
}

void order_seek_reverse(const struct order *order, struct dkv_slice prefix, struct dkv_slice after,
                        struct order_at *at_out)
{
    struct probe probe = {prefix, AFTER_PREFIX};

    if (order->root == NULL)
        return;
    if (after.len > 0 && (key_has_prefix(after, prefix) || key_compare(after, prefix) < 0))
        probe = (struct probe){after, BEFORE_KEY};
    (void)order_locate(order, &probe, at_out);
}

static bool previous_leaf(const struct order *order, struct order_at *at)
{
    unsigned level = 1;

    while (level <= order->levels && at->slots[level] == 0)
        level++;
    if (level > order->levels)
        return false;
    at->slots[level]--;
    at->nodes[level - 1] = ((const struct inner *)at->nodes[level])->children[at->slots[level]];
    go_to_edge(at, level - 1, true);
    return true;
}

struct entry *order_previous(const struct order *order, struct order_at *at)
{
    const struct leaf *leaf;

    if (order->root == NULL || (at->slots[0] == 0 && !previous_leaf(order, at)))
        return NULL;
    leaf = at->nodes[0];
    if (--at->slots[0] >= 8)
        __builtin_prefetch(ref_entry(leaf->refs[at->slots[0] - 8]));
    return ref_entry(leaf->refs[at->slots[0]]);
}

void sum_entries(struct sum *sum, const struct leaf *leaf, unsigned from, unsigned to)
{
    for (unsigned i = from; i < to; i++) {
        const struct entry *entry = ref_entry(leaf->refs[i]);

        if (entry->is_tombstone)
            continue;
        sum->keys++;
        if (entry_revision(entry) > sum->revision)
            sum->revision = entry_revision(entry);
    }
}

void sum_children(struct sum *sum, const struct inner *inner, unsigned from, unsigned to)
{
    for (unsigned i = from; i < to; i++) {
        sum->keys += inner->keys[i];
        if (inner->revisions[i] > sum->revision)
            sum->revision = inner->revisions[i];
    }
}

/* What lies between two places: below the node where their ways part, the one side of the first way and
 * the other side of the second. */
void order_summary(const struct order *order, struct dkv_slice prefix, uint64_t *count_out,
                   uint64_t *revision_out)
{
    struct probe first = {prefix, BEFORE_KEY}, last = {prefix, AFTER_PREFIX};
    struct order_at from = {0}, to = {0};
    struct sum sum = {0, 0};
    unsigned level = order->levels;

    if (order->root != NULL) {
        (void)order_locate(order, &first, &from);
        (void)order_locate(order, &last, &to);
        while (level > 0 && from.slots[level] == to.slots[level])
            level--;
        if (level == 0) {
            sum_entries(&sum, from.nodes[0], from.slots[0], to.slots[0]);
        } else {
            sum_children(&sum, from.nodes[level], from.slots[level] + 1, to.slots[level]);
            while (--level > 0) {
                const struct inner *inner = from.nodes[level];

                sum_children(&sum, inner, from.slots[level] + 1, inner->count);
                sum_children(&sum, to.nodes[level], 0, to.slots[level]);
            }
            sum_entries(&sum, from.nodes[0], from.slots[0],
                        ((const struct leaf *)from.nodes[0])->count);
            sum_entries(&sum, to.nodes[0], 0, to.slots[0]);
        }
    }
    *count_out = sum.keys;
    *revision_out = sum.revision;
}
