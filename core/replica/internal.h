/* Private to core/replica: the replica's state and what its parts call of each other. */
#ifndef REPLICA_INTERNAL_H
#define REPLICA_INTERNAL_H

#include "base/buf.h"
#include "base/scratch.h"
#include "replica/repair/digest_compare.h"
#include "replica/relay.h"
#include "replica/wire.h"
#include "replica/client/pending.h"
#include "replica/client/phases.h"
#include "replica/repair/log_repair.h"
#include "replica/replica.h"
#include "raft/raft.h"
#include "wal/wal.h"

/* What this node knows of a member besides Raft's own view. */
struct replica_peer {
    struct replica_member member;
    char logged_address[MEMBER_ADDRESS_MAX]; /* by the log */
    char http[MEMBER_ADDRESS_MAX];
    char storage[MEMBER_STORAGE_MAX];
    uint64_t applied_index;
    struct member_report report;                    /* as it said last */
    uint64_t tokens_revision, tokens_revision_sent; /* what it has said, and what this leader has */
    bool has_space, is_full;                        /* as it said last; neither: it has not yet */
    bool is_exhausted;                              /* so full that it does not even take deletes */
    bool is_stuck;                                  /* its storage does not answer */
    unsigned entry_version; /* the newest that it reads; 0: it has not said yet */
    bool lacks_content;
    bool has_damage;        /* lacks_content, because what it has is damaged */
    uint64_t incarnation;   /* 0: not met yet */
    raft_index round_index; /* promote.c: what the log had at round_us; 0: no round has begun */
    uint64_t round_us;
    struct replica_acknowledged acknowledged, acknowledged_reported; /* to this node, when it led */
    struct compare_peer compare;
    struct snapshot_sender *sender; /* a snapshot is on its way there */
    struct buf results;             /* of relayed writes, sent at the end of a turn */

    bool is_asked_for_entry; /* repair.asked */
    enum repair_answer repair_answer;
    bool is_looked_up_for;   /* the log is being read for an entry that it wants */
    raft_index wanted_index; /* the one that it wants next; 0: none */
    raft_term wanted_term;
};

/* Who asks to be a member. */
struct joiner {
    struct replica_member member;
    uint64_t first_seen_us, seen_us;
    uint64_t again_us; /* until then a change for it may be under way, because of auto_join */
};
enum { JOINERS_MAX = 16 };
struct joiners {
    struct joiner at[JOINERS_MAX];
    size_t count;
};

/* Whether a member answers at a new address. */
struct probe {
    struct replica_member member;        /* with that address; id 0: there is no probe */
    const struct request_members *owner; /* that waits for it on the leader; or else */
    raft_id asker;                       /* the leader that wants its own address checked */
    bool is_calling;                     /* this node, through ops->probe */
    uint64_t awaited[MEMBERS_MAX];       /* the followers that call instead */
    uint32_t awaited_count;
    uint64_t until_us;
    int status; /* as of ops->probe */
    char why[160];
};

/* A member has said that this node is one too. */
struct vouched {
    raft_id id;
    char name[MEMBER_NAME_MAX];
    uint64_t until_us;
};
enum { VOUCHED_MAX = 16 };

/* A barrier's batch: all reads of one turn share one round. */
struct read_batch {
    struct list link;
    uint64_t id;
    struct list barriers;
};

struct replica {
    struct replica_config config;
    struct env *env;
    struct raft *raft;
    struct wal *wal;
    uint64_t now_us; /* read once for each turn and each event from outside */
    bool is_failed;  /* fail_stop was called (it returns only in tests) */
    bool is_stopping, is_resigning;
    uint64_t held_until_us; /* 0: it takes part in elections */
    uint64_t listens_until_us;
    bool was_refused; /* by the others, which it needs to find a leader */

    /* What Raft last said. */
    uint32_t role; /* enum raft_role */
    raft_term term;
    raft_id leader;
    uint64_t leader_since_us;
    raft_index commit_index;
    bool needs_turn;       /* something waits for replica_turn */
    bool needs_poll;       /* Raft was stepped since it was polled */
    uint64_t led_until_us; /* it led, and does no more; 0 = never */
    bool members_changed;
    uint64_t members_version;    /* how often somebody came or went */
    uint64_t leaderless_us;      /* since when; 0: there is a leader */
    uint32_t reported_reachable; /* in the log, while there is none; 0: not yet */

