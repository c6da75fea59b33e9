/* The services that every module needs. They call no module. */
#include "replica/internal.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/assert.h"
#include "net/hello.h"

uint64_t replica__now(struct replica *r)
{
    return r->now_us = r->env->ops->now_us(r->env);
}

void replica__fail(struct replica *r, int exit_code, const char *fmt, ...)
{
    char why[512];
    va_list ap;

    va_start(ap, fmt);
    vsnprintf(why, sizeof(why), fmt, ap);
    va_end(ap);
    r->is_failed = true;
    r->env->ops->fail_stop(r->env, exit_code, why);
}

bool replica__send(struct replica *r, raft_id to, enum frame_type type, const struct buf *payload)
{
    struct replica_peer *peer = replica__peer(r, to);
    unsigned release = peer != NULL && peer->release != 0 ? peer->release : NET_RELEASE_MIN;
    bool is_queued = r->frames.kinds[type].first_release <= release &&
                     r->config.ops->send(r->config.ctx, to, type, payload);

    if (is_queued && peer != NULL)
        peer->client.unsent_bytes += payload->len;
    return is_queued;
}

static void run_job(struct env_job *queued)
{
    struct replica_job *job = container_of(queued, struct replica_job, queued);

    job->work(job);
}

static void finish_job(struct env_job *queued)
{
    struct replica_job *job = container_of(queued, struct replica_job, queued);

    job->is_busy = false;
    (void)replica__now(job->replica);
    job->replica->needs_turn = true;
    if (job->done != NULL)
        job->done(job);
}

void replica__submit(struct replica *r, enum env_queue queue, struct replica_job *job,
                     replica_job_fn *work, replica_job_fn *done)
{
    dkv_assert(!job->is_busy);
    *job = (struct replica_job){
        .queued = {.work = run_job, .done = finish_job, .drop = job->queued.drop},
        .replica = r,
        .work = work,
        .done = done,
        .is_busy = true};
    r->env->ops->submit(r->env, queue, &job->queued);
}

int replica__step(struct replica *r, struct raft_event *event)
{
    int status;

    if (r->is_failed)
        return RAFT_EFATAL;
    event->now_us = r->now_us;
    status = raft_step(r->raft, event);
    /* What Raft is too busy for changes nothing and is tried in every turn, so it must not cause a turn. */
    if (status != RAFT_EBUSY)
        r->needs_poll = true;
    return status;
}

const struct replica_peer *replica__find_peer(const struct replica *r, raft_id id)
{
    for (size_t i = 0; i < r->peers_count; i++) {
        if (r->peers[i].member.id == id)
            return &r->peers[i];
    }
    return NULL;
}

struct replica_peer *replica__peer(struct replica *r, raft_id id)
{
    for (size_t i = 0; i < r->peers_count; i++) {
        if (r->peers[i].member.id == id)
            return &r->peers[i];
    }
    return NULL;
}

bool replica__is_alone(const struct replica_config *config)
{
    return config->members_count < 2 && !config->has_company;
}

const struct replica_member *replica_member(const struct replica *replica, raft_id id)
{
    const struct replica_peer *peer = replica__find_peer(replica, id);

    return peer != NULL ? &peer->member : NULL;
}

const struct replica_member *replica_member_at(const struct replica *replica, size_t i)
{
    return i < replica->peers_count ? &replica->peers[i].member : NULL;
}

bool replica_is_new(const struct replica *replica)
{
    struct raft_status status;

    raft_status(replica->raft, &status);
    return status.last == 0 && status.hard.cut_index == 0;
}

const char *replica__name_of(const struct replica *r, raft_id id)
{
    const struct replica_member *member = replica_member(r, id);

    return member == NULL ? "" : member->name;
}

bool replica__can_reach(const struct replica *r, raft_id id)
{
    return id == r->config.self || r->config.ops->is_reachable(r->config.ctx, id);
}

const struct raft_peer_status *replica__progress(const struct raft_status *status, raft_id id)
{
    for (uint32_t i = 0; i < status->peers_count; i++) {
        if (status->peers[i].id == id)
            return &status->peers[i];
    }
    return NULL;
}

bool replica__is_in_contact(const struct replica *r, const struct raft_peer_status *progress)
{
    return replica__can_reach(r, progress->id) &&
           r->now_us < progress->contact_us + 2 * raft_timeout_us(r->raft);
}

bool replica__may_be_answering(const struct replica *r, const struct replica_peer *peer,
                               uint64_t due_us)
{
    /* A busy peer is always sending, although the question may be lost. */
    enum { OVERDUE_MAX_US = 30 * 1000 * 1000 };

    return peer != NULL && peer->sending_us != 0 && r->now_us < due_us + OVERDUE_MAX_US &&
           r->now_us < peer->sending_us + 2 * raft_timeout_us(r->raft);
}

uint64_t replica_extra_wait_us(const struct replica *replica)
{
    return raft_patience_us(replica->raft) - replica->config.election_us;
}

uint64_t replica__leader_contact_us(const struct replica *r)
{
    uint64_t heard_us = raft_leader_contact_us(r->raft);

    return heard_us > r->led_until_us ? heard_us : r->led_until_us;
}

bool replica__is_quorum(const struct replica *r, uint64_t peers)
{
    raft_id ids[MEMBERS_MAX];
    size_t count = 0;

    for (size_t i = 0; i < r->peers_count; i++) {
        if ((peers >> i & 1) != 0)
            ids[count++] = r->peers[i].member.id;
    }
    return raft_is_quorum(r->raft, ids, count);
}

bool replica__is_quorum_overdue(const struct replica *r)
{
    return r->role == RAFT_LEADER && r->now_us > r->led_until_us + raft_timeout_us(r->raft);
}

int replica__transfer_leadership(struct replica *r, const struct replica_peer *to)
{
    struct raft_event event = {.type = RAFT_TRANSFER};

    event.transfer.target = to == NULL ? 0 : to->member.id;
    event.transfer.sync_us = to == NULL ? 0 : to->sync_us;
    return replica__step(r, &event);
}
