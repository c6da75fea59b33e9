/* A range of keys at a revision, in pieces.
 *
 * Each piece is one short scan, because a long one holds up the thread, and fails beside writes on
 * a storage that is a server.  The piece is copied, and then merged with the history's changes
 * of the same keys.  So it does not matter that each piece shows another moment. */
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "service/read/admission.h"
#include "service/read/history_jobs.h"

enum {
    PIECE_KEYS = 1001, /* a full page of a list, and the key that shows that there is another */
    PIECE_BYTES = 1 << 20,
    PAGE_PIECES = 8, /* A longer read is hardly that of one page. */
    /* A storage may verify the checksums of values that nobody wants. */
    PIECE_STORED_BYTES = 16 << 20,
    /* A full piece fills a turn, and short ones share it. */
    SCAN_WORK = SERVICE_TURN_BYTES_MAX / 32,
    ITEM_WORK = SERVICE_TURN_BYTES_MAX / PIECE_KEYS,
    BYTE_WORK = SERVICE_TURN_BYTES_MAX / PIECE_BYTES,
    /* Only its time shows that a scan has passed many deleted keys, or has waited for the disk. */
    SLOW_SCAN_US = 500
};

struct range_state {
    struct service_op *op;
    struct service_range *range;
    struct kv_list scan;
    struct buf position; /* The next piece begins after this key; empty: at an end of the prefix. */
    struct buf last;     /* the greatest key that the range can have */

    struct buf piece;
    size_t piece_count, piece_limit;
    size_t piece_bytes;  /* that the storage had to fetch, or the caller will see */
    size_t stored_bytes; /* with the values that were left out */
    size_t last_item;    /* its offset */
    bool is_cut;         /* The storage may have more keys of the range. */
    int status;          /* An error ends the merge. */

    uint64_t offered;             /* items of all pieces */
    size_t pieces;                /* that were begun */
    struct history_status window; /* before the first piece; only for a read of the present */
};

/* --- bounds --- */

/* Makes it the greatest key that begins with it. */
static void pad_key(struct buf *key, const struct service_range *range)
{
    size_t len = range->is_own ? KV_READER_KEY_MAX : KV_KEY_BYTES_MAX;

    dkv_assert(key->len <= len);
    memset(buf_reserve(key, len - key->len), 0xff, len - key->len);
    key->len = len;
}

/* The greatest key below a key.  A scan knows only an exclusive lower bound. */
static void set_predecessor(struct buf *to, struct dkv_slice key, const struct service_range *range)
{
    dkv_assert(key.len > 0);
    buf_set(to, key);
    if (to->data[to->len - 1] == 0) {
        to->len--;
        return;
    }
    to->data[to->len - 1]--;
    pad_key(to, range);
}

static bool has_end(const struct kv_range *keys)
{
    return keys->kind == KV_RANGE_BETWEEN && keys->end.len > 0;
}

static void set_position(struct range_state *s)
{
    const struct service_range *range = s->range;
    const struct kv_range *keys = &range->keys;
    struct dkv_slice after = reads_slice(&range->after);

    buf_reset(&s->position);
    if (range->is_reverse) {
        bool is_above = has_end(keys) && (after.len == 0 || kv_key_compare(after, keys->end) > 0);

        buf_set(&s->position, is_above ? keys->end : after);
    } else if (kv_key_compare(after, keys->key) >= 0) {
        buf_set(&s->position, after);
    } else if (keys->key.len > kv_range_prefix(keys).len) {
        set_predecessor(&s->position, keys->key, range);
    }
}

/* The scan begins within the range, so only its far end needs a check. */
static bool is_beyond_range(const struct range_state *s, struct dkv_slice key)
{
    if (s->range->is_reverse)
        return kv_key_compare(key, s->range->keys.key) < 0;
    return kv_key_compare(key, reads_slice(&s->last)) > 0;
}

static void set_bounds(struct range_state *s)
{
    const struct service_range *range = s->range;
    const struct kv_range *keys = &range->keys;

    set_position(s);
    if (has_end(keys)) {
        set_predecessor(&s->last, keys->end, range);
        return;
    }
    buf_set(&s->last, kv_range_prefix(keys));
    if (keys->kind != KV_RANGE_KEY)
        pad_key(&s->last, range);
}

