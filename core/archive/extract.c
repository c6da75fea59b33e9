#include "archive/extract.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/buf_text.h"
#include "base/error.h"
#include "base/file.h"
#include "base/list.h"
#include "base/mem.h"
#include "kv/files/backup_io.h"
#include "kv/log_time.h"
#include "kv/machine/arena.h"
#include "kv/machine/machine.h"
#include "archive/plan.h"
#include "base/shell.h"

enum { BATCH_MAX = 1024, PIECE_BYTES = 1 << 20, GET_RETRIES = 2 };

struct replay {
    struct archive_extraction *x;
    struct archive_plan plan;
    struct dkv_store *store;
    struct event_base *home;
    struct kv_backup_info info; /* of the base */

    struct dkv_restore *restore;
    struct kv_arena arena; /* of the keys and values in `puts` */
    struct dkv_mutation puts[BATCH_MAX];
    size_t puts_count;

    struct kv_machine *machine;
    struct kv_batch batch;
    int batch_status;
    struct raft_entry entries[BATCH_MAX];
    struct kv_result results[BATCH_MAX];
};

/* Its errors must not pass for those of an object. */
static int of_scratch(int status, struct dkv_error *err)
{
    if (status == DKV_OK)
        return DKV_OK;
    return dkv_error_set(err, status == DKV_ENOSPC ? status : DKV_EIO, "the scratch storage: %s",
                         status_text(status));
}

/* --- loading the base --- */

static int write_puts(struct replay *p, struct dkv_error *err)
{
    struct dkv_restore_write write = {.puts = p->puts, .count = p->puts_count};
    int status = write.count == 0 ? DKV_OK : p->store->ops->restore_write(p->restore, &write);

    p->puts_count = 0;
    kv_arena_reset(&p->arena);
    return of_scratch(status, err);
}

static int add_record(void *ctx, struct dkv_slice key, struct dkv_slice stored,
                      struct dkv_error *err)
{
    struct replay *p = ctx;

    p->puts[p->puts_count++] =
        (struct dkv_mutation){.kind = DKV_PUT,
                              .revision = kv_state_revision(&p->plan.base.state),
                              .key = kv_arena_copy(&p->arena, key),
                              .value = kv_arena_copy(&p->arena, stored)};
    return p->puts_count == BATCH_MAX ? write_puts(p, err) : DKV_OK;
}

static int read_parts(struct replay *p, struct kv_backup_reader *reader, struct dkv_error *err)
{
    struct archive_plan *plan = &p->plan;
    uint64_t bytes = 0;

    for (uint64_t part = 0; part < plan->base.parts; part++) {
        struct dkv_slice body;

        if (archive_get_part(&plan->bucket, &plan->done->name, &plan->base, part, &body, err) !=
            DKV_OK)
            return err->status;
        bytes += body.len;
        if (archive__of_base(plan, kv_backup_read(reader, body.data, body.len, err), err) !=
                DKV_OK ||
            write_puts(p, err) != DKV_OK ||
            archive__progress(p->x, ARCHIVE_LOADING, bytes, plan->base.bytes, err) != DKV_OK)
            return err->status;
    }
    return archive__of_base(plan, kv_backup_finish(reader, &p->info, err), err);
}

static int load_base(struct replay *p, struct dkv_error *err)
{
    const struct kv_state *state = &p->plan.base.state;
    uint8_t encoded[KV_STATE_BYTES_MAX];
    struct kv_backup_reader *reader;
    int status = p->store->ops->restore_open(p->store, state->index, &p->restore);

    if (status != DKV_OK)
        return of_scratch(status, err);
    kv_state_encode(encoded, state, &(struct kv_home){0});
    status = add_record(p, kv_state_key(), (struct dkv_slice){encoded, kv_state_size(state)}, err);
    reader = kv_backup_reader_new(add_record, p);
    if (status == DKV_OK)
        status = read_parts(p, reader, err);
    kv_backup_reader_free(&reader);
    if (status == DKV_OK)
        return of_scratch(p->store->ops->restore_commit(p->restore, &(struct dkv_op){0}), err);
    p->store->ops->restore_abort(p->restore);
    p->puts_count = 0;
    return status;
}

