/* Evaluates a transaction on the state at one revision, for the records of its answer.
 *
 * kv_txn_run cannot wait, so it runs over a cache.  A run notes what the cache lacks, that is read,
 * and the run is repeated.  The front end's visitor hears only a last run, which lacks nothing. */
#include <stdlib.h>

#include "base/codec.h"
#include "base/mem.h"
#include "service/txn_private.h"

enum {
    READ_BYTES_DEFAULT = 16 << 20,
    /* While the other caches of its thread have more than the first, none grows beyond the second. */
    OTHER_CACHES_BYTES_MAX = 48 << 20,
    SMALL_CACHE_BYTES = 64 << 10,
    PIECE_BYTES = 1 << 20,
    PIECE_ITEMS_MIN = 1000,
    ITEM_HEADER_BYTES = 6
};

/* What has been read of one key or range. */
struct slot {
    struct kv_range range;
    bool needs_values;
    bool is_judged; /* by a condition */
    bool is_complete;
    uint64_t wanted; /* so many more items; 0: none */
    uint64_t count;
    size_t last;      /* the offset of the last item */
    struct buf items; /* u16 key_len | u32 record_len | key | record */
};

struct txn_cache {
    struct kv_source source;
    struct service *service;
    struct service_txn *t;
    service_done_fn *done;
    uint64_t revision;
    struct slot *slots; /* in the order of compare_slots */
    size_t slot_count;
    size_t bytes, bytes_max;

    /* The reads between two runs. */
    size_t at; /* the slot that is being read */
    struct service_range piece;
    size_t piece_bytes;
    int status;
    bool is_starting, has_ended; /* the read; it may end before its function returns */

    /* One run. */
    const struct kv_txn_visitor *visitor; /* NULL in a trial */
    size_t page_bytes, shown_bytes;
    bool has_missed;
};

/* --- slots --- */

static int compare_slots(const void *a, const void *b)
{
    const struct kv_range *x = &((const struct slot *)a)->range;
    const struct kv_range *y = &((const struct slot *)b)->range;
    int order = x->kind == y->kind ? kv_key_compare(x->key, y->key) : (int)x->kind - (int)y->kind;

    return order == 0 && x->kind == KV_RANGE_BETWEEN ? kv_key_compare(x->end, y->end) : order;
}

static int plan_condition(void *slots, const struct kv_condition *condition)
{
    const struct slot slot = {.range = condition->range,
                              .needs_values = condition->target == KV_TARGET_VALUE,
                              .is_judged = true};

    buf_add(slots, &slot, sizeof(slot));
    return DKV_OK;
}

static int plan_op(void *slots, const struct kv_txn_op *op)
{
    const struct slot slot = {.range = op->range,
                              .needs_values =
                                  op->kind == KV_TXN_GET
                                      ? (op->flags & (KV_GET_KEYS_ONLY | KV_GET_COUNT_ONLY)) == 0
                                      : (op->flags & (KV_OP_PREVIOUS | KV_PUT_IGNORE_VALUE)) != 0};

    if (op->kind == KV_TXN_GET || op->kind == KV_TXN_PUT || op->kind == KV_TXN_DELETE)
        buf_add(slots, &slot, sizeof(slot));
    return DKV_OK;
}

/* Makes one slot for each key and range that the transaction names. */
static void plan(struct txn_cache *c)
{
    struct buf slots = {0};
    size_t count;

    (void)kv_txn_walk(&c->t->txn, &(struct kv_txn_walker){plan_condition, plan_op, &slots});
    c->slots = (void *)slots.data;
    count = slots.len / sizeof(*c->slots);
    if (count > 1)
        qsort(c->slots, count, sizeof(*c->slots), compare_slots);
    for (size_t i = 0; i < count; i++) {
        struct slot *kept;

        if (i == 0 || compare_slots(&c->slots[c->slot_count - 1], &c->slots[i]) != 0)
            c->slots[c->slot_count++] = c->slots[i];
        kept = &c->slots[c->slot_count - 1];
        kept->needs_values |= c->slots[i].needs_values;
        kept->is_judged |= c->slots[i].is_judged;
        kept->wanted = kept->is_judged && kept->range.kind == KV_RANGE_KEY;
    }
}

