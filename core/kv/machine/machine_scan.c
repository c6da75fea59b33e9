/* The machine's ranges.  A range is read from the storage in pieces, which grow.  Each piece enters
 * the overlay.  Its items that still exist, and those that earlier entries of the part have created
 * up to its last key, are then the content of the range. */
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "kv/machine/machine_private.h"

enum {
    PIECE_KEYS_MIN = 256,
    PIECE_KEYS_MAX = 1024,
    /* A storage without order visits all its keys for each piece. */
    UNORDERED_PIECE_KEYS_MAX = 16384,
    PIECE_BYTES_PER_KEY = 1024,
    /* A smaller delete is copied twice within memory that the allocator has at hand. */
    DRAFT_BYTES_MIN = 2 << 20,
    /* A scan that finds nothing may still pass many deleted keys. */
    SCAN_WORK = BUDGET_STEP / 4
};

/* The newest piece of the range that the transaction reads. */
struct known_range {
    const struct kv_range *range;
    struct dkv_slice last; /* of the piece; empty before the first */
    bool is_whole;
    size_t piece_keys;
    ARRAY(struct overlay_item *) items; /* in order; all exist */
    size_t next;
};

/* A record of a storage without order.  The key follows the value in the same allocation. */
struct found {
    struct dkv_slice key, stored;
    void *memory;
};

struct machine_scan {
    struct kv_machine *machine;
    struct known_range known;
    bool is_delete;

    struct dkv_scan scan;
    ARRAY(struct overlay_item *) piece; /* in order */
    size_t piece_bytes;
    bool is_cut; /* The range may have keys after the piece. */
    bool is_damaged;

    ARRAY(struct found) found;
    size_t found_bytes;
    struct dkv_slice cut_at;
};

/* --- the least keys of a storage without order --- */

static int compare_found(const void *a, const void *b)
{
    return kv_key_compare(((const struct found *)a)->key, ((const struct found *)b)->key);
}

static bool is_beyond(const struct machine_scan *s, size_t pieces)
{
    size_t keys = pieces * s->known.piece_keys;

    return s->found.count > 1 &&
           (s->found.count > keys || s->found_bytes > keys * PIECE_BYTES_PER_KEY);
}

static void drop_last(struct machine_scan *s)
{
    const struct found *last = &s->found.at[--s->found.count];

    s->found_bytes -= last->key.len + last->stored.len;
    free(last->memory);
}

/* Keeps the least keys that fit into a piece. */
static void sort_and_cut(struct machine_scan *s)
{
    if (s->found.count > 1)
        qsort(s->found.at, s->found.count, sizeof(*s->found.at), compare_found);
    while (is_beyond(s, 1)) {
        drop_last(s);
        s->is_cut = true;
        s->cut_at = s->found.at[s->found.count - 1].key;
    }
}

static void keep(struct machine_scan *s, struct dkv_slice key, struct dkv_slice stored)
{
    uint8_t *memory = xmalloc(stored.len + key.len);

    if (stored.len > 0)
        memcpy(memory, stored.data, stored.len);
    memcpy(memory + stored.len, key.data, key.len);
    ARRAY_PUSH(&s->found,
               (struct found){{memory + stored.len, key.len}, {memory, stored.len}, memory});
    s->found_bytes += key.len + stored.len;
    if (is_beyond(s, 2))
        sort_and_cut(s);
}

/* --- one piece --- */

/* The item stays unknown until the scan has succeeded. */
static void add_to_piece(struct machine_scan *s, struct dkv_slice key, struct dkv_slice stored)
{
    struct overlay *overlay = &s->machine->overlay;
    struct overlay_item *item = overlay_touch(overlay, key);

    if (item->state != OVERLAY_KNOWN && overlay_fill(overlay, item, stored, s->is_delete) != DKV_OK)
        s->is_damaged = true;
    /* A key that was read ahead needs its place too, or the whole draft would be copied. */
    if (item->state == OVERLAY_KNOWN && item->exists && s->is_delete)
        (void)kv_draft_add(&overlay->draft, key, &stored);
    ARRAY_PUSH(&s->piece, item);
    s->piece_bytes += key.len + stored.len;
}

static int scan_emit(struct dkv_read *read, struct dkv_slice key, struct dkv_slice stored)
{
    struct machine_scan *s = container_of(read, struct machine_scan, scan.read);
    bool is_ordered = (s->machine->store->caps & DKV_CAP_ORDERED) != 0;

    if (key.len < 2)
        return 0;
    key = (struct dkv_slice){(const uint8_t *)key.data + 1, key.len - 1};
    if (!kv_range_contains(s->known.range, key))
        return is_ordered; /* the scan has begun inside the range */
    if (s->is_cut && kv_key_compare(key, s->cut_at) > 0)
        return 0;
    budget_spend(&s->machine->budget, BUDGET_KEY + key.len + stored.len);
    if (!is_ordered) {
        keep(s, key, stored);
        return 0;
    }
    add_to_piece(s, key, stored);
    s->is_cut = s->piece.count == s->known.piece_keys ||
                s->piece_bytes >= s->known.piece_keys * PIECE_BYTES_PER_KEY;
    return s->is_cut;
}

