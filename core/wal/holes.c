/* Entries whose payload is damaged, and the copies that other nodes have sent of them.
 *
 * A copy is not written into its segment: a torn write there could destroy the entries beside it, and the sector
 * may be bad.  It gets a file of its own, wal/INDEX-TERM.entry, with one record as in a segment.  Its checksums
 * tell whether it is complete, so no order of writes matters. */
#include <stdio.h>
#include <stdlib.h>

#include "base/blob.h"
#include "base/file.h"
#include "base/site.h"
#include "wal/internal.h"

/* --- the list --- */

const struct wal__hole *wal__next_hole(const struct wal *w, raft_index from)
{
    for (uint32_t i = 0; i < w->holes_count; i++) {
        if (w->holes[i].index >= from)
            return &w->holes[i];
    }
    return NULL;
}

raft_index wal_hole_from(const struct wal *wal, raft_index index)
{
    for (uint32_t i = 0; i < wal->holes_count; i++) {
        if (wal->holes[i].index >= index && !wal->holes[i].is_filled)
            return wal->holes[i].index;
    }
    return 0;
}

raft_index wal_hole_until(const struct wal *wal, raft_index index)
{
    for (uint32_t i = wal->holes_count; i > 0; i--) {
        if (wal->holes[i - 1].index <= index && !wal->holes[i - 1].is_filled)
            return wal->holes[i - 1].index;
    }
    return 0;
}

uint32_t wal_holes_count(const struct wal *wal)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < wal->holes_count; i++)
        count += !wal->holes[i].is_filled;
    return count;
}

struct wal__hole *wal__add_hole(struct wal *w, raft_index index, raft_term term)
{
    const struct wal__hole *next = wal__next_hole(w, index);
    size_t at = next == NULL ? w->holes_count : (size_t)(next - w->holes);

    if (next == NULL || next->index != index) {
        if (w->holes_count == WAL_HOLES_MAX)
            return NULL;
        w->holes = xreallocarray(w->holes, w->holes_count + 1, sizeof(w->holes[0]));
        memmove(w->holes + at + 1, w->holes + at, (w->holes_count++ - at) * sizeof(w->holes[0]));
    }
    w->holes[at] = (struct wal__hole){.index = index, .term = term};
    return &w->holes[at];
}

bool wal_note_hole(struct wal *wal, raft_index index, raft_term term)
{
    return index <= wal->base_index || wal__add_hole(wal, index, term) != NULL;
}

void wal__keep_holes(struct wal *w, raft_index first, raft_index last)
{
    uint32_t kept = 0;

    for (uint32_t i = 0; i < w->holes_count; i++) {
        if (w->holes[i].index >= first && w->holes[i].index <= last)
            w->holes[kept++] = w->holes[i];
    }
    w->holes_count = kept;
}

static struct wal__hole *hole_of(struct wal *w, const struct raft_entry *entry)
{
    for (uint32_t i = 0; i < w->holes_count; i++) {
        if (w->holes[i].index == entry->index && w->holes[i].term == entry->term)
            return &w->holes[i];
    }
    return NULL;
}

/* --- the files --- */

static void path_of(char to[WAL__PATH_MAX], raft_index index, raft_term term)
{
    snprintf(to, WAL__PATH_MAX, WAL__DIR "/%016llx-%016llx.entry", (unsigned long long)index,
             (unsigned long long)term);
}

/* A file of another data directory does not verify. */
static uint64_t salt_of(const struct wal *w)
{
    return w->config.identity.incarnation;
}

static int read_file(struct fs_file *file, struct blob **bytes_out)
{
    uint64_t size = 0;
    int status = file->fs->ops->size(file, &size);

    if (status != DKV_OK)
        return status;
    if (size < WAL__RECORD_HEADER || size > WAL__RECORD_HEADER + WAL_ENTRY_BYTES_MAX)
        return DKV_ECORRUPT;
    *bytes_out = blob_try((uint32_t)size);
    if (*bytes_out == NULL)
        return DKV_ENOMEM;
    return file_read_exactly(file, (*bytes_out)->bytes, (size_t)size, 0);
}

static int decode(const struct wal *w, const struct wal__hole *hole, struct blob *bytes,
                  struct raft_entry *entry_out)
{
    const uint8_t *payload = bytes->bytes + WAL__RECORD_HEADER;
    struct wal__record r;