static struct slot *find_slot(struct txn_cache *c, const struct kv_range *range)
{
    const struct slot wanted = {.range = *range};
    struct slot *slot = bsearch(&wanted, c->slots, c->slot_count, sizeof(wanted), compare_slots);

    dkv_assert(slot != NULL);
    return slot;
}

static void add_item(struct txn_cache *c, struct slot *slot, struct dkv_slice key,
                     const struct kv_record *record)
{
    struct kv_record kept = *record;

    if (!slot->needs_values)
        kept.value.len = 0;
    slot->last = slot->items.len;
    buf_add_u16(&slot->items, (uint16_t)key.len);
    buf_add_u32(&slot->items, (uint32_t)kv_record_size(&kept));
    buf_add(&slot->items, key.data, key.len);
    slot->items.len +=
        kv_record_encode(buf_reserve(&slot->items, kv_record_size(&kept)), &kept).len;
    slot->count++;
    c->bytes += slot->items.len - slot->last;
    c->service->txn_cache_bytes += slot->items.len - slot->last;
    c->piece_bytes += key.len + kept.value.len;
}

/* Returns the offset of the next item. */
static size_t read_item(const struct slot *slot, size_t offset, struct dkv_slice *key_out,
                        struct kv_record *record_out)
{
    const uint8_t *item = slot->items.data + offset;
    size_t key_len = get_u16(item), record_len = get_u32(item + 2);
    int status = kv_record_decode(
        (struct dkv_slice){item + ITEM_HEADER_BYTES + key_len, record_len}, record_out);

    dkv_assert(status == DKV_OK);
    *key_out = (struct dkv_slice){item + ITEM_HEADER_BYTES, key_len};
    return offset + ITEM_HEADER_BYTES + key_len + record_len;
}

/* --- the source of a run --- */

/* The run goes on as if there were nothing, and so finds its other misses too.  But it must not
 * guess a condition, or the wrong branch would be read. */
static int miss(struct txn_cache *c, struct slot *slot, uint64_t wanted, int as_if)
{
    c->has_missed = true;
    if (wanted > slot->wanted)
        slot->wanted = wanted;
    return slot->is_judged ? DKV_PENDING : as_if;
}

static int source_get(struct kv_source *source, struct dkv_slice key, struct kv_record *record_out)
{
    struct txn_cache *c = container_of(source, struct txn_cache, source);
    struct slot *slot = find_slot(c, &(struct kv_range){.kind = KV_RANGE_KEY, .key = key});

    if (!slot->is_complete)
        return miss(c, slot, 1, DKV_ENOENT);
    if (slot->count == 0)
        return DKV_ENOENT;
    (void)read_item(slot, 0, &key, record_out);
    return DKV_OK;
}

static int source_scan(struct kv_source *source, const struct kv_source_scan *scan)
{
    struct txn_cache *c = container_of(source, struct txn_cache, source);
    struct slot *slot = find_slot(c, scan->range);
    uint64_t wanted = PIECE_ITEMS_MIN;
    struct kv_record record;
    struct dkv_slice key;

    for (size_t offset = 0; offset < slot->items.len;) {
        offset = read_item(slot, offset, &key, &record);
        if (!scan->each(scan->ctx, key, &record))
            return DKV_OK;
    }
    if (slot->is_complete)
        return DKV_OK;
    /* One key beyond a limit tells whether there are more.  Doubling keeps the runs few. */
    if (scan->get != NULL && scan->get->limit != 0 && scan->get->limit <= wanted)
        wanted = scan->get->limit + 1;
    return miss(c, slot, wanted > slot->count ? wanted : slot->count, DKV_OK);
}

/* --- the visitor of a run --- */