    struct replica_peer peers[MEMBERS_MAX]; /* this node among them */
    size_t peers_count;
    size_t voters_count;
    raft_index members_index;             /* of the entry that says who they are */
    bool members_are_joint;               /* a change is half done */
    struct replica_member removed_leader; /* the last one that left the list while it led */
    struct joiners joiners;
    struct vouched vouched[VOUCHED_MAX];
    struct probe probe;
    struct identity_state *identity;

    /* Writes, on their way from left to right. */
    struct list writes_new;     /* not proposed yet, or held until there is a leader */
    struct pending pending;     /* appended to our log */
    struct list writes_relayed; /* sent to the leader; ordered by ticket */
    raft_id refused_by;         /* said that it does not lead; not asked again before ... */
    uint64_t refused_until_us;
    uint64_t next_ticket;
    size_t writes_count;
    struct phases phases;          /* of this leader's entries */
    struct raft_payload *payloads; /* scratch of a turn's proposal */
    struct request_write **proposed;
    size_t proposal_cap;
    struct buf frame; /* scratch for payloads of frames */

    /* Reads. */
    struct list barriers_new;
    uint64_t reads_pause_us;      /* the leader refused: it is not asked before */
    struct list batches;          /* asked of Raft */
    struct list barriers_waiting; /* confirmed; ordered by index; wait for the apply */
    uint64_t next_batch;

    struct list queries; /* GET /cluster, asked of the leader */
    uint64_t next_query;
    struct list changes; /* requests to change members, asked of the leader */
    size_t changes_count;
    uint32_t transfer_failed; /* enum raft_why, of the last hand-over; 0: it did not */
    bool begins_alone;        /* with this start: the others are lost for good */

    /* Applying. */
    struct kv_state state;
    struct apply_job entries_job;
    bool is_applying;
    uint64_t applying_since_us;
    struct raft_entry *entries; /* of the job, with a reference each */
    struct kv_result *entry_results;
    uint64_t *entry_marks;
    size_t entries_cap;
    uint64_t retry_apply_us; /* 0: no */
    bool storage_is_full;    /* it could not apply what is committed */
    const char
        *refuses_values; /* why: the storage has room for deletions, and for what is committed */
    char trouble[200];   /* why the storage does not answer now; "": it does, or does not say */
    struct apply_job look_job;
    bool is_looking;
    uint64_t look_us; /* when the storage is asked again */

    struct raft_entry *appended; /* scratch of replica__log */
    size_t appended_cap;
    struct repair repair;
    struct scrub *scrub; /* NULL before the first */

    /* Content that was lost, rebuild.c.  state is all zero as long as it is missing. */
    bool lacks_content;
    bool is_damaged;  /* found while it runs: nothing is read from it, and nothing applied */
    bool begins_anew; /* and the owner was asked to: it stops this replica */
    char damage[160]; /* what was found */
    struct env_job damage_job;
    uint64_t reported_damaged_us; /* that nobody could rebuild it; not again before */
    struct storage_check *check;  /* NULL before the first */
    uint64_t give_way_us;         /* a leader without content hands over; not again before */
    uint64_t reported_nobody_us;  /* that there is nobody to hand over to; likewise */
    /* The end of the log that was found at the start, if the storage did not come back with its content:
     * this node may have shown all of it before. */
    raft_index shown_index;
    raft_term shown_term;
    bool was_cut; /* its log, because of damage, and it does not have all of it again yet */

    /* Content that is not that of the others: compare.c finds it, damage.c replaces it. */
    struct compare compare;
    bool differs;        /* is_damaged is true as well */
    uint64_t differs_us; /* since when */
    raft_index
        replacement; /* a snapshot of the leader with all that was applied here; 0: none yet */
    struct env_job purge_job;

    struct snapshots *snapshots;
    uint64_t info_sent_us, info_sent_index;
    raft_id info_sent_to;
    struct member_report info_sent_report;
    uint64_t tokens_revision;
    uint64_t tokens_floor;           /* what an older table has let in is refused */
    raft_index tokens_unknown_index; /* a new leader waits until this is applied; 0: it is */
    struct tokens_news {
        uint64_t revision, due_us; /* from when on it is the floor */
    } tokens_newest, tokens_next;
    bool info_sent_space, info_sent_reserve, info_sent_stuck;
    uint64_t roles;            /* how often role, term or leader changed */
    uint64_t full_since_us;    /* this leader; 0: it is not */
    uint64_t hand_over_us;     /* not again before */
    uint64_t snapshot_way_us;  /* the same, for lack of space for a snapshot */
    bool reported_others_full; /* in the log, while it is so */
    bool reported_stuck;       /* the same */
    bool is_restoring;
    bool is_recovering;  /* it lacks something that it had acknowledged (core/raft/recovery.c) */
    bool has_lost_votes; /* and may have forgotten how it voted */
    raft_id reported_needs_upgrade; /* in the log, of this leader */
    uint64_t remember_us;           /* when the others hear next what they have acknowledged */
    uint64_t expiry_us;             /* when deadlines are looked at next */
    struct wire_entries received;   /* scratch of replica_frame */
    struct list fetches;            /* of old entries, under way */
    uint64_t frames_refused;
};