    if (!wal__record_decode(bytes->bytes, salt_of(w), 0, &r) ||
        r.data_len != bytes->len - WAL__RECORD_HEADER ||
        wal__payload_sum(payload, r.data_len, hole->index, hole->term, salt_of(w)) != r.data_sum)
        return DKV_ECORRUPT;
    *entry_out = (struct raft_entry){
        .index = hole->index, .term = hole->term, .type = r.type, .len = r.data_len};
    if (r.data_len > 0) {
        entry_out->data = payload;
        entry_out->owner = blob_ref(bytes);
    }
    return DKV_OK;
}

int wal__read_filling(const struct wal *w, const struct wal__hole *hole,
                      struct raft_entry *entry_out)
{
    struct fs *fs = w->config.env->fs;
    char path[WAL__PATH_MAX];
    struct blob *bytes = NULL;
    struct fs_file *file;
    int status;

    path_of(path, hole->index, hole->term);
    status = fs->ops->open(fs, path, FS_READ | FS_DIRECT, &file);
    if (status != DKV_OK)
        return status;
    status = read_file(file, &bytes);
    file_close(file);
    if (status == DKV_OK)
        status = decode(w, hole, bytes, entry_out);
    blob_unref(bytes);
    return status;
}

struct wal__filling {
    struct env_job job;
    struct wal *wal;
    struct raft_entry entry;
    int status;
};

static int write_record(struct fs_file *file, const struct raft_entry *e, uint64_t salt)
{
    struct wal__record r = {.type = (uint8_t)e->type,
                            .batch_count = 1,
                            .data_len = e->len,
                            .index = e->index,
                            .term = e->term,
                            .data_sum = wal__payload_sum(e->data, e->len, e->index, e->term, salt)};
    uint8_t header[WAL__RECORD_HEADER];
    int status;

    wal__record_encode(header, &r, salt, 0);
    status = file_write(file, header, sizeof(header), 0);
    site_pass("repair.header_written");
    if (status == DKV_OK)
        status = file_write(file, e->data, e->len, sizeof(header));
    site_pass("repair.entry_written");
    return status == DKV_OK ? file->fs->ops->sync(file) : status;
}

static void fill_work(struct env_job *job)
{
    struct wal__filling *f = container_of(job, struct wal__filling, job);
    struct fs *fs = f->wal->config.env->fs;
    char path[WAL__PATH_MAX];
    struct fs_file *file;

    path_of(path, f->entry.index, f->entry.term);
    (void)fs->ops->remove(fs, path); /* an earlier copy, which is not complete or is damaged too */
    f->status = fs->ops->open(fs, path, FS_WRITE | FS_CREATE, &file);
    if (f->status != DKV_OK)
        return;
    f->status = file_finish(file, write_record(file, &f->entry, salt_of(f->wal)));
    site_pass("repair.entry_synced");
    if (f->status == DKV_OK)
        f->status = fs->ops->sync_dir(fs, WAL__DIR);
}

static void free_filling(struct wal *w)
{
    if (w->filling != NULL)
        blob_unref(w->filling->entry.owner);
    free(w->filling);
    w->filling = NULL;
}

/* Without space or descriptors the hole stays, and is asked for again. */
static void fill_done(struct env_job *job)
{
    struct wal__filling *f = container_of(job, struct wal__filling, job);
    struct wal__hole *hole = hole_of(f->wal, &f->entry);

    if (f->status == DKV_OK && hole != NULL) {
        hole->is_filled = true;
        f->wal->stats.holes_filled++;
    } else if (f->status != DKV_OK && f->status != DKV_ENOSPC && f->status != DKV_EUNAVAIL) {
        wal__fail(f->wal, "write a repaired entry", f->status);
    }
    free_filling(f->wal);
}

bool wal_fill_hole(struct wal *wal, const struct raft_entry *entry)
{
    const struct wal__hole *hole = hole_of(wal, entry);

    if (hole == NULL || hole->is_filled || wal->filling != NULL || wal->has_failed)
        return false;
    wal->filling = xmalloc(sizeof(*wal->filling));
    *wal->filling = (struct wal__filling){
        .job = {.work = fill_work, .done = fill_done}, .wal = wal, .entry = *entry};
    if (entry->owner != NULL)
        (void)blob_ref(entry->owner);
    wal->config.env->ops->submit(wal->config.env, ENV_QUEUE_BACKGROUND, &wal->filling->job);
    return true;
}

bool wal_is_filling(const struct wal *wal)
{
    return wal->filling != NULL;
}

void wal__free_holes(struct wal *w)
{
    free_filling(w);
    free(w->holes);
}