static void visit_begin(void *ctx, const struct kv_txn_op *op, bool succeeded)
{
    struct txn_cache *c = ctx;

    c->page_bytes = 0;
    if (c->visitor != NULL && c->visitor->begin != NULL)
        c->visitor->begin(c->visitor->ctx, op, succeeded);
}

static bool visit_record(void *ctx, const struct kv_txn_op *op, struct dkv_slice key,
                         const struct kv_record *record)
{
    struct txn_cache *c = ctx;

    if (c->shown_bytes > c->bytes_max ||
        (op->kind == KV_TXN_GET && c->t->page_bytes != 0 && c->page_bytes >= c->t->page_bytes))
        return false;
    c->page_bytes += key.len + record->value.len;
    c->shown_bytes += kv_change_size(key, record);
    return c->visitor == NULL || c->visitor->record == NULL ||
           c->visitor->record(c->visitor->ctx, op, key, record);
}

static void visit_end(void *ctx, const struct kv_txn_op *op, const struct kv_op_result *result)
{
    struct txn_cache *c = ctx;

    if (c->visitor != NULL && c->visitor->end != NULL)
        c->visitor->end(c->visitor->ctx, op, result);
}

/* DKV_PENDING: slots are wanted. */
static int run(struct txn_cache *c, const struct kv_txn_visitor *visitor,
               struct kv_result *result_out)
{
    const struct kv_txn_visitor filter = {visit_begin, visit_record, visit_end, c};
    const struct kv_txn_run request = {.txn = &c->t->txn,
                                       .source = &c->source,
                                       .revision = c->revision + (c->t->op->is_write ? 1 : 0),
                                       .visitor = c->t->visitor != NULL ? &filter : NULL};
    int status;

    c->visitor = visitor;
    c->shown_bytes = 0;
    c->has_missed = false;
    status = kv_txn_run(&request, result_out);
    c->service->turn_bytes += c->bytes + c->shown_bytes;
    if (c->has_missed)
        return DKV_PENDING;
    return c->shown_bytes > c->bytes_max ? SERVICE_EANSWER_TOO_LARGE : status;
}

/* After a trial that lacked nothing. */
static int show(struct txn_cache *c, const struct kv_result *result)
{
    struct service_txn *t = c->t;
    struct kv_result again;
    int status = txn__authorize(t);

    if (status != DKV_OK)
        return status;
    if (!t->op->is_write)
        t->result = *result;
    /* Only a damaged storage can lead to another outcome than the state machine's. */
    if (kv_result_outcome(result) != kv_result_outcome(&t->result))
        return DKV_EIO;
    if (t->visitor == NULL || kv_result_outcome(result) >= KV_OUTCOME_REQUIRE)
        return DKV_OK;
    status = run(c, t->visitor, &again);
    dkv_assert(status == DKV_OK);
    t->has_results = true;
    return DKV_OK;
}

/* --- reading --- */

static void advance(struct txn_cache *c);

static void end_read(struct txn_cache *c, int status)
{
    c->slots[c->at].wanted = 0;
    c->status = status;
    c->has_ended = true;
    if (!c->is_starting)
        advance(c);
}

static struct txn_cache *cache_of(const struct service_op *op)
{
    return ((const struct service_txn *)op->compound)->cache;
}

static void on_key(struct service_op *op, int status)
{
    struct txn_cache *c = cache_of(op);
    struct slot *slot = &c->slots[c->at];

    if (status == DKV_OK)
        add_item(c, slot, slot->range.key, op->record);
    slot->is_complete = true;
    end_read(c, status == DKV_ENOENT ? DKV_OK : status);
}

static int check_room(const struct txn_cache *c)
{
    if (c->bytes > c->bytes_max)
        return SERVICE_EANSWER_TOO_LARGE;
    return c->bytes > SMALL_CACHE_BYTES &&
                   c->service->txn_cache_bytes - c->bytes > OTHER_CACHES_BYTES_MAX
               ? DKV_ENOMEM
               : DKV_OK;
}

