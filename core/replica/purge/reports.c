/* Members report their progress to each other, and the leader says whose turn it is. Turns only keep
 * the cluster serving: two nodes that work at once, as in a partition, lose nothing. */
#include "replica/purge/state.h"

#include <string.h>

#include "base/text.h"
#include "replica/publish.h"

#define REPEAT_US  SECONDS(1)
#define SILENCE_US SECONDS(10)

static struct purge_report own_report(const struct replica *r)
{
    const struct purge_state *p = r->purge;
    struct purge_report report = {.revision = p->revision};

    memcpy(report.error, p->error, sizeof(report.error));
    if (p->phase == PHASE_DONE)
        report.progress = PURGE_DONE;
    else if (p->is_active)
        report.progress = p->phase < PHASE_STORAGE ? PURGE_AT_LOG : PURGE_AT_STORAGE;
    else
        report.progress = r->now_us < p->retry_us ? PURGE_BLOCKED : PURGE_WAITING;
    if (report.progress == PURGE_AT_STORAGE) {
        report.copied_keys = atomic_load(&p->rewrite.work.copied);
        report.keys = r->state.keys;
    }
    return report;
}

static struct purge_report report_of(const struct replica *r, const struct replica_peer *peer)
{
    const struct purge_peer *heard = &peer->purge;

    if (peer->member.id == r->config.self)
        return own_report(r);
    if (heard->report.progress == PURGE_DONE && heard->report.revision >= r->state.purged)
        return heard->report;
    if (!replica__can_reach(r, peer->member.id) ||
        (heard->heard_us != 0 && r->now_us >= heard->heard_us + SILENCE_US))
        return (struct purge_report){.progress = PURGE_DOWN};
    return heard->report;
}

void purge__list_members(struct replica *r, struct buf *to)
{
    for (size_t i = 0; i < r->peers_count && r->state.purged != 0; i++) {
        struct purge_member member = {.report = report_of(r, &r->peers[i])};

        /* To have finished an earlier purge does not count. */
        if (member.report.revision < r->state.purged && member.report.progress == PURGE_DONE)
            member.report.progress = PURGE_WAITING;
        if (member.report.progress == PURGE_WAITING && member.report.error[0] != '\0')
            member.report.progress = PURGE_BLOCKED;
        text_make_utf8(member.report.error);
        memcpy(member.name, r->peers[i].member.name, sizeof(member.name));
        buf_add(to, &member, sizeof(member));
    }
}

/* The leader comes last, so that leadership moves only once. */
static unsigned claim_of(const struct replica *r, const struct replica_peer *peer)
{
    enum { NONE, LEADER, FOLLOWER, GRANTED, AT_WORK };
    struct purge_report report = report_of(r, peer);

    if (report.progress == PURGE_AT_LOG || report.progress == PURGE_AT_STORAGE)
        return AT_WORK;
    if (report.progress != PURGE_WAITING || report.revision == 0)
        return NONE;
    if (peer->member.id == r->purge->turn)
        return GRANTED;
    if (peer->member.id != r->config.self)
        return FOLLOWER;
    return r->peers_count == 1 || r->now_us >= r->purge->began_us + REPEAT_US ? LEADER : NONE;
}

static raft_id choose_turn(const struct replica *r)
{
    raft_id chosen = 0;
    unsigned best = 0;

    for (size_t i = 0; i < r->peers_count; i++) {
        unsigned claim = claim_of(r, &r->peers[i]);

        if (claim > best) {
            best = claim;
            chosen = r->peers[i].member.id;
        }
    }
    return chosen;
}

static void encode_report(struct replica *r, const struct replica_peer *to, struct buf *payload)
{
    struct purge_report report = own_report(r);

    (void)to;
    buf_add_u64(payload, report.revision);
    buf_add_u8(payload, (uint8_t)report.progress);
    buf_add_u64(payload, report.copied_keys);
    buf_add_u64(payload, report.keys);
    buf_add_u64(payload, r->purge->turn);
    buf_add_string(payload, report.error);
}

static const struct fact REPORT = {.frame = FRAME_PURGE,
                                   .audience = TO_MEMBERS,
                                   .interval_us = REPEAT_US,
                                   .encode = encode_report};

void purge__exchange_reports(struct replica *r)
{
    if (r->purge->revision == 0)
        return;
    if (r->role == RAFT_LEADER)
        r->purge->turn = choose_turn(r);
    replica__publish(r, &REPORT);
}

bool purge__on_report(struct replica *r, const struct peer_frame *frame)
{
    struct decoder d = frame_decoder(frame);
    struct purge_peer heard = {.heard_us = r->now_us};
    raft_id turn;

    heard.report.revision = decoder_u64(&d);
    heard.report.progress = (enum purge_progress)decoder_u8(&d);
    heard.report.copied_keys = decoder_u64(&d);
    heard.report.keys = decoder_u64(&d);
    turn = decoder_u64(&d);
    (void)decoder_string(&d, heard.report.error, sizeof(heard.report.error));
    if (d.failed || heard.report.progress > PURGE_DONE)
        return false;
    frame->sender->purge = heard;
    if (frame->from == r->leader)
        r->purge->turn = turn;
    return true;
}