/* --- pieces --- */

void reads_piece_add(struct buf *piece, struct dkv_slice key, const struct kv_record *record)
{
    const struct piece_item item = {key, *record};
    size_t len = sizeof(item) + key.len + record->value.len;
    uint8_t *to = buf_reserve(piece, len);

    memcpy(to, &item, sizeof(item));
    memcpy(to + sizeof(item), key.data, key.len);
    memcpy(to + sizeof(item) + key.len, record->value.data, record->value.len);
    piece->len += len;
}

bool reads_piece_next(const struct buf *piece, size_t *offset, struct piece_item *item_out)
{
    if (*offset == piece->len)
        return false;
    memcpy(item_out, piece->data + *offset, sizeof(*item_out));
    *offset += sizeof(*item_out);
    item_out->key.data = piece->data + *offset;
    *offset += item_out->key.len;
    item_out->record.value.data = piece->data + *offset;
    *offset += item_out->record.value.len;
    dkv_assert(*offset <= piece->len);
    return true;
}

/* --- merging a piece with the history --- */

static struct dkv_slice last_key_of_piece(const struct range_state *s)
{
    size_t offset = s->last_item;
    struct piece_item item;
    bool is_there = reads_piece_next(&s->piece, &offset, &item);

    dkv_assert(is_there);
    return item.key;
}

/* The keys that the piece covers, with those between its items. */
static struct history_keys keys_of_piece(const struct range_state *s)
{
    struct history_keys keys = {.first = s->range->keys.key,
                                .last = reads_slice(&s->last),
                                .is_reverse = s->range->is_reverse};
    struct dkv_slice *start = keys.is_reverse ? &keys.last : &keys.first;
    struct dkv_slice *end = keys.is_reverse ? &keys.first : &keys.last;
    struct dkv_slice position = reads_slice(&s->position);

    if (position.len > 0 && (!keys.is_reverse || kv_key_compare(position, keys.last) <= 0)) {
        *start = position;
        keys.skips_start = true;
    }
    if (s->is_cut)
        *end = last_key_of_piece(s);
    return keys;
}

/* False: the caller wants no more. */
static bool offer(struct range_state *s, struct dkv_slice key, struct kv_record record)
{
    struct service_range *range = s->range;

    s->offered++;
    if (range->keys_only)
        kv_record_drop_value(&record);
    range->has_more = !range->item(range, key, &record);
    if (!range->has_more)
        buf_set(&range->after, key);
    return !range->has_more;
}

static bool wants_plain_values(const struct service_range *range)
{
    return !range->keys_only && !range->stays_compressed;
}

static size_t shown_bytes(const struct service_range *range, const struct kv_record *record)
{
    return range->keys_only ? 0 : kv_record_value_len(record);
}

static bool offer_stored(struct range_state *s, struct piece_item item)
{
    if (wants_plain_values(s->range))
        s->status = values__decompress_stored(s->op->service, &item.record);
    return s->status == DKV_OK && offer(s, item.key, item.record);
}

/* The window has users' keys and own keys in one order. */
static bool offer_old(struct range_state *s, struct kv_change change)
{
    size_t bytes = change.key.len + shown_bytes(s->range, &change.old_record);

    service_spend(s->op->service, ITEM_WORK + BYTE_WORK * bytes);
    if (!change.has_old || kv_key_is_own(change.key) != s->range->is_own)
        return true;
    if (wants_plain_values(s->range))
        s->status = values__decompress_old(s->op->service, &change);
    return s->status == DKV_OK && offer(s, change.key, change.old_record);
}

/* What must be undone comes from the window or from a job.  A read of the present has neither. */
struct later_changes {
    struct history_past *past;
    const struct history_undo *undo;
    size_t offset;
};

static bool next_change(struct later_changes *later, struct kv_change *change_out)
{
    if (later->past != NULL)
        return history_past_next(later->past, change_out);
    if (later->undo == NULL || later->offset == later->undo->changes.len)
        return false;
    memcpy(change_out, later->undo->changes.data + later->offset, sizeof(*change_out));
    later->offset += sizeof(*change_out);
    return true;
}

static bool ends_piece(const struct later_changes *later, size_t work, size_t work_max)
{
    if (later->undo != NULL)
        return later->undo->is_cut && later->offset == later->undo->changes.len;
    return work + history_past_work(later->past) >= work_max;
}