static bool on_item(struct service_range *piece, struct dkv_slice key,
                    const struct kv_record *record)
{
    struct txn_cache *c = container_of(piece, struct txn_cache, piece);
    struct slot *slot = &c->slots[c->at];

    if (slot->wanted == 0 || check_room(c) != DKV_OK)
        return false;
    /* A page that ends at PIECE_BYTES needs this one more item. */
    slot->wanted = c->piece_bytes >= PIECE_BYTES ? 0 : slot->wanted - 1;
    add_item(c, slot, key, record);
    return true;
}

static void on_piece(struct service_op *op, int status)
{
    struct txn_cache *c = cache_of(op);

    c->slots[c->at].is_complete = !c->piece.has_more;
    end_read(c, status);
}

static void read_piece(struct txn_cache *c, const struct slot *slot)
{
    struct kv_record record;
    struct dkv_slice last;

    service_range_fini(&c->piece);
    c->piece = (struct service_range){.keys = slot->range,
                                      .revision = c->revision,
                                      .keys_only = !slot->needs_values,
                                      .expected = slot->wanted + 1,
                                      .item = on_item};
    c->piece_bytes = 0;
    if (slot->count > 0) {
        (void)read_item(slot, slot->last, &last, &record);
        buf_add(&c->piece.after, last.data, last.len);
    }
    service_read_range(c->t->op, &c->piece, on_piece);
}

/* False: the read goes on, and calls advance() at its end. */
static bool read_slot(struct txn_cache *c, struct slot *slot)
{
    int status = check_room(c);

    c->is_starting = true;
    c->has_ended = false;
    if (status != DKV_OK) {
        end_read(c, status);
    } else if (c->revision == 0) {
        /* Nothing was written yet, and to the reads revision 0 would mean the present. */
        slot->is_complete = true;
        end_read(c, DKV_OK);
    } else if (slot->range.kind == KV_RANGE_KEY) {
        service_read_key(c->t->op, slot->range.key, c->revision, on_key);
    } else {
        read_piece(c, slot);
    }
    c->is_starting = false;
    return c->has_ended;
}

void txn__free_cache(struct service_txn *t)
{
    struct txn_cache *c = t->cache;

    if (c == NULL)
        return;
    for (size_t i = 0; i < c->slot_count; i++)
        buf_fini(&c->slots[i].items);
    dkv_assert(c->service->txn_cache_bytes >= c->bytes);
    c->service->txn_cache_bytes -= c->bytes;
    free(c->slots);
    service_range_fini(&c->piece);
    free(c);
    t->cache = NULL;
}

static void advance(struct txn_cache *c)
{
    struct service_op *op = c->t->op;
    service_done_fn *done = c->done;
    struct kv_result result;
    int status = DKV_PENDING;

    while (status == DKV_PENDING) {
        for (; c->status == DKV_OK && c->at < c->slot_count; c->at++) {
            if (c->slots[c->at].wanted > 0 && !read_slot(c, &c->slots[c->at]))
                return;
        }
        c->at = 0;
        status = c->status == DKV_OK ? run(c, NULL, &result) : c->status;
    }
    if (status == DKV_OK)
        status = show(c, &result);
    /* A storage that has missed its deadline may still use the piece. */
    if (!op->is_held)
        txn__free_cache(c->t);
    done(op, status);
}

void txn__evaluate(struct service_txn *t, uint64_t revision, service_done_fn *done)
{
    struct txn_cache *c = xcalloc(1, sizeof(*c));

    dkv_assert(t->op->compound == t && !t->op->is_held);
    txn__free_cache(t);
    t->cache = c;
    c->source = (struct kv_source){.get = source_get, .scan = source_scan};
    c->service = t->op->service;
    c->t = t;
    c->done = done;
    c->revision = revision;
    c->bytes_max = t->read_bytes_max != 0 ? t->read_bytes_max : READ_BYTES_DEFAULT;
    plan(c);
    advance(c);
}
