#include "archive/format.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "base/assert.h"
#include "base/error.h"
#include "base/hex.h"
#include "base/slice.h"

#define MAGIC "DKVARCH\n"
#define HEX   "%016" PRIx64

enum { MAGIC_BYTES = 8, HEAD_BYTES = 12, CHECKSUM_BYTES = 8, ID_DIGITS = 32 };
enum { CLAIM_RANGE = 1 << 20, RANDOM_RANGE = 1 << 12, NEXT_CLAIMS = 16 };

static const char *const REASONS[] = {[ARCHIVE_ELECTION] = "election",
                                      [ARCHIVE_BOOTSTRAP] = "bootstrap",
                                      [ARCHIVE_TAKEOVER] = "takeover",
                                      [ARCHIVE_CHALLENGE] = "challenge"};

/* --- names --- */

bool archive_id_equal(const struct archive_id *a, const struct archive_id *b)
{
    return memcmp(a->bytes, b->bytes, sizeof(a->bytes)) == 0;
}

void archive_id_format(const struct archive_id *id, char text_out[ARCHIVE_ID_TEXT_SIZE])
{
    (void)hex_format(id->bytes, sizeof(id->bytes), text_out);
}

static bool take_id(const char *text, struct archive_id *id_out)
{
    if (strspn(text, "0123456789abcdefABCDEF") != ID_DIGITS)
        return false;
    for (size_t i = 0; i < sizeof(id_out->bytes); i++)
        id_out->bytes[i] = (uint8_t)strtoul((char[]){text[2 * i], text[2 * i + 1], '\0'}, NULL, 16);
    return true;
}

bool archive_id_parse(const char *text, struct archive_id *id_out)
{
    return take_id(text, id_out) && text[ID_DIGITS] == '\0';
}

uint64_t archive_nonce_make(uint64_t time_s, uint64_t claim, uint64_t random)
{
    return time_s << 32 | (claim % CLAIM_RANGE * RANDOM_RANGE + random % RANDOM_RANGE);
}

bool archive_nonce_follows(uint64_t nonce, uint64_t claim)
{
    return claim != 0 && (nonce / RANDOM_RANGE - claim - 1) % CLAIM_RANGE < NEXT_CLAIMS;
}

void archive_name_format(const struct archive_name *name, char text_out[ARCHIVE_NAME_MAX])
{
    char id[ARCHIVE_ID_TEXT_SIZE];

    archive_id_format(&name->timeline, id);
    if (name->kind == ARCHIVE_CLAIM)
        (void)snprintf(text_out, ARCHIVE_NAME_MAX, ARCHIVE_CLAIMS HEX "-" HEX "-%s-%s", name->index,
                       name->nonce, id, REASONS[name->reason]);
    else if (name->kind == ARCHIVE_SEGMENT)
        (void)snprintf(text_out, ARCHIVE_NAME_MAX, "%s/log/" HEX "-" HEX "-" HEX, id, name->index,
                       name->first, name->nonce);
    else if (name->kind == ARCHIVE_PART)
        (void)snprintf(text_out, ARCHIVE_NAME_MAX, "%s/base/" HEX "-" HEX "/" HEX, id, name->index,
                       name->nonce, name->part);
    else
        (void)snprintf(text_out, ARCHIVE_NAME_MAX, "%s/base/" HEX "-" HEX "/done", id, name->index,
                       name->nonce);
}

/* It also skips the separator after the number. */
static uint64_t take_number(const char **at)
{
    char *end;
    uint64_t number = strtoull(*at, &end, 16);

    *at = *end == '\0' ? end : end + 1;
    return number;
}

static void take_claim(const char *at, struct archive_name *name)
{
    name->kind = ARCHIVE_CLAIM;
    name->index = take_number(&at);
    name->nonce = take_number(&at);
    (void)take_id(at, &name->timeline);
    while (name->reason < ARCHIVE_CHALLENGE && strstr(at, REASONS[name->reason]) == NULL)
        name->reason++;
}