static int load_readable_base(struct replay *p, struct dkv_error *err)
{
    int status;

    while ((status = load_base(p, err)) != DKV_OK) {
        err->status = status;
        status = archive__pass_base(&p->plan, err);
        if (status != DKV_OK)
            break;
    }
    return status;
}

/* --- replaying the log --- */

static void wait_for_store(void *ctx)
{
    struct archive_scratch *scratch = ctx;

    scratch->wait(scratch);
}

static void on_applied(struct kv_batch *batch, int status)
{
    container_of(batch, struct replay, batch)->batch_status = status;
}

static int apply_batch(struct replay *p, size_t count, struct dkv_error *err)
{
    p->batch = (struct kv_batch){
        .entries = p->entries, .count = count, .results = p->results, .done = on_applied};
    p->batch_status = kv_machine_apply(p->machine, &p->batch);
    while (p->batch_status == DKV_PENDING)
        wait_for_store(p->x->scratch);
    p->x->state = *kv_machine_state(p->machine);
    if (p->x->state.has_time)
        p->x->time_us = p->x->state.time_ms * 1000;
    if (p->batch_status == DKV_ECORRUPT)
        return dkv_error_set(err, DKV_ENOTSUP, "this version of dkv cannot read an entry in it");
    return of_scratch(p->batch_status, err);
}

/* Two leaders may have uploaded the same entries, and the machine skips what it has applied. */
static int apply_until(struct replay *p, struct archive_segment *segment, raft_index last,
                       struct dkv_error *err)
{
    int status = DKV_OK;

    while (status == DKV_OK && segment->next <= last) {
        size_t count = 0;

        while (count < BATCH_MAX && segment->next <= last) {
            bool has_entry = archive_next_entry(segment, &p->entries[count++]);

            dkv_assert(has_entry);
        }
        status = apply_batch(p, count, err);
    }
    return status;
}

static int replay_segment(struct replay *p, const struct archive_name *name, struct dkv_error *err)
{
    struct archive_extraction *x = p->x;
    raft_index last = name->index < p->plan.last ? name->index : p->plan.last;
    struct archive_segment segment;
    struct archive_stamp stamp;

    x->good_revision = kv_state_revision(&x->state);
    /* An extraction of the present revision would read this segment too. */
    if (name->index == x->state.index)
        x->good_revision--;
    if (archive_get_segment(&p->plan.bucket, name, &segment, err) != DKV_OK)
        return archive__pass_segment(&p->plan, name, x->state.index, err);
    while (archive_next_stamp(&segment, &stamp) && stamp.index <= last) {
        if (stamp.index < x->state.index)
            continue;
        if (apply_until(p, &segment, stamp.index, err) != DKV_OK)
            return archive_blame(name, err);
        if (stamp.mark != kv_state_mark(&x->state)) {
            (void)dkv_error_set(err, DKV_ECORRUPT,
                                "its writer had other data at revision %" PRIu64
                                ", as with cloned data directories or a diverged node",
                                kv_state_revision(&x->state));
            return archive_blame(name, err);
        }
        if (stamp.time_us != 0)
            x->time_us = stamp.time_us;
        x->good_revision = kv_state_revision(&x->state);
    }
    return apply_until(p, &segment, last, err) == DKV_OK ? DKV_OK : archive_blame(name, err);
}

