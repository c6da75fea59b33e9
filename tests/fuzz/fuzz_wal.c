/* Any damage to the files of a log: each four bytes of the input change one byte, wipe a block,
 * exchange two blocks, make one unreadable or remove a file.
 * A start must end, with a log or with a refusal, and every entry that it gives must be one that was written.
 * What a node that is alone refuses is tried as one of a cluster.
 * A log that takes new entries behind the damage is not cut again.
 *
 * Damage never passes a checksum.  So an input that begins with FORGED changes fields and makes the sums fit.
 * Then the entries may be any, but they must still form a log. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "base/assert.h"
#include "base/blob.h"
#include "base/codec.h"
#include "env_test.h"
#include "fs_mem.h"
#include "wal/format.h"
#include "wal/wal.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { SEGMENT = 64 << 10, BATCHES = 60, BATCH = 5, BLOCK = 4096, FILES_MAX = 16 };
enum { FORGED = 0xff, BASE_FIXED = 88 /* core/wal/base.c */ };

static bool is_forged;

static const struct wal_identity identity = {{1, 2, 3}, 7, 8};

struct files {
    char path[FILES_MAX][64];
    unsigned count;
};

static void ignore_ticket(void *ctx, uint64_t ticket)
{
    (void)ctx;
    (void)ticket;
}

static void ignore_reset(void *ctx)
{
    (void)ctx;
}

static int open_wal(struct env_test *e, bool is_alone, struct wal **wal_out,
                    struct wal_recovery *recovery_out)
{
    struct wal_config config = {.env = &e->env,
                                .identity = identity,
                                .segment_bytes = SEGMENT,
                                .spare_segments = 2,
                                .is_alone = is_alone,
                                .on_durable = ignore_ticket,
                                .on_vote = ignore_ticket,
                                .on_reset = ignore_reset};
    struct dkv_error err = {0};
    int status = wal_open(&config, wal_out, recovery_out, &err);

    dkv_assert(status == DKV_OK || err.text[0] != '\0');
    return status;
}

static uint8_t byte_of(raft_index index, raft_term term)
{
    return (uint8_t)(index * 31 + term * 7);
}

static uint32_t length_of(raft_index index)
{
    return (uint32_t)(index * 37 % 300);
}

/* A log of several segments, truncated and cut, closed in order. */
static struct fs *make_image(void)
{
    struct fs *fs = fs_mem_new();
    struct env_test e;
    struct wal *w;
    struct wal_recovery r;
    static uint8_t payloads[BATCH][300];
    raft_index last = 0;

    env_test_init(&e, fs, 1);
    dkv_assert(open_wal(&e, true, &w, &r) == DKV_OK);
    wal_recovery_fini(&r);
    for (uint64_t b = 1; b <= BATCHES; b++) {
        struct raft_hard_state hard = {.term = 1 + b / 10, .vote = 1};
        struct raft_entry entries[BATCH];
        struct wal_batch batch = {
            .ticket = b, .hard = b % 10 <= 1 ? &hard : NULL, .entries = entries, .count = BATCH};

        if (b % 20 == 0) {
            batch.truncate_from = last - 3;
            last = batch.truncate_from - 1;
        }
        for (uint32_t i = 0; i < BATCH; i++) {
            last++;
            memset(payloads[i], byte_of(last, hard.term), length_of(last));
            entries[i] = (struct raft_entry){.index = last,
                                             .term = hard.term,
                                             .type = RAFT_ENTRY_DATA,
                                             .len = length_of(last),
                                             .data = payloads[i]};
        }
        wal_submit(w, &batch);
        env_test_run(&e);
    }
    wal_compact(w, 30, 1, "members", 7);
    env_test_run(&e);
    wal_close(&w);
    return fs;
}

static int note_file(void *ctx, const char *name)
{
    struct files *files = ctx;

    if (files->count < FILES_MAX && strstr(name, ".spare") == NULL)
        (void)snprintf(files->path[files->count++], sizeof(files->path[0]), "wal/%.50s", name);
    return 0;
}

static int by_text(const void *a, const void *b)
{
    return strcmp(a, b);
}

