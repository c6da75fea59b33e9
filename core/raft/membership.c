/* Which configuration is in force.  It takes effect when its entry is appended, and truncation
 * takes it back, so the history from the compaction point on is kept. */
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "raft/core.h"

const struct raft_members *raft__members(const struct raft *r)
{
    return r->confs[r->confs_count - 1].members;
}

uint32_t raft__slot(const struct raft *r, raft_id id)
{
    for (uint32_t i = 0; i < r->peers_count; i++) {
        if (r->peers[i].id == id)
            return i;
    }
    return MEMBERS_MAX;
}

struct raft_peer *raft__peer(struct raft *r, raft_id id)
{
    uint32_t slot = raft__slot(r, id);

    return slot == MEMBERS_MAX || id == r->config.self ? NULL : &r->peers[slot];
}

uint64_t raft__voters(const struct raft *r)
{
    return r->quorum.incoming | r->quorum.outgoing;
}

/* A leader has not heard of it yet, which is no reason to step down (R-M14). */
static void meet(struct raft *r, struct raft_peer *p)
{
    raft__peer_reset(r, p);
    p->contact_us = r->now_us;
}

static void part(struct raft *r, struct raft_peer *p)
{
    if (r->role == RAFT_LEADER && p->state == RAFT_PEER_SNAPSHOT && p->snapshot_asked)
        ARRAY_PUSH(&r->snapshot_abort, p->id);
    raft__peer_fini(p);
}

/* Slots follow the latest configuration; who stays keeps its progress.  Votes counted so far belong
 * to the old slots, but a candidate never appends: it has become a follower by then. */
static void take_effect(struct raft *r)
{
    const struct raft_members *m = raft__members(r);
    struct raft_peer old[MEMBERS_MAX];
    uint32_t old_count = r->peers_count;

    dkv_assert(r->role == RAFT_FOLLOWER || r->role == RAFT_LEADER);
    memcpy(old, r->peers, sizeof(old));
    memset(r->peers, 0, sizeof(r->peers));
    r->quorum = (struct raft_quorum){0, 0};
    r->self_slot = MEMBERS_MAX;
    r->peers_count = m->count;
    for (uint32_t i = 0; i < m->count; i++) {
        uint64_t bit = (uint64_t)1 << i;
        uint8_t flags = m->member[i].flags;

        for (uint32_t k = 0; k < old_count; k++) {
            if (old[k].id == m->member[i].id) {
                r->peers[i] = old[k];
                old[k] = (struct raft_peer){0};
            }
        }
        if (r->peers[i].id == 0 && r->role == RAFT_LEADER)
            meet(r, &r->peers[i]);
        r->peers[i].id = m->member[i].id;
        if (m->member[i].id == r->config.self)
            r->self_slot = i;
        if ((flags & RAFT_MEMBER_VOTER) != 0)
            r->quorum.incoming |= bit;
        if ((flags & RAFT_MEMBER_OUTGOING) != 0)
            r->quorum.outgoing |= bit;
    }
    for (uint32_t k = 0; k < old_count; k++) {
        if (old[k].id != 0)
            part(r, &old[k]);
    }
    r->members_changed = true;
}

bool raft_is_quorum(const struct raft *r, const raft_id *ids, size_t count)
{
    uint64_t slots = 0;

    for (uint32_t slot = 0; slot < r->peers_count; slot++) {
        for (size_t i = 0; i < count; i++)
            slots |= (uint64_t)(r->peers[slot].id == ids[i]) << slot;
    }
    return raft__quorum_vote(r->quorum, slots, 0) == RAFT_VOTE_WON;
}

static void decode(struct raft_conf *conf)
{
    int rc;

    if (conf->members != NULL)
        return;
    conf->members = xmalloc(sizeof(*conf->members));
    rc = raft_members_decode(conf->encoded, conf->encoded_len, conf->members);
    dkv_assert(rc == DKV_OK); /* checked when the entry came in */
}

static void push(struct raft *r, struct raft_conf conf)
{
    struct raft_conf *older = r->confs_count > 2 ? &r->confs[r->confs_count - 2] : NULL;

    if (older != NULL) {
        dkv_assert(older->encoded != NULL);
        free(older->members);
        older->members = NULL;
    }
    decode(&conf);
    r->confs = array_reserve(r->confs, r->confs_count, &r->confs_max, sizeof(*r->confs));
    r->confs[r->confs_count++] = conf;
}

static void release(struct raft_conf *conf)
{
    free(conf->members);
    free(conf->encoded);
}

static void pop(struct raft *r)
{
    release(&r->confs[--r->confs_count]);
    if (r->confs_count > 1)
        decode(&r->confs[r->confs_count - 2]);
}

void raft__conf_fini(struct raft *r)
{
    while (r->confs_count > 0)
        pop(r);
    free(r->confs);
    for (uint32_t i = 0; i < r->peers_count; i++)
        raft__peer_fini(&r->peers[i]);
    r->peers_count = 0;
}

void raft__conf_reset(struct raft *r, raft_index index, const struct raft_members *members)
{
    struct raft_members *copy = xmalloc(sizeof(*copy));

    *copy = *members; /* may be one of ours */
    while (r->confs_count > 0)
        pop(r);
    push(r, (struct raft_conf){.index = index, .members = copy});
    take_effect(r);
}

int raft__conf_start(struct raft *r, const struct raft_start *start)
{
    struct raft_members m;
    raft_index before = start->snapshot_index;

    if (start->members == NULL || raft_members_check(start->members) != DKV_OK)
        return DKV_EINVAL;
    for (uint32_t i = 0; i < start->configs_count; i++) {
        const struct raft_entry *e = &start->configs[i];

        if (e->type != RAFT_ENTRY_CONFIG || e->index <= before || e->index > start->last_index ||
            raft_members_decode(e->data, e->len, &m) != DKV_OK)
            return DKV_ECORRUPT;
        before = e->index;
    }
    raft__conf_reset(r, start->snapshot_index, start->members);
    for (uint32_t i = 0; i < start->configs_count; i++)
        raft__conf_append(r, &start->configs[i]);
    return DKV_OK;
}

void raft__conf_append(struct raft *r, const struct raft_entry *e)
{
    struct raft_conf conf = {.index = e->index, .encoded = xmalloc(e->len), .encoded_len = e->len};

    memcpy(conf.encoded, e->data, e->len);
    push(r, conf);
    take_effect(r);
}

void raft__conf_truncate(struct raft *r, raft_index from)
{
    bool is_changed = false;

    while (r->confs_count > 1 && r->confs[r->confs_count - 1].index >= from) {
        pop(r);
        is_changed = true;
    }
    if (is_changed)
        take_effect(r);
}

const struct raft_conf *raft__conf_at(const struct raft *r, raft_index index)
{
    uint32_t i = r->confs_count - 1;

    while (i > 0 && r->confs[i].index > index)
        i--;
    decode(&r->confs[i]);
    return &r->confs[i];
}

void raft__conf_compact(struct raft *r, raft_index index)
{
    uint32_t gone = 0;

    while (gone + 1 < r->confs_count && r->confs[gone + 1].index <= index)
        release(&r->confs[gone++]);
    r->confs_count -= gone;
    memmove(r->confs, r->confs + gone, r->confs_count * sizeof(*r->confs));
}
