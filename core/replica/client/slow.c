/* Times writes.  Of a batch that took long the oldest gets a line, with what it waited for. */
#include "replica/client/state.h"

#include <stdio.h>

#include "base/log.h"
#include "base/slowlog.h"
#include "replica/request.h"

size_t client__writes_count(const struct replica *r)
{
    return r->client->writes_count;
}

/* One entry at a time is timed, so that a write pays nothing for it. */
static void time_commit(struct replica *r, const struct raft_output *out)
{
    struct client_state *s = r->client;
    raft_index proposed = phases_last(&s->phases, PHASE_PROPOSED);

    if (s->timed_index != 0 && out->commit >= s->timed_index) {
        histogram_observe(&r->counters.commit, r->now_us - s->timed_since_us);
        s->timed_index = 0;
    }
    if (s->timed_index == 0 && proposed > s->proposed_index) {
        s->timed_index = proposed;
        s->timed_since_us = r->now_us;
    }
    s->proposed_index = proposed;
}

static void note_role(struct replica *r, const struct raft_output *out)
{
    struct client_state *s = r->client;

    phases_forget(&s->phases);
    s->timed_index = s->proposed_index = 0;
    if (out->leader == 0 || out->term == s->leader_term)
        return;
    s->leader_term = out->term;
    r->counters.leader_changes++;
}

void client__note_progress(struct replica *r, const struct raft_output *out)
{
    if (out->role_changed)
        note_role(r, out);
    if (out->role != RAFT_LEADER)
        return;
    phases_note(&r->client->phases, PHASE_DURABLE, out->durable, r->now_us);
    phases_note(&r->client->phases, PHASE_COMMITTED, out->commit, r->now_us);
    time_commit(r, out);
}

/* The voter that has least of the log. */
static const char *who_is_behind(struct replica *r)
{
    raft_index least = UINT64_MAX;
    const char *name = NULL;
    struct raft_status status;

    raft_status(r->raft, &status);
    for (uint32_t i = 0; i < status.peers_count; i++) {
        const struct raft_peer_status *p = &status.peers[i];
        const struct replica_peer *peer = replica__peer(r, p->id);

        if (peer == NULL || (p->flags & RAFT_MEMBER_LEARNER) != 0 || p->match >= least)
            continue;
        least = p->match;
        name = peer->member.name;
    }
    return name;
}

static void keep(struct replica *r, const struct request_write *write, raft_index index,
                 const struct phase_times *t)
{
    const char *peer = who_is_behind(r);
    struct slow_entry entry = {.kind = SLOW_WRITE,
                               .duration_us = r->now_us - write->accepted_us,
                               .bytes = write->command->len,
                               .write = {.index = index,
                                         .queue_us = t->queue_us,
                                         .disk_us = t->disk_us,
                                         .peers_us = t->commit_us,
                                         .storage_us = t->storage_us,
                                         .waited_for = t->waited_for}};

    if (peer != NULL)
        (void)snprintf(entry.write.slowest_peer, sizeof(entry.write.slowest_peer), "%s", peer);
    r->config.ops->slow_write(&entry);
}

bool replica__tell_if_slow(struct replica *r, const struct request_write *write, raft_index index)
{
    uint64_t accepted_us = write->accepted_us, now_us = replica__now(r);
    struct phase_times t;

    if (r->config.limits.slow_request_us == 0 ||
        now_us < accepted_us + r->config.limits.slow_request_us)
        return false;
    phases_explain(&r->client->phases, index, accepted_us, now_us, &t);
    if (r->config.ops->slow_write != NULL)
        keep(r, write, index, &t);
    log_warn("raft", "raft.slow_write", "a write took long", LOG_U64("index", index),
             LOG_U64("bytes", write->command->len), LOG_MS("dur_ms", now_us - accepted_us),
             LOG_STR("waited_for", t.waited_for), LOG_MS("queue_ms", t.queue_us),
             LOG_MS("disk_ms", t.disk_us), LOG_MS("commit_ms", t.commit_us),
             LOG_MS("storage_ms", t.storage_us), LOG_STR("last_peer", who_is_behind(r)), LOG_END);
    return true;
}