static void damage(struct fs *fs, const struct files *files, const uint8_t edit[4])
{
    const char *path = files->path[(edit[0] >> 3) % files->count];
    uint8_t *bytes, saved[BLOCK];
    size_t len = 0, at, other;

    bytes = fs_mem_bytes(fs, path, &len);
    if (bytes == NULL || len < 2 * BLOCK)
        return;
    /* What is written stands at the starts of blocks; the zone of headers is packed. */
    at = (edit[1] % (len / BLOCK)) * BLOCK + edit[2];
    other = (edit[2] % (len / BLOCK)) * BLOCK;
    switch (edit[0] & 7) {
    case 0:
        memset(bytes + at / BLOCK * BLOCK, 0, BLOCK);
        break;
    case 1:
        at = at / BLOCK * BLOCK;
        memcpy(saved, bytes + at, BLOCK);
        memcpy(bytes + at, bytes + other, BLOCK);
        memcpy(bytes + other, saved, BLOCK);
        break;
    case 2:
        if (edit[3] > 240)
            (void)fs->ops->remove(fs, path);
        break;
    case 4:
        bytes[at / BLOCK * BLOCK + edit[2] * 16u + edit[3] % 16u] ^= edit[3];
        break;
    case 5:
        fs_mem_make_unreadable(fs, path, at, 1);
        break;
    default:
        bytes[at] ^= edit[3];
    }
}

/* --- sums that fit --- */

/* One byte changes, or a whole number becomes the least or the greatest. */
static void forge_field(uint8_t *fields, size_t at, uint8_t how)
{
    if (how == 0 || how == 0xff)
        memset(fields + at / 8 * 8, how, 8);
    else
        fields[at] ^= how;
}

static void forge_base(uint8_t *file, size_t len, const uint8_t edit[4])
{
    for (uint64_t i = edit[1] % 2u; i < 2; i++) {
        uint8_t *copy = file + i * len / 2;
        size_t summed;

        forge_field(copy, edit[2] % BASE_FIXED, edit[3]);
        summed = (size_t)BASE_FIXED + get_u32(copy + BASE_FIXED - 8);
        if (summed + 8 <= len / 2)
            put_u64(copy + summed, XXH3_64bits_withSeed(copy, summed, i));
    }
}

static void forge_super(uint8_t *file, const uint8_t edit[4])
{
    uint8_t *copy = file + BLOCK;

    forge_field(copy, edit[2] % WAL__SUPER_BYTES, edit[3]);
    put_u64(copy + WAL__SUPER_BYTES - 8, XXH3_64bits(copy, WAL__SUPER_BYTES - 8));
}

/* Both copies of one header change, and the chain of all that follow. */
static void forge_record(uint8_t *file, size_t len, const uint8_t edit[4])
{
    struct wal__super super;
    struct wal__record r = {0};
    uint32_t chain = 0;

    if (wal__super_choose(file, &super) != DKV_OK)
        return;
    for (size_t slot = 0; slot < wal__slots(len); slot++) {
        size_t copy = WAL__ZONE_OFFSET + slot * WAL__RECORD_HEADER, at;

        if (!wal__record_decode(file + copy, super.salt, copy, &r))
            return;
        at = (size_t)r.data_offset * 8;
        if (at + WAL__RECORD_HEADER > len)
            return;
        if (slot == edit[1] % 64u)
            forge_field((uint8_t *)&r, edit[2] % sizeof(r), edit[3]);
        if (slot == edit[1] % 64u && edit[1] < 128 && at + WAL__RECORD_HEADER + r.data_len <= len)
            r.data_sum = wal__payload_sum(file + at + WAL__RECORD_HEADER, r.data_len, r.index,
                                          r.term, super.salt);
        r.chain = chain = wal__chain(chain, &r);
        wal__record_encode(file + copy, &r, super.salt, copy);
        wal__record_encode(file + at, &r, super.salt, at);
    }
}

/* The vote file has a target of its own. */
static void forge(struct fs *fs, const struct files *files, const uint8_t edit[4])
{
    const char *path = files->path[(edit[0] >> 3) % files->count];
    size_t len = 0;
    uint8_t *file = fs_mem_bytes(fs, path, &len);

    if (file == NULL || (edit[0] & 7) < 4)
        damage(fs, files, edit);
    else if (strcmp(path, "wal/base") == 0)
        forge_base(file, len, edit);
    else if (len == SEGMENT && (edit[0] & 7) == 4)
        forge_super(file, edit);
    else if (len == SEGMENT)
        forge_record(file, len, edit);
}

/* --- a start --- */

