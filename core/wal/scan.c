/* What a start makes of a segment: every record is judged, and a bad one is either a torn end or damage.
 *
 * In each segment records follow each other at known places, so the first place where neither the
 * header in front of the payload nor its copy in the header zone verifies is where the segment's
 * log ends, rightly or not.  It is the normal end if both places are untouched: that of the copy is
 * blank, and the other has the fingerprint that the last batch has recorded.  If they are not, or
 * if the last batch is incomplete, something was torn: harmless in the last segment above the
 * durable mark (docs/internals/decisions/0009-torn-end.md).  Everything else is damage.  Where only a payload
 * is damaged the walk goes on, and the entry is a hole. */
#include "wal/scan.h"

#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/blob.h"
#include "base/mem.h"

#define UNREADABLE "the disk cannot read all of this file (I/O error)"

int wal__scan_fault(struct scan *s, raft_index from, const char *what)
{
    s->fault = what;
    s->fault_from = from;
    return DKV_ECORRUPT;
}

static uint64_t slot_offset(uint32_t slot)
{
    return WAL__ZONE_OFFSET + (uint64_t)slot * WAL__RECORD_HEADER;
}

/* The header due at s->at: from its place, else from its copy. */
static const uint8_t *header_at(struct scan *s)
{
    return wal__view_at(&s->view, s->at, WAL__RECORD_HEADER);
}

static const uint8_t *copy_at(struct scan *s, uint32_t slot)
{
    return slot < wal__slots(s->view.size)
               ? wal__view_at(&s->view, slot_offset(slot), WAL__RECORD_HEADER)
               : NULL;
}

static bool is_due(const struct scan *s, const uint8_t *header, uint64_t offset,
                   struct wal__record *record_out)
{
    return header != NULL &&
           wal__record_decode(header, s->segment->super.salt, offset, record_out) &&
           (uint64_t)record_out->data_offset * 8 == s->at;
}

static bool find_header(struct scan *s, struct wal__record *record_out)
{
    return is_due(s, header_at(s), s->at, record_out) ||
           is_due(s, copy_at(s, s->slot), slot_offset(s->slot), record_out);
}

static bool payload_is_good(const struct scan *s, const struct wal__record *r, const void *payload)
{
    return payload != NULL && wal__payload_sum(payload, r->data_len, r->index, r->term,
                                               s->segment->super.salt) == r->data_sum;
}

/* The entry that the segment has next, or had. */
static raft_index next_of(const struct wal__segment *segment)
{
    return segment->first == 0 ? segment->super.first_index : segment->first + segment->count;
}

/* out->last_index is never below the base, also if the segments end before it. */
bool wal__scan_ends_early(const struct scan *s)
{
    return s->out->last_index < s->mark ||
           (s->segment != NULL && next_of(s->segment) <= s->out->base_index);
}

static bool fits(const struct scan *s, const struct wal__record *r)
{
    if (r->chain != wal__chain(s->chain, r))
        return false;
    return r->type >= WAL__RECORD_MARK || r->index == next_of(s->segment);
}

static void note_beyond(struct beyond *b, const struct wal__record *r)
{
    uint64_t end = (uint64_t)r->data_offset * 8 + WAL__RECORD_HEADER + wal__pad8(r->data_len);

    if (end > b->end) {
        b->end = end;
        b->residue = r->residue;
        b->ends_batch = r->batch_pos + 1 == r->batch_count;
    }
    b->is_there = true;
    b->batch_seq = r->batch_seq > b->batch_seq ? r->batch_seq : b->batch_seq;
    b->mark = r->durable_mark > b->mark ? r->durable_mark : b->mark;
    if (r->type < WAL__RECORD_MARK && r->index > b->index) {
        b->index = r->index;
        b->term = r->term;
    }
}

/* Nothing was written behind the reach; a walk that got further proves that it is an old one. */
struct beyond wal__scan_beyond(struct scan *s, const struct wal__super *super)
{
    uint64_t size = s->view.size, reach = super->reach;
    struct beyond b = {.is_there = false};
    struct wal__record r;
    const uint8_t *at;

    if (s->at > wal__data_end(size, reach) || slot_offset(s->slot) > wal__slots_end(size, reach))
        reach = 0;
    for (uint32_t slot = s->slot; slot_offset(slot) < wal__slots_end(size, reach); slot++) {
        at = copy_at(s, slot);
        if (at != NULL && wal__record_decode(at, super->salt, slot_offset(slot), &r))
            note_beyond(&b, &r);
    }
    for (uint64_t to = wal__pad_block(s->at); to < wal__data_end(size, reach); to += WAL__BLOCK) {
        at = wal__view_at(&s->view, to, WAL__RECORD_HEADER);
        if (at != NULL && wal__record_decode(at, super->salt, to, &r))
            note_beyond(&b, &r);
    }
    return b;
}