/* A segment that adds no entry is read all the same, because its mark may expose a clone. */
static int replay_log(struct replay *p, struct dkv_error *err)
{
    const struct archive_timeline *t = p->plan.timeline;
    raft_index from = p->plan.base.state.index, last = p->plan.last;
    struct archive_extraction *x = p->x;
    size_t count = t->segments_count;

    while (count > 0 && t->segments[count - 1].name.first > last)
        count--;
    for (size_t i = 0; i < count; i++) {
        const struct archive_name *name = &t->segments[i].name;

        if (x->state.index == last && name->index > last)
            break;
        if (name->index <= from || name->first > x->state.index + 1)
            continue;
        archive_read_ahead(&p->plan.bucket, &t->segments[i], count - i);
        if (replay_segment(p, name, err) != DKV_OK ||
            archive__progress(x, ARCHIVE_REPLAYING, x->state.index - from, last - from, err) !=
                DKV_OK)
            return err->status;
    }
    dkv_assert(x->state.index == last);
    return DKV_OK;
}

/* --- writing the backup --- */

static int of_file(const struct replay *p, int status, struct dkv_error *err)
{
    if (status == DKV_OK)
        return DKV_OK;
    return dkv_error_set(err, archive_is_unusable(status) ? DKV_EIO : status, "write %s: %s",
                         p->x->path, status_text(status));
}

static int write_pieces(struct replay *p, struct kv_export *export, struct dkv_snapshot *view,
                        struct fs_file *file, struct dkv_error *err)
{
    int status = DKV_OK, step = DKV_PENDING;
    struct buf piece = {0};

    for (uint64_t offset = 0; status == DKV_OK && step == DKV_PENDING; offset += piece.len) {
        buf_reset(&piece);
        step = kv_export_step(export, view, PIECE_BYTES, &piece, err);
        if (step != DKV_OK && step != DKV_PENDING)
            break;
        status =
            of_file(p, file_write_paced(file, piece.data, piece.len, offset, step == DKV_OK), err);
        if (status == DKV_OK)
            status = archive__progress(p->x, ARCHIVE_WRITING, export->writer.keys,
                                       export->state.keys, err);
    }
    buf_fini(&piece);
    return status != DKV_OK ? status : step;
}

static int write_backup(struct replay *p, struct fs_file *file, struct dkv_error *err)
{
    struct kv_export export = {.state = p->x->state, .info = p->info};
    struct dkv_snapshot *view;
    int status = p->store->ops->snapshot_open(p->store, &view);

    if (status != DKV_OK)
        return of_scratch(status, err);
    export.info.time_s = p->x->time_us / 1000000;
    export.info.revision = kv_state_revision(&export.state);
    export.info.clock_ms = export.state.clock_ms;
    export.info.ttl_time_ms = kv_state_ttl_time_ms(&export.state, 0);
    /* An older base names no identity, so an earlier state would pass for another cluster's. */
    if (!cluster_identity_is_set(&export.info.identity)) {
        memcpy(export.info.identity.id, p->x->timeline.bytes, sizeof(export.info.identity.id));
        export.info.identity.founded_us = p->plan.base.began_us;
    }
    status = write_pieces(p, &export, view, file, err);
    p->store->ops->snapshot_close(view);
    kv_export_fini(&export);
    return status;
}

/* --- all steps --- */

static int follow_plan(struct replay *p, struct fs_file *file, struct dkv_error *err)
{
    struct archive_extraction *x = p->x;
    struct kv_machine_config config = {.hash_key = {x->hash_key[0], x->hash_key[1]},
                                       .wait = wait_for_store,
                                       .wait_ctx = x->scratch};
    int status = x->scratch->open(x->scratch, &p->store, &p->home, err);

    if (status != DKV_OK)
        return status;
    status = load_readable_base(p, err);
    x->timeline = p->plan.timeline->id;
    x->state = p->plan.base.state;
    x->time_us = p->plan.base.time_us;
    if (status == DKV_OK)
        status = archive__of_base(
            &p->plan, kv_machine_open(p->store, p->home, &config, &p->machine, err), err);
    if (status == DKV_OK)
        status = replay_log(p, err);
    if (status == DKV_OK)
        status = write_backup(p, file, err);
    kv_machine_close(&p->machine);
    x->scratch->close(x->scratch);
    return status;
}

