/* The survivor of --recover-alone would issue the revisions and fencing tokens of lost writes again.
 * So before it serves, it streams its own content into a restore, which continues at the clock.
 *
 * This is due in the start that goes on alone, and later while the revision is below the time of the
 * recovery. It is tried once a start, because a node without room must still give out its data. */
#include "replica/backup/state.h"

#include "base/assert.h"
#include "base/error.h"
#include "base/log.h"
#include "replica/identity/api.h"
#include "replica/identity/identity.h"

bool survivor__awaits_restore(const struct replica *r)
{
    const struct backup_survivor *s = &r->backup->survivor;
    uint64_t revision = kv_state_revision(&r->state);

    if (s->phase == SURVIVOR_OVER || !r->config.backup_host.restores_survivor ||
        (r->config.alone_term == 0 &&
         revision >= kv_restore_revision_at(revision, replica_identity(r)->forked_us)))
        return false;
    /* Its empty store must not take the place of the backup that founds the cluster. */
    if (identity__awaits_restore(r))
        return false;
    /* A write after the export has begun would be lost, even if a member was added meanwhile. */
    return s->phase == SURVIVOR_RESTORING ||
           (r->peers_count == 1 && r->peers[0].member.id == r->config.self);
}

static void finish(struct backup_survivor *s, const struct request_backup *last)
{
    struct replica *r = s->replica;
    int status = last->head.status;

    dkv_assert(s->phase == SURVIVOR_RESTORING);
    s->phase = SURVIVOR_OVER;
    buf_fini(&s->download.data);
    buf_fini(&s->upload.data);
    if (status == DKV_OK || r->backup->is_cancelled)
        return;
    log_error("snapshot", "restore.survivor_failed",
              "this node may issue the revisions and fencing tokens of lost writes again",
              LOG_STR("err", last->why[0] != '\0' ? last->why : status_text(status)), LOG_END);
    download__abort(r, s->download.session);
    upload__abort(r, s->upload.session);
}

static void on_downloaded(struct request *request)
{
    struct backup_survivor *s = container_of(request, struct backup_survivor, download.head);
    struct buf spare = s->upload.data;

    if (request->status != DKV_OK) {
        finish(s, &s->download);
        return;
    }
    s->upload.data = s->download.data;
    s->download.data = spare;
    s->upload.step = s->download.is_last ? BACKUP_RESTORE : BACKUP_WRITE;
    backup__ask(s->replica, &s->upload);
}

static void on_uploaded(struct request *request)
{
    struct backup_survivor *s = container_of(request, struct backup_survivor, upload.head);

    if (request->status == DKV_OK && s->upload.step == BACKUP_WRITE)
        backup__ask(s->replica, &s->download);
    else
        finish(s, &s->upload);
}

void survivor__turn(struct replica *r)
{
    struct backup_survivor *s = &r->backup->survivor;

    if (s->phase != SURVIVOR_UNDECIDED || r->leader == 0 || r->state.term != r->term)
        return;
    if (!survivor__awaits_restore(r)) {
        s->phase = SURVIVOR_OVER;
    } else if (propose__is_drained(r)) {
        *s = (struct backup_survivor){
            .replica = r,
            .phase = SURVIVOR_RESTORING,
            .download = {.head = {.kind = REQUEST_BACKUP, .done = on_downloaded},
                         .step = BACKUP_READ},
            .upload = {.head = {.kind = REQUEST_BACKUP, .done = on_uploaded},
                       .tokens = BACKUP_TOKENS_DEFAULT}};
        backup__ask(r, &s->download);
    }
}
