/* Every node saves how far its cluster has uploaded, because the bucket alone cannot show that it
 * has lost its newest objects. */
#include "replica/archive/state.h"

#include "replica/identity/api.h"
#include "replica/identity/identity.h"

#define RETRY_US SECONDS(5)

static void save(struct replica_job *job)
{
    struct archive_saving *s = container_of(job, struct archive_saving, job);
    const struct archive_host *host = &job->replica->config.archive;

    s->status = host->save_position(host->ctx, &s->next);
}

static void on_saved(struct replica_job *job)
{
    struct archive_saving *s = container_of(job, struct archive_saving, job);

    s->last = s->next;
    s->retry_us = s->status == DKV_OK ? 0 : job->replica->now_us + RETRY_US;
    archive__wake(job->replica);
}

bool position__is_behind(const struct replica *r, raft_index index)
{
    const struct archive_position *last = &r->archive->saving.last;

    /* While archive.url is being changed, the leader's progress may be that of another store. */
    return r->config.archive.save_position != NULL && r->config.archive.has_seen_data &&
           r->archive->progress.index != 0 &&
           (last->index < index || last->nonce != identity__origin(r)->nonce);
}

void position__turn(struct replica *r)
{
    const struct cluster_origin *origin = identity__origin(r);
    struct archive_saving *s = &r->archive->saving;
    raft_index index = r->archive->progress.index;

    if (s->job.is_busy)
        return;
    if (position__is_behind(r, index)) {
        s->next = (struct archive_position){
            .claim = origin->claim, .nonce = origin->nonce, .index = index};
        cluster_origin_timeline(origin, replica_identity(r), s->next.timeline);
    } else if (s->retry_us == 0 || r->now_us < s->retry_us) {
        return;
    }
    replica__submit(r, ENV_QUEUE_BACKGROUND, &s->job, save, on_saved);
}