static int make_file(struct replay *p, struct dkv_error *err)
{
    struct fs *fs = p->x->fs;
    struct fs_file *file;
    int status = fs->ops->open(fs, p->x->path, FS_WRITE | FS_CREATE | FS_BULK, &file), closed;

    if (status != DKV_OK)
        return of_file(p, status, err);
    status = follow_plan(p, file, err);
    closed = fs->ops->close(file);
    if (status == DKV_OK)
        status = of_file(p, closed, err);
    if (status != DKV_OK)
        (void)fs->ops->remove(fs, p->x->path);
    return status;
}

/* The cause is cut before the command is. */
static void explain_with_command(struct archive_extraction *x, const char *cause)
{
    enum { CAUSE_BYTES_MIN = 80 };
    char id[ARCHIVE_ID_TEXT_SIZE];
    struct buf advice = {0};
    int room;

    buf_addf(&advice,
             "; the last good revision is %" PRIu64
             ": for backup.restore_from with archive.restore = no, "
             "run \"dkvd --archive-extract FILE --revision %" PRIu64,
             x->good_revision, x->good_revision);
    if (x->wanted_timeline != NULL) {
        archive_id_format(x->wanted_timeline, id);
        buf_addf(&advice, " --timeline %s", id);
    }
    if (x->url != NULL) {
        buf_add_text(&advice, " --set archive.url=");
        shell_add_word(&advice, (struct dkv_slice){x->url, strlen(x->url)});
    }
    buf_add_u8(&advice, '"');
    room = (int)sizeof(x->error) - 1 - (int)advice.len;
    (void)snprintf(x->error, sizeof(x->error), "%.*s%s",
                   room > CAUSE_BYTES_MIN ? room : CAUSE_BYTES_MIN, cause, buf_to_text(&advice));
    buf_fini(&advice);
}

static void explain(struct archive_extraction *x, const struct dkv_error *err, bool is_planned)
{
    if (!archive_is_unusable(err->status) ||
        (err->status == DKV_ENOENT && !is_planned && x->good_revision == 0))
        (void)snprintf(x->error, sizeof(x->error), "%s", err->text);
    else if (x->good_revision == 0)
        (void)snprintf(
            x->error, sizeof(x->error),
            "%s; no good revision is known, and \"dkvd --archive-list\" shows what is left",
            err->text);
    else
        explain_with_command(x, err->text);
}

int archive_extract(struct archive_extraction *x)
{
    struct replay *p = xcalloc(1, sizeof(*p));
    struct dkv_error err = {0};
    bool is_planned;
    int status;

    p->x = p->plan.x = x;
    p->plan.bucket = (struct archive_bucket){.store = x->store, .retries = GET_RETRIES};
    status = archive__make_plan(&p->plan, &err);
    is_planned = status == DKV_OK;
    if (is_planned)
        status = make_file(p, &err);
    if (status != DKV_OK)
        explain(x, &err, is_planned);
    else if (p->plan.passed.status != DKV_OK)
        (void)snprintf(x->error, sizeof(x->error), "%s", p->plan.passed.text);
    archive_read_ahead(&p->plan.bucket, NULL, 0);
    archive_catalogue_fini(&p->plan.catalogue);
    buf_fini(&p->plan.bucket.object);
    kv_arena_fini(&p->arena);
    free(p);
    return status;
}

const char *archive_phase_text(enum archive_phase phase)
{
    static const char *const texts[] = {[ARCHIVE_SEARCHING] = "searching the log",
                                        [ARCHIVE_LOADING] = "loading the base backup",
                                        [ARCHIVE_REPLAYING] = "replaying the log",
                                        [ARCHIVE_WRITING] = "writing the backup"};

    return texts[phase];
}