/* Is there a record of a later batch beyond the place where the log seems to end? */
static bool has_later_batch(const struct scan *s, const struct beyond *b)
{
    return b->batch_seq > (s->batch_left > 0 ? s->batch_seq : s->batch_seq + 1);
}

static bool is_blank(const uint8_t *header)
{
    return header == NULL || wal__is_blank(header, WAL__RECORD_HEADER);
}

static bool is_clean_end(struct scan *s)
{
    return s->batch_left == 0 && is_blank(copy_at(s, s->slot)) &&
           wal__view_is_untouched(&s->view, s->at, s->residue);
}

static void note_run(struct scan *s, raft_index index, raft_term term)
{
    struct wal_recovery *out = s->out;

    if (out->runs_count > 0 && out->runs[out->runs_count - 1].term == term)
        return;
    out->runs = array_reserve(out->runs, out->runs_count, &s->runs_cap, sizeof(out->runs[0]));
    out->runs[out->runs_count++] = (struct raft_run){index, term};
}

static void note_config(struct scan *s, const struct wal__record *r, const void *data)
{
    struct wal_recovery *out = s->out;
    void *payload = xmalloc(r->data_len);

    memcpy(payload, data, r->data_len);
    out->configs =
        array_reserve(out->configs, out->configs_count, &s->configs_cap, sizeof(out->configs[0]));
    out->configs[out->configs_count++] = (struct raft_entry){
        .index = r->index, .term = r->term, .type = r->type, .len = r->data_len, .data = payload};
}

/* payload may be NULL, but not for members that count. */
static void take_record(struct scan *s, const struct wal__record *r, const void *payload)
{
    s->chain = r->chain;
    s->residue = r->residue;
    s->batch_seq = r->batch_seq;
    s->batch_left = (uint16_t)(r->batch_count - r->batch_pos - 1);
    s->mark = max_u64(s->mark, r->durable_mark);
    s->out->is_sealed = r->type == WAL__RECORD_SEAL;
    if (r->type < WAL__RECORD_MARK) {
        wal__segment_add(s->segment, r->index, s->at);
        if (r->index > s->out->base_index) {
            note_run(s, r->index, r->term);
            if (r->type == RAFT_ENTRY_CONFIG)
                note_config(s, r, payload);
            s->out->last_index = r->index;
        }
    }
    s->slot++;
    s->at += WAL__RECORD_HEADER + wal__pad8(r->data_len);
    if (s->batch_left == 0)
        s->at = wal__pad_block(s->at);
    s->segment->data_end = s->at;
    s->segment->slots_used = s->slot;
}

/* Entries from `from` on were replaced by a later segment. */
static void forget_from(struct scan *s, raft_index from)
{
    struct wal_recovery *out = s->out;

    while (out->runs_count > 0 && out->runs[out->runs_count - 1].first >= from)
        out->runs_count--;
    while (out->configs_count > 0 && out->configs[out->configs_count - 1].index >= from)
        free((void *)(uintptr_t)out->configs[--out->configs_count].data);
    if (out->last_index >= from)
        out->last_index = from - 1 > out->base_index ? from - 1 : out->base_index;
    for (uint32_t i = 0; i < s->w->segments_count; i++)
        wal__segment_cut(&s->w->segments[i], from);
    wal__keep_holes(s->w, 0, from - 1);
}

/* A mark is written and not synced, so the power can go when the batch after it is on disk and the
 * mark is not, or in part: that batch was never synced, or it or a later one would say that more is
 * durable.  For the same reason what is missing was a mark: it held no entry that had been synced. */
static bool lacks_a_mark(const struct scan *s, const struct beyond *b, raft_index next)
{
    return s->batch_left == 0 && b->batch_seq == s->batch_seq + 2 && b->mark < next;
}

static void note_torn(struct scan *s, raft_index index)
{
    s->out->torn_index = max_u64(s->out->torn_index, index);
}

/* Every header says how many records its batch has, and they are consecutive entries. */
static void cut_off(struct scan *s, const struct beyond *b, raft_index next)
{
    s->out->tail_unknown = true;
    note_torn(s, b->index);
    if (s->batch_left > 0)
        note_torn(s, next - 1 + s->batch_left);
}

/* A change of members is synced before it is applied, so its batch was not torn.  If it were cut off
 * as such, the log would begin again after the storage, with the members from before. */
static bool has_applied_config(struct scan *s)
{
    uint64_t at = s->at;
    struct wal__record r;

    for (uint32_t slot = s->slot; slot < wal__slots(s->view.size); slot++) {
        const uint8_t *header = at == 0 ? NULL : wal__view_at(&s->view, at, WAL__RECORD_HEADER);
        const uint8_t *copy;

        if (header == NULL || !wal__record_decode(header, s->segment->super.salt, at, &r)) {
            at = 0;
            copy = copy_at(s, slot);
            if (copy == NULL ||
                !wal__record_decode(copy, s->segment->super.salt, slot_offset(slot), &r))
                continue;
        }
        if (r.type == RAFT_ENTRY_CONFIG && r.index <= s->w->config.storage_index)
            return true;
        at = (uint64_t)r.data_offset * 8 + WAL__RECORD_HEADER + wal__pad8(r.data_len);
    }
    return false;
}

