/* The table of all frames, and the dispatcher that gives each to its handler. */
#include "replica/loop.h"

#include "base/assert.h"
#include "kv/command.h"
#include "replica/archive/api.h"
#include "replica/backup/api.h"
#include "replica/client/api.h"
#include "replica/history/api.h"
#include "replica/identity/api.h"
#include "replica/lease/api.h"
#include "replica/members/api.h"
#include "replica/purge/api.h"
#include "replica/repair/api.h"
#include "replica/snapshot/api.h"
#include "replica/status/api.h"
#include "replica/time/api.h"

/* A frame without a row must not compile, also without --enable-werror. */
#pragma GCC diagnostic error "-Wswitch"

static bool always(const struct buf *payload)
{
    (void)payload;
    return true;
}

static bool never(const struct buf *payload)
{
    (void)payload;
    return false;
}

/* Entries keep their order, or they would have to be sent again. */
static bool lacks_entries(const struct buf *payload)
{
    return payload->data[0] != RAFT_MSG_APPEND;
}

/* A follower forwards renewals and writes in separate frames. */
static bool has_renewals(const struct buf *payload)
{
    struct decoder d = decoder_of(payload->data, payload->len);
    struct relay_write first;

    return relay_write_next(&d, &first) &&
           kv_command_peek_op(first.command, first.command_len) == KV_OP_RENEW;
}

/* A leader of 0.11 answers each FORWARD with CHECKS_TERM, which must not count as refused. */
static bool ignore(struct replica *r, const struct peer_frame *frame)
{
    (void)r;
    (void)frame;
    return true;
}

enum { ANYBODY, MEMBERS };

/* Each row has the frame's number, its handler, when it is urgent, the first release that knows it,
 * and who may send it. core/net and core/node handle the frames that have no handler here. */