static void on_read(struct wal_read *read)
{
    (void)read;
}

static void check_entry(const struct raft_entry *entry, const struct wal_recovery *r)
{
    const uint8_t *bytes = entry->data;

    dkv_assert(entry->term == wal_recovery_term(r, entry->index));
    dkv_assert(entry->term <= r->hard.term);
    if (is_forged)
        return;
    dkv_assert(entry->len == length_of(entry->index));
    dkv_assert(entry->len == 0 || (bytes[0] == byte_of(entry->index, entry->term) &&
                                   memcmp(bytes, bytes + 1, entry->len - 1) == 0));
}

static void check_entries(struct env_test *e, struct wal *w, const struct wal_recovery *r)
{
    struct wal_read read = {
        .first = r->base_index + 1, .last = r->last_index, .bytes_max = 1 << 20, .done = on_read};

    while (read.first <= read.last) {
        if (wal_hole_from(w, read.first) == read.first) {
            read.first++;
            continue;
        }
        wal_read(w, &read);
        env_test_run(e);
        dkv_assert(read.status == DKV_OK && read.count > 0);
        for (uint32_t i = 0; i < read.count; i++) {
            dkv_assert(read.entries[i].index == read.first + i);
            check_entry(&read.entries[i], r);
        }
        read.first += read.count;
        free(read.entries);
        blob_unref(read.payload);
    }
}

static void append_one(struct wal *w, const struct wal_recovery *r)
{
    struct raft_hard_state hard = {.term = r->hard.term > 99 ? r->hard.term : 99};
    uint8_t payload[300];
    struct raft_entry entry = {.index = r->last_index + 1,
                               .term = hard.term,
                               .type = RAFT_ENTRY_DATA,
                               .len = length_of(r->last_index + 1),
                               .data = payload};

    memset(payload, byte_of(entry.index, entry.term), entry.len);
    wal_submit(w, &(struct wal_batch){.ticket = 1, .hard = &hard, .entries = &entry, .count = 1});
}

/* Raft refuses any other log at its start (raft.h). */
static bool suits_raft(const struct wal_recovery *r)
{
    for (uint32_t i = 0; i < r->runs_count; i++) {
        if (r->runs[i].term < (i == 0 ? r->base_term : r->runs[i - 1].term))
            return false;
    }
    return r->last_index <= RAFT_NUMBER_MAX && r->hard.term <= RAFT_NUMBER_MAX;
}

/* Gives the last index of the log, which gets one more entry; 0: the start is refused. */
static raft_index live(struct fs *fs, bool is_alone, raft_index expected)
{
    struct env_test e;
    struct wal *w;
    struct wal_recovery r;
    raft_index last;

    env_test_init(&e, fs, 2 + expected);
    if (open_wal(&e, is_alone, &w, &r) != DKV_OK)
        return 0;
    if (!suits_raft(&r)) {
        dkv_assert(is_forged);
        wal_recovery_fini(&r);
        env_test_run(&e);
        wal_close(&w);
        return 0;
    }
    last = r.last_index;
    dkv_assert(expected == 0 ? is_forged || last <= BATCHES * BATCH
                             : last == expected && r.cut[0] == '\0');
    dkv_assert(r.cut[0] == '\0' || (r.hard.cut_index != 0 && r.hard.lost_term != 0));
    dkv_assert(!is_alone || r.hard.lost_term == 0);
    check_entries(&e, w, &r);
    append_one(w, &r);
    wal_recovery_fini(&r);
    env_test_run(&e);
    wal_close(&w);
    return last + 1;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct fs *image;
    struct fs *fs;
    struct files files = {.count = 0};
    raft_index last;

    if (image == NULL)
        image = make_image();
    fs = fs_mem_crash(image, FS_MEM_KEEP_ALL, 1);
    dkv_assert(fs->ops->list(fs, "wal", note_file, &files) == 0);
    qsort(files.path, files.count, sizeof(files.path[0]), by_text);
    is_forged = size > 0 && data[0] == FORGED;
    for (size_t at = is_forged; at + 4 <= size && at < 64; at += 4)
        (is_forged ? forge : damage)(fs, &files, data + at);
    last = live(fs, true, 0);
    if (last == 0)
        last = live(fs, false, 0);
    dkv_assert(last == 0 || live(fs, false, last) != 0);
    fs->ops->free(fs);
    return 0;
}