static int compare_items(const void *a, const void *b)
{
    return kv_key_compare((*(struct overlay_item *const *)a)->key,
                          (*(struct overlay_item *const *)b)->key);
}

/* Adds the keys that the storage lacks: after known->last, up to `last` or the end of the range. */
static void add_created(struct kv_machine *m, struct known_range *known, struct dkv_slice last)
{
    size_t count = m->overlay.created.count, count_before = known->items.count;

    budget_spend(&m->budget, count * BUDGET_VISIT);
    for (size_t i = 0; i < count; i++) {
        struct overlay_item *item = m->overlay.created.at[i];

        if (item->exists && kv_range_contains(known->range, item->key) &&
            kv_key_compare(item->key, known->last) > 0 &&
            (known->is_whole || kv_key_compare(item->key, last) <= 0))
            ARRAY_PUSH(&known->items, item);
    }
    if (known->items.count > count_before)
        qsort(known->items.at, known->items.count, sizeof(void *), compare_items);
}

static int take_piece(struct machine_scan *s)
{
    struct kv_machine *m = s->machine;
    struct known_range *known = &s->known;
    struct dkv_slice last = known->last;

    sort_and_cut(s);
    for (size_t i = 0; i < s->found.count; i++)
        add_to_piece(s, s->found.at[i].key, s->found.at[i].stored);
    if (s->is_damaged)
        return DKV_ECORRUPT;
    known->items.count = 0;
    for (size_t i = 0; i < s->piece.count; i++) {
        struct overlay_item *item = s->piece.at[i];

        item->state = OVERLAY_KNOWN;
        if (item->exists)
            ARRAY_PUSH(&known->items, item);
        last = item->key;
    }
    known->is_whole = !s->is_cut;
    add_created(m, known, last);
    known->last = last;
    known->next = 0;
    if (known->piece_keys <
        (m->store->caps & DKV_CAP_ORDERED ? PIECE_KEYS_MAX : UNORDERED_PIECE_KEYS_MAX))
        known->piece_keys *= 4;
    return DKV_OK;
}

static int end_piece(struct machine_scan *s, int status)
{
    budget_spend(&s->machine->budget, SCAN_WORK);
    if (status == DKV_OK)
        status = take_piece(s);
    while (s->found.count > 0)
        drop_last(s);
    s->piece.count = 0;
    s->piece_bytes = 0;
    s->is_cut = s->machine->is_scanning = false;
    /* A plugin's error must not pass for the end of the range. */
    return status == DKV_ENOENT ? DKV_EIO : machine__of_storage(status);
}

static void scan_done(struct dkv_op *op, int status)
{
    struct machine_scan *s = container_of(op, struct machine_scan, scan.read.op);

    s->machine->read_error = end_piece(s, status);
    machine__read_done(s->machine);
}

/* A bound may be longer than any key that the storage can hold. */
static int start_scan(struct machine_scan *s, struct dkv_slice after)
{
    struct kv_machine *m = s->machine;
    const struct known_range *known = &s->known;
    struct dkv_slice prefix = kv_range_prefix(known->range);
    size_t key_max = m->store->key_max != 0 ? m->store->key_max - 1 : KV_KEY_BYTES_MAX;

    if (kv_key_is_own(prefix) || prefix.len > key_max)
        return DKV_OK;
    s->scan = (struct dkv_scan){.read = {.op = {.done = scan_done}, .emit = scan_emit},
                                .prefix = overlay_stored_key(&m->overlay, prefix)};
    after.len = min_u64(after.len, key_max);
    if (after.len > 0 && !kv_key_is_own(after))
        s->scan.after = overlay_stored_key(&m->overlay, after);
    if (m->store->caps & DKV_CAP_ORDERED)
        s->scan.limit = known->piece_keys;
    return m->store->ops->scan(m->reader, &s->scan);
}

/* The stored bytes that a full entry of such writes would have for each of KV_CHANGE_KEYS_MAX keys.
 * Its limit counts plain bytes, so it may end with far fewer keys. */
static size_t expected_bytes_per_key(const struct kv_machine *m)
{
    size_t bytes = 0, share = KV_CHANGE_BYTES_MAX / KV_CHANGE_KEYS_MAX;

    dkv_assert(m->effects.write_count > 0);
    for (size_t i = 0; i < m->effects.write_count; i++)
        bytes += m->effects.writes[i].key.len + kv_record_size(&m->effects.writes[i].old_record);
    return bytes / max_u64(m->effects.write_count, m->progress.run.old_bytes / share);
}