/* clang-format off */
#define FRAME_TABLE(ROW)                                                                  \
    ROW(FRAME_RAFT,            replica__on_raft,            lacks_entries, 1, ANYBODY)    \
    ROW(FRAME_FORWARD,         replica__on_forward,         has_renewals,  1, ANYBODY)    \
    ROW(FRAME_FORWARD_IN_TERM, replica__on_forward,         never,         6, ANYBODY)    \
    ROW(FRAME_CHECKS_TERM,     ignore,                      never,         6, ANYBODY)    \
    ROW(FRAME_FORWARD_RESULT,  replica__on_forward_result,  always,        1, ANYBODY)    \
    ROW(FRAME_NODE_INFO,       replica__on_node_info,       never,         1, ANYBODY)    \
    ROW(FRAME_CLUSTER_QUERY,   replica__on_query,           never,         1, ANYBODY)    \
    ROW(FRAME_CLUSTER_ANSWER,  replica__on_query_answer,    never,         1, ANYBODY)    \
    ROW(FRAME_TIMING,          status__on_timing,           always,        6, MEMBERS)    \
    ROW(FRAME_WARNINGS,        status__on_warnings,         never,         6, MEMBERS)    \
    ROW(FRAME_SNAPSHOT_CHUNK,  replica__on_chunk,           never,         1, ANYBODY)    \
    ROW(FRAME_SNAPSHOT_ACK,    replica__on_chunk_ack,       always,        1, MEMBERS)    \
    ROW(FRAME_SNAPSHOT_WANTED, replica__on_snapshot_wanted, never,         2, MEMBERS)    \
    ROW(FRAME_RETAIN,          snapshot__on_retain,         always,        6, MEMBERS)    \
    ROW(FRAME_ACKNOWLEDGED,    replica__on_acknowledged,    never,         2, ANYBODY)    \
    ROW(FRAME_MEMBERS,         replica__on_change,          never,         2, ANYBODY)    \
    ROW(FRAME_MEMBERS_ANSWER,  replica__on_change_answer,   never,         2, ANYBODY)    \
    ROW(FRAME_CHOSEN,          members__on_chosen,          always,        6, ANYBODY)    \
    ROW(FRAME_JOINER,          replica__on_joiner,          never,         2, ANYBODY)    \
    ROW(FRAME_VOUCH_WANTED,    replica__on_vouch,           never,         2, MEMBERS)    \
    ROW(FRAME_VOUCH,           replica__on_vouch,           never,         2, MEMBERS)    \
    ROW(FRAME_PROBE,           replica__on_probe,           never,         3, MEMBERS)    \
    ROW(FRAME_PROBE_ANSWER,    replica__on_probe,           never,         3, MEMBERS)    \
    ROW(FRAME_ENTRY_WANTED,    replica__on_entry_wanted,    never,         2, ANYBODY)    \
    ROW(FRAME_ENTRY,           replica__on_entry,           never,         2, MEMBERS)    \
    ROW(FRAME_DIGEST,          replica__on_digest,          never,         2, MEMBERS)    \
    ROW(FRAME_DIGEST_ANSWER,   replica__on_digest,          never,         2, MEMBERS)    \
    ROW(FRAME_IDENTITY,        identity__on_announcement,   never,         3, ANYBODY)    \
    ROW(FRAME_RIVAL,           identity__on_rival,          never,         3, ANYBODY)    \
    ROW(FRAME_CLOCK_WANTED,    time__on_question,           always,        5, ANYBODY)    \
    ROW(FRAME_CLOCK,           time__on_answer,             always,        5, MEMBERS)    \
    ROW(FRAME_RENEWED,         lease__on_renewed,           always,        6, ANYBODY)    \
    ROW(FRAME_RENEWED_ACK,     lease__on_renewed_ack,       always,        6, MEMBERS)    \
    ROW(FRAME_RENEWALS_WANTED, lease__on_renewals_wanted,   always,        6, ANYBODY)    \
    ROW(FRAME_RENEWALS,        lease__on_renewals,          always,        6, MEMBERS)    \
    ROW(FRAME_HISTORY_WANTED,  undo__on_wanted,             never,         4, MEMBERS)    \
    ROW(FRAME_HISTORY,         undo__on_chunk,              never,         4, ANYBODY)    \
    ROW(FRAME_ARCHIVED,        archive__on_progress,        never,         4, MEMBERS)    \
    ROW(FRAME_FLUSH,           archive__on_flush,           never,         4, MEMBERS)    \
    ROW(FRAME_RESTORE_CHUNK,   spread__on_chunk,            never,         3, MEMBERS)    \
    ROW(FRAME_RESTORE_ACK,     spread__on_ack,              never,         3, MEMBERS)    \
    ROW(FRAME_RESTORE_DROP,    spread__on_drop,             never,         3, MEMBERS)    \
    ROW(FRAME_RESTORE_ORDER,   frames__on_order,            never,         3, MEMBERS)    \
    ROW(FRAME_RESTORE_OUTCOME, frames__on_outcome,          never,         3, MEMBERS)    \
    ROW(FRAME_PURGE,           purge__on_report,            never,         5, MEMBERS)    \
    ROW(FRAME_HELLO,           NULL,                        never,         1, ANYBODY)    \
    ROW(FRAME_HELLO_ANSWER,    NULL,                        never,         1, ANYBODY)    \
    ROW(FRAME_PART,            NULL,                        never,         1, ANYBODY)    \
    ROW(FRAME_PING,            NULL,                        never,         6, ANYBODY)    \
    ROW(FRAME_PONG,            NULL,                        never,         6, ANYBODY)    \
    ROW(FRAME_CERTIFICATES,    NULL,                        never,         5, ANYBODY)

#define AS_KIND(type, handler, urgency, release, senders) \
    [type] = {handler, urgency, release, (senders) == MEMBERS},
#define AS_CASE(type, ...) case type:

const struct frame_kind replica__frame_kinds[FRAME_TYPE_LIMIT] = {
    FRAME_TABLE(AS_KIND)
};
/* clang-format on */

static bool has_row(enum frame_type type)
{
    switch (type) {
        FRAME_TABLE(AS_CASE)
        return true;
    }
    return false;
}

bool replica_frame_is_urgent(enum frame_type type, const struct buf *payload)
{
    dkv_assert(has_row(type));
    return replica__frame_kinds[type].is_urgent(payload);
}

void replica__dispatch(struct replica *r, raft_id from, uint8_t type, struct blob *payload)
{
    struct replica_peer *sender = from != r->config.self ? replica__peer(r, from) : NULL;
    const struct frame_kind *kind = has_row(type) ? &r->frames.kinds[type] : NULL;

    /* An unknown sender is no fault, because this node may lack the entry that adds it. */
    if (kind != NULL && kind->needs_member && sender == NULL)
        return;
    if (kind == NULL || kind->handle == NULL ||
        !kind->handle(r, &(struct peer_frame){from, sender, type, payload}))
        r->frames.refused++;
}