static int end_of_segment(struct scan *s, bool is_last)
{
    raft_index next = next_of(s->segment);
    struct beyond b = wal__scan_beyond(s, &s->segment->super);

    if (is_clean_end(s) && !b.is_there)
        return DKV_OK;
    if (s->view.is_unreadable)
        return wal__scan_fault(s, next, UNREADABLE);
    if (has_later_batch(s, &b) && !lacks_a_mark(s, &b, next))
        return wal__scan_fault(s, next, "a record is missing, and later ones are there");
    if (!is_last)
        return wal__scan_fault(s, next, "a record is corrupted in the middle of the log");
    /* The copies of headers share a block, and the power may have gone while it was written. */
    if (s->out->is_sealed && (b.is_there || !is_blank(header_at(s))))
        return wal__scan_fault(s, next, "there is something behind the seal");
    if (s->out->is_sealed)
        return DKV_OK;
    if (!s->w->config.is_alone && next <= s->w->config.storage_index && has_applied_config(s))
        return wal__scan_fault(s, next,
                               "a record is corrupted beside an applied change of members");
    cut_off(s, &b, next);
    return DKV_OK;
}

/* A header that verifies and a payload that does not: torn if this is the batch that was being
 * written when the machine stopped, damage if anything says that it had been synced. */
static bool was_synced(struct scan *s, const struct wal__record *r, bool is_last)
{
    if (!is_last || r->index <= s->mark || r->index <= s->out->base_index)
        return true;
    if (s->last_batch_seq == 0)
        s->last_batch_seq = wal__scan_beyond(s, &s->segment->super).batch_seq;
    return s->view.is_unreadable ||
           has_later_batch(s, &(struct beyond){.batch_seq = s->last_batch_seq});
}

/* False if the log cannot go on behind this entry: it has too many holes, or it says who the members are. */
static bool take_damaged(struct scan *s, const struct wal__record *r)
{
    struct wal__hole *hole = NULL;
    struct raft_entry copy = {.owner = NULL};
    bool is_filled;

    if (r->index <= s->out->base_index) {
        take_record(s, r, NULL); /* nobody needs it any more */
        return true;
    }
    is_filled = wal__read_filling(s->w, &(struct wal__hole){.index = r->index, .term = r->term},
                                  &copy) == DKV_OK &&
                copy.len == r->data_len && payload_is_good(s, r, copy.data);
    if (is_filled || r->type == RAFT_ENTRY_DATA)
        hole = wal__add_hole(s->w, r->index, r->term);
    if (hole != NULL) {
        hole->is_filled = is_filled;
        take_record(s, r, copy.data);
    }
    blob_unref(copy.owner);
    return hole != NULL;
}

static int torn_record(struct scan *s, const struct wal__record *r)
{
    s->batch_seq = r->batch_seq;
    s->batch_left = (uint16_t)(r->batch_count - r->batch_pos);
    if (r->type < WAL__RECORD_MARK)
        note_torn(s, r->index + s->batch_left - 1);
    return end_of_segment(s, true);
}

int wal__scan_records(struct scan *s, bool is_last, raft_index last_needed)
{
    struct wal__record r;
    const uint8_t *payload;

    while (next_of(s->segment) <= last_needed) {
        if (!find_header(s, &r))
            return end_of_segment(s, is_last);
        if (!fits(s, &r))
            return wal__scan_fault(s, r.index, "a record is out of its order");
        payload = wal__view_at(&s->view, s->at + WAL__RECORD_HEADER, r.data_len);
        if (payload_is_good(s, &r, payload))
            take_record(s, &r, payload);
        else if (!was_synced(s, &r, is_last))
            return torn_record(s, &r);
        else if (payload == NULL || !take_damaged(s, &r))
            return wal__scan_fault(
                s, r.index,
                s->view.is_unreadable ? UNREADABLE : "the payload does not match its checksum");
    }
    return DKV_OK;
}

/* What was durable before it replaces what earlier ones have; what it had from the beginning was durable
 * when it got its name. */
void wal__scan_begin(struct scan *s, const struct wal__super *super)
{
    if (s->mark >= super->first_index)
        s->mark = super->first_index - 1;
    s->mark = max_u64(s->mark, super->durable);
    forget_from(s, super->first_index);
    s->segment = wal__add_segment(s->w, super);
    s->at = wal__data_offset(s->view.size);
    s->slot = s->chain = s->residue = s->batch_seq = s->last_batch_seq = 0;
    s->batch_left = 0;
    s->out->is_sealed = false;
}