/* Parsing is lenient, because only a name that formats to the same text is accepted. */
bool archive_name_parse(const char *text, struct archive_name *name_out)
{
    struct archive_name name = {0};
    const char *at = take_id(text, &name.timeline) ? text + ID_DIGITS : text;
    char canonical[ARCHIVE_NAME_MAX];

    if (text_skip(&at, ARCHIVE_CLAIMS)) {
        take_claim(at, &name);
    } else if (text_skip(&at, "/log/")) {
        name.kind = ARCHIVE_SEGMENT;
        name.index = take_number(&at);
        name.first = take_number(&at);
        name.nonce = take_number(&at);
        if (name.first == 0 || name.first > name.index)
            return false;
    } else if (text_skip(&at, "/base/")) {
        name.index = take_number(&at);
        name.nonce = take_number(&at);
        name.kind = strcmp(at, "done") == 0 ? ARCHIVE_DONE : ARCHIVE_PART;
        name.part = name.kind == ARCHIVE_PART ? take_number(&at) : 0;
    }
    archive_name_format(&name, canonical);
    *name_out = name;
    return name.index != 0 && name.index <= RAFT_NUMBER_MAX && strcmp(canonical, text) == 0;
}

/* --- all objects --- */

static uint64_t checksum(const uint8_t *data, size_t len, const char *name)
{
    return XXH3_64bits_withSeed(data, len, XXH3_64bits(name, strlen(name)));
}

void archive_object_begin(struct buf *object)
{
    buf_reset(object);
    buf_add(object, MAGIC, MAGIC_BYTES);
    buf_add_u32(object, ARCHIVE_VERSION);
}

void archive_object_seal(struct buf *object, const char *name)
{
    dkv_assert(object->len >= HEAD_BYTES && object->len + CHECKSUM_BYTES <= ARCHIVE_OBJECT_MAX);
    buf_add_u64(object, checksum(object->data, object->len, name));
}

int archive_object_open(const struct buf *object, const char *name, struct dkv_slice *body_out,
                        struct dkv_error *err)
{
    size_t len;
    uint32_t version;

    if (object->len < HEAD_BYTES + CHECKSUM_BYTES || memcmp(object->data, MAGIC, MAGIC_BYTES) != 0)
        return dkv_error_set(err, DKV_ECORRUPT, "it is no object of a dkv archive");
    len = object->len - CHECKSUM_BYTES;
    if (get_u64(object->data + len) != checksum(object->data, len, name))
        return dkv_error_set(err, DKV_ECORRUPT, "it was cut, altered or renamed");
    version = get_u32(object->data + MAGIC_BYTES);
    if (version != ARCHIVE_VERSION)
        return dkv_error_set(err, DKV_ENOTSUP, "it has format %u, and this version of dkv reads %d",
                             version, ARCHIVE_VERSION);
    *body_out = (struct dkv_slice){object->data + HEAD_BYTES, len - HEAD_BYTES};
    return DKV_OK;
}

/* --- segments --- */

void archive_add_entry(struct buf *object, const struct raft_entry *entry)
{
    buf_add_u8(object, (uint8_t)entry->type);
    buf_add_u64(object, entry->term);
    buf_add_u32(object, entry->len);
    buf_add(object, entry->data, entry->len);
}

void archive_add_stamp(struct buf *object, const struct archive_stamp *stamp)
{
    buf_add_u64(object, stamp->index);
    buf_add_u64(object, stamp->time_us);
    buf_add_u64(object, stamp->mark);
}

bool archive_next_entry(struct archive_segment *segment, struct raft_entry *entry_out)
{
    struct decoder *d = &segment->entries;

    *entry_out = (struct raft_entry){.index = segment->next++};
    entry_out->type = decoder_u8(d);
    entry_out->term = decoder_u64(d);
    entry_out->len = decoder_u32(d);
    entry_out->data = decoder_bytes(d, entry_out->len);
    return !d->failed;
}