/* replica.c */
void replica__fail(struct replica *r, int exit_code, const char *fmt, ...) DKV_PRINTF(3, 4);
bool replica__send(struct replica *r, raft_id to, enum frame_type type, const struct buf *payload);
uint64_t replica__now(struct replica *r);
int replica__step(struct replica *r, struct raft_event *event); /* fills in the time */

/* invariants.c */
void replica__check_invariants(struct replica *r);

/* start.c */
bool replica__is_alone(const struct replica_config *config); /* nobody else has its data */

/* members.c */
int replica__starting_members(const struct replica_config *config,
                              const struct wal_recovery *recovery, struct raft_members *members_out,
                              struct dkv_error *err);
/* This node as the only one, as the log knows it.  DKV_ECORRUPT: it does not know it. */
int replica__members_alone(struct replica *r, const struct wal_recovery *recovery,
                           struct raft_members *members_out, struct dkv_error *err);
/* As the log has it, but at the address that the local configuration gives, if it gives one. */
void replica__locate_member(const struct replica_config *config, const struct raft_member *member,
                            struct replica_member *member_out);
/* Makes the list that of Raft's configuration.  What is known of those that stay is kept. */
void replica__follow_members(struct replica *r, const struct raft_members *members);
void replica__encode_member(struct buf *to, const struct replica_member *m); /* as Raft keeps it */
void replica__forget_peer(struct replica *r, struct replica_peer *peer);
struct replica_peer *replica__peer(struct replica *r, raft_id id); /* NULL if unknown */

/* log.c */
int replica__open_log(struct replica *r, struct wal_recovery *recovery_out, struct dkv_error *err);
void replica__close_log(struct replica *r);
void replica__log(struct replica *r, const struct raft_output *out);
void replica__fetch(struct replica *r, const struct raft_want_fetch *want);
raft_index replica__first_fetched(const struct replica *r); /* UINT64_MAX: nothing is */
/* The log begins anew after index; replica__log_was_reset follows when that is durable. */
void replica__reset_log(struct replica *r, raft_index index, raft_term term, const void *members,
                        uint32_t members_len);

/* full.c */
bool replica__is_full(const struct replica *r); /* takes no entries */
/* It is, or so many others are that no majority could store more. */
bool replica__lacks_space(const struct replica *r);
bool replica__takes_values(const struct replica *r);  /* neither log nor storage is full */
bool replica__lacks_reserve(const struct replica *r); /* of the logs: not even deletes */
bool replica__majority_has_space(const struct replica *r);
/* Those for which a leader refuses writes, as text; "" if it does not. */
void replica__name_the_full(const struct replica *r, char *names, size_t size);
void replica__tell_if_others_are_full(struct replica *r);

/* hand_over.c */
bool replica__is_stuck(const struct replica *r); /* the storage has not answered for long */
void replica__give_way(struct replica *r);       /* if this leader cannot do its work */
bool replica__has_heir(const struct replica *r); /* it will, to somebody who can */
/* The voter that has most of the log, of those that can be reached and may lead.  NULL: nobody. */
const struct replica_peer *replica__find_heir(struct replica *r,
                                              bool (*may_lead)(const struct replica_peer *peer));

/* slow.c */
bool replica__tell_if_slow(struct replica *r, const struct request_write *write, raft_index index);

/* writes.c */
void replica__ask_write(struct replica *r, struct request_write *write);
void replica__propose(struct replica *r);
void replica__complete_write(struct replica *r, struct request_write *write, int status,
                             struct kv_result result);
void replica__fail_write(struct replica *r, struct request_write *write, int status);
void replica__answer_applied(struct replica *r, const struct kv_batch *batch);
/* A snapshot has brought entries without saying what became of each. */
void replica__answer_overtaken(struct replica *r);
void replica__drop_pending(struct replica *r, raft_index from, raft_term term);
void replica__expire_writes(struct replica *r);
void replica__cancel_writes(struct replica *r);