static int compare(const struct range_state *s, struct dkv_slice a, struct dkv_slice b)
{
    return s->range->is_reverse ? kv_key_compare(b, a) : kv_key_compare(a, b);
}

/* True: the range goes on after s->position. */
static bool merge(struct range_state *s, struct later_changes later)
{
    struct piece_item item;
    struct kv_change change;
    size_t offset = 0, work = 0;
    size_t work_max = BUDGET_STEP + (later.past != NULL ? history_past_work(later.past) : 0);
    bool has_item = reads_piece_next(&s->piece, &offset, &item);
    bool has_change = next_change(&later, &change);

    while (has_item || has_change) {
        int order =
            has_item && has_change ? compare(s, item.key, change.key) : has_change - has_item;

        if (!(order < 0 ? offer_stored(s, item) : offer_old(s, change)))
            return false;
        if (order >= 0)
            work += BUDGET_KEY + shown_bytes(s->range, &change.old_record);
        if (order >= 0 && ends_piece(&later, work, work_max)) {
            buf_set(&s->position, change.key);
            return true;
        }
        if (order <= 0)
            has_item = reads_piece_next(&s->piece, &offset, &item);
        if (order >= 0)
            has_change = next_change(&later, &change);
    }
    if (s->is_cut)
        buf_set(&s->position, last_key_of_piece(s));
    return s->is_cut;
}

static void scan_piece(struct service_op *op);

/* One scan is atomic, but a restore may fall between two. While the window is closed, nobody knows
 * which content the storage shows. */
static bool may_mix_contents(const struct range_state *s)
{
    if (s->pieces == 1)
        return false;
    return !s->window.is_open ||
           history_get_status(service_history(s->op->service)).epoch != s->window.epoch;
}

static size_t next_piece_limit(const struct range_state *s)
{
    /* Large values have ended the piece, and those beyond the page would be read in vain. */
    if (s->piece_count < s->piece_limit && s->offered < s->range->expected)
        return min_u64(s->range->expected - s->offered, PIECE_KEYS);
    /* Many of the storage's keys may be newer than the revision. */
    return s->piece_limit < PIECE_KEYS / 4 ? 4 * s->piece_limit : PIECE_KEYS;
}

static void leave_piece(struct range_state *s, int status, bool goes_on)
{
    /* A thousand reads may wait for their next turn, and no limit counts their pieces. */
    buf_fini(&s->piece);
    if (!goes_on) {
        reads_finish_list(s->op, status != DKV_OK ? status : s->status);
        return;
    }
    s->piece_limit = next_piece_limit(s);
    /* Pages that took turns would all hold their values at once. */
    if (read_admission_limits_scans(s->op->service) && s->pieces < PAGE_PIECES)
        read_admission_continue(s->op, scan_piece);
    else
        service__defer(s->op, scan_piece);
}

static void on_files_read(struct history_job *job, int status)
{
    struct range_state *s = ((struct service_range *)job->op->query)->state;
    bool goes_on = status == DKV_OK && merge(s, (struct later_changes){.undo = &job->undo});

    leave_piece(s, status, goes_on);
}

static void end_piece(struct range_state *s, int status)
{
    struct service_op *op = s->op;
    struct history_past *past = NULL;
    bool goes_on;

    if (status == DKV_OK && op->past.revision != 0) {
        struct history_keys keys = keys_of_piece(s);

        status = history_past_open(service_history(op->service), op->past.revision, op->past.epoch,
                                   &keys, &past);
        if (status == HISTORY_ECOMPACTED) {
            history_jobs_undo(op, &keys, s->piece_limit,
                              s->range->keys_only ? HISTORY_HEADERS : HISTORY_VALUES,
                              on_files_read);
            return;
        }
    } else if (status == DKV_OK && may_mix_contents(s)) {
        status = SERVICE_EREPLACED;
    }
    goes_on = status == DKV_OK && merge(s, (struct later_changes){.past = past});
    if (past != NULL)
        service_spend(op->service, 2 * history_past_work(past));
    history_past_close(&past);
    leave_piece(s, status, goes_on);
}

/* --- scanning a piece --- */