struct kv_trailer archive_entry_trailer(const struct raft_entry *entry)
{
    struct kv_trailer trailer;
    unsigned version;
    size_t len;

    if (entry->type != RAFT_ENTRY_DATA ||
        !kv_trailer_split(entry->data, entry->len, &trailer, &len, &version))
        return (struct kv_trailer){0};
    return trailer;
}

bool archive_next_stamp(struct archive_segment *segment, struct archive_stamp *stamp_out)
{
    struct decoder *d = &segment->stamps;

    stamp_out->index = decoder_u64(d);
    stamp_out->time_us = decoder_u64(d);
    stamp_out->mark = decoder_u64(d);
    return !d->failed;
}

bool archive_segment_decode(struct dkv_slice body, const struct archive_name *name,
                            struct archive_segment *segment_out)
{
    struct archive_segment walk = {.next = name->first};
    struct archive_stamp stamp;
    struct raft_entry entry;

    dkv_assert(name->kind == ARCHIVE_SEGMENT);
    walk.entries = decoder_of(body.data, body.len);
    *segment_out = walk;
    while (walk.next <= name->index) {
        if (!archive_next_entry(&walk, &entry) || entry.type < RAFT_ENTRY_DATA ||
            entry.type > RAFT_ENTRY_NOOP)
            return false;
        segment_out->last_term = entry.term;
    }
    segment_out->entries.end = walk.entries.at;
    segment_out->stamps = walk.stamps = walk.entries;
    for (raft_index least = name->first; decoder_left(&walk.stamps) > 0; least = stamp.index + 1) {
        if (!archive_next_stamp(&walk, &stamp) || stamp.index < least || stamp.index > name->index)
            return false;
    }
    return true;
}

/* --- bases --- */

void archive_add_base(struct buf *object, const struct archive_base *base)
{
    uint8_t state[KV_STATE_BYTES_MAX];

    buf_add_u64(object, base->time_us);
    buf_add_u64(object, base->parts);
    buf_add_u64(object, base->bytes);
    buf_add_u64(object, base->restore_index);
    buf_add_u64(object, base->restore_us);
    buf_add_u64(object, base->began_us);
    buf_add(object, base->parent.bytes, sizeof(base->parent.bytes));
    buf_add_u64(object, base->parent_index);
    kv_state_encode(state, &base->state, &(struct kv_home){0});
    buf_add(object, state, kv_state_size(&base->state));
}

int archive_base_decode(struct dkv_slice body, const struct archive_name *name,
                        struct archive_base *base_out)
{
    const uint8_t *parent;
    struct decoder d;
    int status;

    dkv_assert(name->kind == ARCHIVE_DONE);
    d = decoder_of(body.data, body.len);
    *base_out = (struct archive_base){.state.index = name->index};
    base_out->time_us = decoder_u64(&d);
    base_out->parts = decoder_u64(&d);
    base_out->bytes = decoder_u64(&d);
    base_out->restore_index = decoder_u64(&d);
    base_out->restore_us = decoder_u64(&d);
    base_out->began_us = decoder_u64(&d);
    parent = decoder_bytes(&d, sizeof(base_out->parent.bytes));
    base_out->parent_index = decoder_u64(&d);
    if (parent == NULL || d.failed)
        return DKV_ECORRUPT;
    memcpy(base_out->parent.bytes, parent, sizeof(base_out->parent.bytes));
    status = kv_state_decode((struct dkv_slice){d.at, decoder_left(&d)}, &(struct kv_home){0},
                             &base_out->state);
    if (status == DKV_ENOTSUP)
        return status;
    return status == DKV_OK && base_out->state.base <= RAFT_NUMBER_MAX ? DKV_OK : DKV_ECORRUPT;
}