/* The deletes to come are expected behind the writes of the entry, which begins its part. */
static void open_draft(struct kv_machine *m)
{
    size_t bytes = 0;

    for (size_t i = 0; i < m->effects.write_count; i++) {
        const struct kv_write *write = &m->effects.writes[i];

        bytes += kv_draft_change_bytes(&(struct kv_change){.key = write->key,
                                                           .writer = m->writer,
                                                           .has_old = write->existed,
                                                           .has_new = write->exists,
                                                           .old_record = write->old_record,
                                                           .new_record = write->record});
    }
    kv_draft_open(&m->overlay.draft, bytes, expected_bytes_per_key(m), m->writer.name.len);
}

static int read_piece(struct machine_scan *s)
{
    struct kv_machine *m = s->machine;
    const struct known_range *known = &s->known;
    struct dkv_slice after = known->last;
    struct overlay_item *item = NULL;
    bool needs_draft = s->is_delete && m->progress.run.old_bytes >= DRAFT_BYTES_MIN;
    int status;

    if (budget_is_spent(&m->budget))
        return KV_EYIELD;
    if (machine__is_full(m, needs_draft ? 0 : MACHINE__OVERLAY_BYTES))
        return MACHINE__EFULL;
    if (needs_draft && m->overlay.draft.blob == NULL)
        open_draft(m);
    /* The bound of a scan is exclusive, so the first key of such a range takes a get. */
    if (after.len == 0 && known->range->kind == KV_RANGE_BETWEEN) {
        after = known->range->key;
        status = after.len > 0 && kv_range_contains(known->range, after)
                     ? machine__read(m, after, &item)
                     : DKV_OK;
        if (status != DKV_OK)
            return status;
        if (item != NULL && item->existed)
            ARRAY_PUSH(&s->piece, item);
    }
    status = start_scan(s, after);
    if (status != DKV_PENDING)
        return end_piece(s, status);
    m->is_scanning = true;
    m->reads_pending++;
    return DKV_PENDING;
}

/* --- the gap --- */

static bool is_in_gap(const struct machine_gap *gap, struct dkv_slice key)
{
    return gap->last.len > 0 &&
           kv_key_compare(key, (struct dkv_slice){gap->first.data, gap->first.len}) >= 0 &&
           kv_key_compare(key, (struct dkv_slice){gap->last.data, gap->last.len}) <= 0;
}

void machine__note_gap(struct kv_machine *m, struct dkv_slice first, struct dkv_slice last)
{
    machine__forget_gap(m);
    buf_add(&m->gap.first, first.data, first.len);
    buf_add(&m->gap.last, last.data, last.len);
}

void machine__forget_gap(struct kv_machine *m)
{
    buf_fini(&m->gap.first);
    buf_fini(&m->gap.last);
}

void machine__note_created(struct kv_machine *m, struct overlay_item *item)
{
    if (!item->existed && !item->changed)
        ARRAY_PUSH(&m->overlay.created, item);
    machine__move_tails(m, item->key);
    if (is_in_gap(&m->gap, item->key))
        machine__forget_gap(m);
}

/* --- a range --- */

void machine__seek(struct kv_source *source, const struct kv_range *range)
{
    struct kv_machine *m = container_of(source, struct kv_machine, source);

    machine__scan_free(m);
    m->scan = xcalloc(1, sizeof(*m->scan));
    m->scan->machine = m;
    m->scan->known = (struct known_range){.range = range, .piece_keys = PIECE_KEYS_MIN};
    if (is_in_gap(&m->gap, range->key))
        m->scan->known.last = (struct dkv_slice){m->gap.last.data, m->gap.last.len};
}

void machine__seek_first(struct kv_machine *m, const struct kv_range *range)
{
    machine__seek(&m->source, range);
    m->scan->known.piece_keys = 1;
}

int machine__next(struct kv_source *source, const struct kv_source_read *read,
                  struct dkv_slice *key_out, struct kv_record *record_out)
{
    struct machine_scan *s = container_of(source, struct kv_machine, source)->scan;
    struct known_range *known = &s->known;
    struct overlay_item *item;
    int status;

    dkv_assert(known->range == read->range);
    s->is_delete = read->op != NULL && read->op->kind == KV_TXN_DELETE;
    while (known->next == known->items.count) {
        status = known->is_whole ? DKV_ENOENT : read_piece(s);
        if (status != DKV_OK)
            return status;
    }
    item = known->items.at[known->next];
    status = machine__read_expiry(s->machine, item);
    if (status != DKV_OK)
        return status;
    known->next++;
    *key_out = item->key;
    *record_out = item->record;
    return DKV_OK;
}

struct overlay_item *const *machine__coming_items(const struct kv_machine *m, size_t *count_out)
{
    *count_out = m->scan != NULL ? m->scan->known.items.count - m->scan->known.next : 0;
    return *count_out > 0 ? m->scan->known.items.at + m->scan->known.next : NULL;
}

void machine__scan_free(struct kv_machine *m)
{
    struct machine_scan *s = m->scan;

    if (s == NULL)
        return;
    dkv_assert(s->found.count == 0);
    free(s->known.items.at);
    free(s->piece.at);
    free(s->found.at);
    free(s);
    m->scan = NULL;
}