static int on_item(struct kv_list *scan, struct dkv_slice key, const struct kv_record *record)
{
    struct range_state *s = container_of(scan, struct range_state, scan);
    struct kv_record kept = *record;

    /* The sweep may have failed the read already. */
    if (s->op->done == NULL || is_beyond_range(s, key))
        return 1;
    if (s->range->keys_only)
        kv_record_drop_value(&kept);
    s->last_item = s->piece.len;
    reads_piece_add(&s->piece, key, &kept);
    /* One key beyond the bytes of a page shows that there is another page. */
    s->is_cut = ++s->piece_count == s->piece_limit || s->piece_bytes >= PIECE_BYTES ||
                s->stored_bytes >= PIECE_STORED_BYTES;
    s->stored_bytes += record->value.len;
    /* A storage that answers later fetches the values even if they are not wanted. */
    s->piece_bytes +=
        key.len + max_u64(s->op->is_held ? record->value.len : 0, kv_record_value_len(&kept));
    return s->is_cut;
}

static void on_scan_done(struct kv_list *scan, int status)
{
    struct range_state *s = container_of(scan, struct range_state, scan);

    read_admission_end_scan(s->op->service);
    if (reads_end(s->op))
        end_piece(s, status);
}

static void scan_piece(struct service_op *op)
{
    struct service_range *range = op->query;
    struct range_state *s = range->state;
    uint64_t begun_us;
    int status;

    if (!reads_have_client(op) || !reads_may_begin(op) || !reads_prepare_past(op, scan_piece))
        return;
    if (s->pieces++ == 0 && op->past.revision == 0)
        s->window = history_get_status(service_history(op->service));
    buf_reset(&s->piece);
    s->piece_count = s->piece_bytes = s->stored_bytes = 0;
    s->is_cut = false;
    s->scan.keys_only = range->keys_only;
    s->scan.is_reverse = range->is_reverse;
    s->scan.item = on_item;
    s->scan.done = on_scan_done;
    s->scan.deadline_ms = reads_deadline_ms(op);
    begun_us = service__now_us(op->service);
    status = (range->is_own ? kv_reader_list_own : kv_reader_list)(
        op->service->backend->reader, &s->scan, kv_range_prefix(&range->keys),
        reads_slice(&s->position), s->piece_limit);
    if (status == DKV_PENDING || service__now_us(op->service) - begun_us >= SLOW_SCAN_US)
        service_fill_turn(op->service);
    if (status == DKV_PENDING) {
        read_admission_begin_scan(op->service);
        reads_wait(op);
        return;
    }
    service_spend(op->service, SCAN_WORK + ITEM_WORK * s->piece_count + BYTE_WORK * s->piece_bytes +
                                   s->stored_bytes);
    end_piece(s, status);
}

static void begin_range(struct service_op *op, struct service_range *range)
{
    struct range_state *s = range->state != NULL ? range->state : xcalloc(1, sizeof(*s));

    dkv_assert(range->item != NULL && range->after.len <= KV_READER_KEY_MAX);
    dkv_assert(range->keys.key.len <= KV_KEY_BYTES_MAX && range->keys.end.len <= KV_KEY_BYTES_MAX);
    dkv_assert(!range->is_reverse || range->keys.kind != KV_RANGE_KEY);
    op->query = range;
    op->is_list = true;
    range->state = s;
    range->has_more = false;
    s->op = op;
    s->offered = s->pieces = 0;
    s->status = DKV_OK;
    s->range = range;
    s->piece_limit =
        range->expected > 0 && range->expected < PIECE_KEYS ? range->expected : PIECE_KEYS;
    set_bounds(s);
    reads_begin_past(op, range->revision);
}

void reads_range_now(struct service_op *op, struct service_range *range)
{
    begin_range(op, range);
    scan_piece(op);
}

void service_read_range(struct service_op *op, struct service_range *range, service_done_fn *done)
{
    service__begin(op, done);
    begin_range(op, range);
    service__defer(op, scan_piece);
}

void service_range_fini(struct service_range *range)
{
    buf_fini(&range->after);
    if (range->state == NULL)
        return;
    buf_fini(&range->state->position);
    buf_fini(&range->state->last);
    buf_fini(&range->state->piece);
    free(range->state);
    range->state = NULL;
}