/* forward.c */
void replica__forward(struct replica *r); /* to the leader, if there is one */
void replica__on_forward(struct replica *r, raft_id from, struct blob *payload);
void replica__on_forward_result(struct replica *r, raft_id from, const struct blob *payload);
void replica__send_results(struct replica *r);
void replica__leader_changed(struct replica *r);
void replica__relay_lost(struct replica *r, raft_id peer);
void replica__expire_forwarded(struct replica *r, uint64_t now_us);

/* versions.c */
bool replica__all_know_changes(const struct replica *r);    /* of members */
bool replica__knows_marks(const struct replica_peer *peer); /* FRAME_DIGEST */
void replica__refuse_unreadable(struct replica *r); /* new writes that some member cannot read */
/* False: an entry is of a newer version, and the node stops. */
bool replica__can_read(struct replica *r, const struct raft_message *m);

/* reads.c */
void replica__ask_barrier(struct replica *r, struct request_barrier *barrier);
void replica__ask_reads(struct replica *r);
void replica__read_ready(struct replica *r, uint64_t batch, raft_index index);
void replica__read_failed(struct replica *r, const struct raft_read_failed *failed);
void replica__release_barriers(struct replica *r);
void replica__expire_reads(struct replica *r);
void replica__cancel_reads(struct replica *r);
void replica__refuse_reads(struct replica *r); /* all that wait: another node has the content */

/* apply.c */
void replica__apply(struct replica *r, raft_index first, raft_index last);
void replica__retry_apply(struct replica *r);
/* Asks a storage that is full from time to time whether it still is. */
void replica__look_at_storage(struct replica *r);
/* A status of the storage after which it is asked once more, some time later. */
bool replica__may_pass(int status);
/* The batch that waits to be tried again, if there is one. */
void replica__abandon_retry(struct replica *r);

/* snapshot.c */
void replica__snapshots_init(struct replica *r);
void replica__snapshots_fini(struct replica *r);
void replica__snapshots_stop(struct replica *r); /* nobody waits for a file any more */
void replica__maybe_compact(struct replica *r);
void replica__retry_restore(struct replica *r);
void replica__install(struct replica *r, const struct raft_install *install);
void replica__log_was_reset(struct replica *r);

/* check.c */
void replica__check_storage(struct replica *r); /* the next step, if one is due */
void replica__check_soon(struct replica *r);    /* there is a reason to suspect damage */
void replica__check_leave(struct replica *r);   /* the storage is about to be closed */
void replica__check_fini(struct replica *r);
void replica__check_view(const struct replica *r, struct storage_check_view *view_out);

/* compare.c */
void replica__note_marks(struct replica *r,
                         const struct kv_batch *batch); /* before state follows */
void replica__compare(struct replica *r);               /* in each turn */
void replica__compare_tick(struct replica *r);
void replica__on_digest(struct replica *r, raft_id from, uint8_t type, const struct blob *payload);
/* A snapshot of that index is sent when another voter has agreed, or none does in time; never while the
 * content is in doubt. */
void replica__ask_witnesses(struct replica *r);
bool replica__may_share(const struct replica *r, raft_index index, uint64_t asked_us);
enum view_digest replica__compare_view(const struct replica *r);

/* damage.c */
void replica__content_differs(struct replica *r); /* from that of the majority */
/* True: the message belongs to an election that this node stays out of, and is dropped. */
bool replica__abstains(const struct replica *r, const struct raft_message *m);
void replica__recall_damage(struct replica *r); /* at a start: what an earlier one has found */
/* Content that is damaged is given up as soon as what replaces it is on this disk. */
void replica__replace_damaged(struct replica *r);
void replica__begin_anew(struct replica *r); /* now that it is */

/* rebuild.c */
/* At a start: the storage has less than the log begins after, and no snapshot file helps. */
void replica__lose_content(struct replica *r, raft_index storage_index, raft_index log_begins);
void replica__rebuild(struct replica *r);         /* the next step, if content is missing */
void replica__ask_for_content(struct replica *r); /* the leader, for a snapshot */
/* A complete snapshot came from the leader, and the log has what follows it. */
void replica__rebuild_from(struct replica *r, raft_index index, raft_term term);
void replica__on_snapshot_wanted(struct replica *r, raft_id from, const struct blob *payload);
bool replica__is_behind_itself(const struct replica *r);    /* shows less than before the start */
bool replica__has_content(const struct replica_peer *peer); /* as it has said */

/* snapshot_send.c */
void snapshot__tick(struct replica *r);
void replica__send_snapshot(struct replica *r, raft_id to, raft_index least);
void replica__stop_snapshot(struct replica *r, raft_id to);
void replica__on_chunk_ack(struct replica *r, raft_id from, const struct blob *payload);

/* snapshot_receive.c */
void replica__on_chunk(struct replica *r, raft_id from, struct blob *payload);

/* memory.c */
void replica__note_acknowledged(struct replica *r);
void replica__remember_lost_peer(struct replica *r, raft_id peer);
void replica__remember_all(struct replica *r);
void replica__remember_tick(struct replica *r);
void replica__on_acknowledged(struct replica *r, const struct blob *payload);

/* change.c */
/* One step towards what was asked for.  DKV_PENDING: later again; else it has ended so, and why may be set. */
int replica__change(struct replica *r, struct request_members *request);
/* Proposes them, together; RAFT_EBUSY or RAFT_ENOTLEADER: not now. */
int replica__propose_change(struct replica *r, const struct raft_change *changes, uint32_t count);
/* DKV_EPERM, with a reason, if too few voters that can be reached would be left. */
int replica__check_quorum(struct replica *r, const struct raft_change *changes, uint32_t count,
                          char *why, size_t size);
bool replica__runs(const struct replica *r,
                   const struct replica_peer *peer); /* as far as is known here */
/* The newest of that name; NULL if there is none. */
const struct replica_peer *replica__named(const struct replica *r, const char *name);

/* change_ask.c */
void replica__ask_members(struct replica *r, struct request_members *request);
void replica__answer_changes(struct replica *r);
void replica__cancel_changes(struct replica *r);
void replica__changes_lost(struct replica *r, raft_id peer); /* the connection to it */
void replica__on_change(struct replica *r, raft_id from, const struct blob *payload);
void replica__on_change_answer(struct replica *r, raft_id from, const struct blob *payload);

/* probe.c */
/* Whether the member answers at its address: DKV_OK, DKV_PENDING or DKV_EINVAL.  *why_out is borrowed, and NULL
 * while the probe of another request runs. */
int replica__probe(struct replica *r, const struct request_members *owner,
                   const struct replica_member *member, const char **why_out);
void replica__end_probe(struct replica *r);
void replica__poll_probe(struct replica *r); /* in each turn */
void replica__on_probe(struct replica *r, raft_id from, uint8_t type, const struct blob *payload);

/* promote.c */
void replica__promote(struct replica *r); /* learners that have caught up */

/* joiners.c */
const struct joiner *replica__joiner(const struct replica *r, const char *name); /* NULL: nobody */
bool replica__is_asking(const struct replica *r, const struct joiner *joiner);
/* Whom the request lets in.  Else DKV_PENDING or DKV_EINVAL, and the request says why. */
int replica__choose_joiner(const struct replica *r, struct request_members *q,
                           const struct joiner **joiner_out);
void replica__on_joiner(struct replica *r, const struct blob *payload);
void replica__expire_joiners(struct replica *r);

/* vouch.c */
void replica__on_vouch(struct replica *r, raft_id from, uint8_t type, const struct blob *payload);

/* view.c */
void replica__ask_cluster(struct replica *r, struct request_cluster *query);
void replica__on_query(struct replica *r, raft_id from, const struct blob *payload);
void replica__on_query_answer(struct replica *r, const struct blob *payload);
void replica__answer_queries(struct replica *r);
void replica__cancel_queries(struct replica *r);
void replica__tell_no_leader(struct replica *r);
void replica__tell_what_recovery_needs(struct replica *r);

/* node_info.c */
enum view_content replica__content(const struct replica *r);
enum view_health replica__health(const struct replica *r);
struct member_report replica__report(const struct replica *r);
void replica__on_node_info(struct replica *r, raft_id from, const struct blob *payload);
void replica__send_info(struct replica *r);
bool replica__cannot_judge(const struct replica *r); /* it has no content, or none to be trusted */
void replica__tell_followers(struct replica *r);     /* whether this leader has content */
void replica__repeat_info(struct replica *r, raft_id peer);

/* tokens.c */
uint64_t replica__tokens_revision_to_tell(const struct replica *r);
void replica__begin_judging(struct replica *r); /* it has become the leader */
void replica__watch_tokens(struct replica *r);
bool replica__must_wait_for_tokens(const struct replica *r, const struct request *request);
bool replica__writes_wait_for_tokens(
    const struct replica *r); /* the new ones, if one of them must */
bool replica__is_outdated(const struct replica *r, const struct request *request);
void replica__refuse_outdated(struct replica *r); /* of the new writes */

#endif
