/* A deterministic world of whole replicas: one clock, one network, the nodes, and the invariants, which are
 * checked after every event (check.c, past.c, ledger.c).  The first one that does not hold ends the run.
 *
 * There are two ways to drive it.  With world_follow_plan a plan says what goes wrong, and chance decides how long
 * frames and jobs take.  With replicas.h a unit test decides all that by hand.
 *
 * Single-threaded.  One plan makes one run, byte for byte; `trace` is its fingerprint. */
#ifndef SIM_WORLD_H
#define SIM_WORLD_H

#include "base/rng.h"
#include "host.h"
#include "judged.h"
#include "plan.h"

#define NEVER UINT64_MAX

enum {
    NODES_MAX = HOSTS_MAX,
    LANES = ENV_QUEUE_COUNT + 1, /* the queues of its environment, and the storage */
    LANE_STORE = ENV_QUEUE_COUNT,
    KEY_BYTES = 8, /* "k" and its number */
    ROTTED_MAX = 256,
    HISTORY = 256,  /* events that are printed after a violation; a power of two */
    CHANGES_MAX = 4 /* of members, asked for at a time */
};

/* As one node makes it to another; the other has one of its own. */
struct link {
    bool is_up;
    raft_id peer;      /* who has answered there */
    uint64_t again_us; /* it was refused, and is tried again then */
    uint32_t frames;   /* on their way */
    uint64_t appends,
        heard_us;        /* frames with entries that were sent since the other one was heard */
    uint32_t epoch;      /* frames of an older one are lost */
    uint64_t last_us[2]; /* when the newest frame arrives: an ordinary one, an urgent one */
    uint64_t cut_until_us, clog_until_us, slow_until_us, slow_us;
    uint64_t busy_until_us; /* A thin line has sent all frames then. */
};

struct speed {
    uint64_t sync_us, rtt_us, kbit;
};

/* What check.c has seen of a node.  What survives a crash is in `kept`. */
struct seen {
    raft_term term;
    uint32_t role;
    raft_index base, last, commit, applied, durable;
    struct raft_hard_state hard_durable;
    uint64_t disk_ops; /* changes of its disk, when a start was last tried on a copy */
    uint64_t segment_seq;
    char segment_path[64]; /* kept because it is slow to make */
    raft_term last_term;
    struct {
        raft_term term, vote_term, acked_term;
        raft_id vote;
        raft_index acked; /* the log up to here was said to be on the disk */
        raft_index had;   /* and up to there, before the disk lost some of it */
    } kept;
};

/* The file NODE, where there may be several clusters. */
struct directory {
    uint64_t incarnation; /* how often the node was emptied */
    bool asks_all;        /* cluster.join names all places */
    raft_term alone_term;
    bool is_joining, has_company;
};

struct node {
    struct host *host; /* one of the world's hosts */
    struct world *world;
    uint32_t number;
    raft_id id;
    struct directory dir;
    struct cluster_identity stored; /* in its file IDENTITY */
    uint64_t store_again_us;
    struct endpoint *endpoint;                /* NULL before its first start under a plan */
    struct request_members lift;              /* of a fence; open while it has a done() */
    bool is_there;                            /* places are taken and left when members change */
    bool has_left;                            /* and no place is taken twice */
    struct replica_member members[HOSTS_MAX]; /* with which it began, if it joined */
    size_t members_count;
    raft_index joined_index;
    uint32_t replaces;                /* the bit of that node, or 0 */
    bool is_to_leave, is_demoted;     /* the operator has asked for it */
    bool has_io_error;                /* its disk has failed, or is about to */
    bool log_has_failed;              /* and it was a job of the log */
    uint64_t lane_us[LANES], turn_us; /* when the first job of each ends, and the loop turns */
    uint64_t next_us;                 /* the first of these */
    uint32_t restless_turns;          /* in a row, each of which asked for the next at once */
    struct list applied;              /* worked, not done */
    uint64_t clock_us, clock_at_us;   /* its clock showed that, then */
    int64_t wall_error_us;            /* of its time of day, with session_clients */
    uint64_t drift_ppm;               /* how much faster it goes */
    uint64_t paused_until_us, disk_until_us, store_until_us; /* stand still */
    uint64_t rest_until_us;                                  /* all of the disk but the log */
    uint64_t slow_until_us, slow_us;                         /* its disk */
    uint64_t full_until_us, full_store_until_us, away_until_us, no_sync_until_us;
    uint64_t starts_us;          /* NEVER: it runs, or is not to run */
    enum fs_mem_crash_mode mode; /* of a power cut that comes in the middle of a write */
    bool may_differ;             /* a plan has made it diverge */
    bool loses_power;            /* it is no surprise that it stops */
    bool is_dying;               /* what it answers now, nobody gets */
    struct host_copy copy;       /* of its disk, as it was */
    bool has_lost; /* something that it had promised, and was not seen to be whole since */
    bool has_rot;  /* its disk was damaged at some time */
    struct speed speed;
    uint64_t synced_us[LANES]; /* On a slow disk, the syncs of the last job end then. */
    struct seen seen;
    struct window_clients *window; /* NULL until they first look */
    struct undo_log *undo_log;
};

enum event_kind {
    EVENT_FRAME,
    EVENT_LINK,
    EVENT_CLIENT,
    EVENT_FLAP,
    EVENT_ITEM,
    EVENT_NODE,
    EVENT_MEMBERS,
    EVENT_ACTOR
};

struct event {
    uint64_t at_us, number;
    uint8_t kind, frame_type;
    uint16_t from, to; /* or node, or client */
    uint32_t epoch;    /* or the item */
    struct blob *payload;
};

struct moment { /* for people */
    uint64_t at_us, a, b;
    const char *what;
    uint32_t node;
};

struct change;
struct histories;
struct ledger;
struct model;
struct past;
struct clients;

struct world {
    const struct plan *plan;
    struct replicas *hand; /* the unit test that drives it; NULL: the plan does */
    unsigned skipped;      /* enum check_group */
    struct rng rng;
    uint64_t now_us, trace, events, turns;
    uint64_t recovery_event; /* from this event on, the next start on a copy of a disk is due */
    bool is_verbose;
    struct host hosts[NODES_MAX];
    struct node *nodes[NODES_MAX];
    uint32_t count;                           /* places in use; some may be empty */
    struct replica_member members[NODES_MAX]; /* of the first start */
    struct link links[NODES_MAX][NODES_MAX];  /* from, to */
    uint64_t loss_until_us, loss_ppm;
    uint64_t jumped_us;        /* what leaders may have counted of all jumps of clocks */
    uint64_t jumped_more_us;   /* the rest of them, which counts as downtime */
    bool was_clock_set_back;   /* Downtime may then be counted short. */
    raft_index progress_index; /* The commit index has been this since progress_us. */
    uint64_t progress_us;
    uint64_t progress_writes, acknowledged_us; /* likewise for totals.writes */
    bool is_healed;
    struct node *loser;    /* has just lost something that it had promised to keep */
    raft_index lost_until; /* entries up to here may have one copy less because of such a loss */
    raft_index
        rotted[ROTTED_MAX]; /* the newest entry that has rotted, of those with this remainder */

    struct event *heap;
    uint32_t heap_count, heap_max;
    uint64_t event_last;

    struct moment history[HISTORY];
    uint64_t history_count;

    struct archives *archives;
    struct histories *histories;
    struct ledger *ledger;
    struct model *model;
    struct past *past;
    struct clients *clients;
    struct actors *actors;           /* NULL unless the plan has clients of the service */
    struct changes *key_changes;     /* likewise */
    struct restore_client *restores; /* a list */
    struct change *changes[CHANGES_MAX];
    uint32_t changes_count;
    bool members_are_watched; /* the operator looks at them from time to time */
    struct {
        uint64_t faults, changes, elections, starts, snapshots, writes, reads, unknown, refused;
        uint64_t renewals, expired, replays, adds, watched, past_reads, file_reads, restores;
    } totals;
    uint64_t judged[JUDGED_COUNT];
};

/* Borrows the plan.  No node runs yet. */
struct world *world_open(const struct plan *plan, bool is_verbose);
/* Faults as planned, then everything heals and has to settle.  Returns only if all was right. */
void world_follow_plan(struct world *w);
void world_close(struct world *w);

/* --- for the parts of the world --- */

/* Ends the process. */
_Noreturn void world_fail(struct world *w, uint32_t node, const char *fmt, ...) DKV_PRINTF(3, 4);
void world_note(struct world *w, uint32_t node, const char *what, uint64_t a, uint64_t b);
void world_push(struct world *w, struct event event);
struct event world_pop(struct world *w); /* the earliest; there is one */
/* Without one history, disks and content have nothing to be compared with. */
static inline bool world_checks(const struct world *w, enum check_group group)
{
    return (w->skipped & (group | CHECK_HISTORY)) == 0;
}
static inline uint64_t world_chance(struct world *w, uint64_t bound)
{
    return bound == 0 ? 0 : rng_below(&w->rng, bound);
}

/* Its limit of leases and receipts is often reached. */
static inline bool world_has_few_deadlines(const struct world *w)
{
    return w->plan->settings.txn_percent != 0 && w->plan->settings.seed % 8 == 2;
}

/* node.c */
static inline struct node *node_of(const struct host *h)
{
    return h->owner;
}
struct node *node_new(struct world *w, uint32_t number);
void node_free(struct node *n);
bool node_is_up(const struct node *n);
void node_touch(struct node *n); /* before it is asked anything: its clock */
struct replica_config node_config(const struct node *n, uint64_t log_bytes);
/* The events of a node, each with its checks.  node_boot answers as host_start does. */
int node_boot(struct node *n, const struct replica_config *config, uint64_t seed,
              struct dkv_error *err);
bool node_work(struct node *n, enum env_queue queue); /* false: no job waits there */
struct apply_job *node_apply(struct node *n); /* the first job of the storage, but not its done() */
void node_turn(struct node *n);
enum node_end { END_STOP, END_KILL, END_POWER };
void node_halt(struct node *n, enum node_end how, enum fs_mem_crash_mode mode, uint64_t seed);
/* Under a plan these choose the time of those events. */
void node_start(struct node *n);
void node_touched(struct node *n); /* after it was asked something: it turns soon */
void node_step(struct node *n);    /* what is due */
void node_end(struct node *n, enum node_end how, enum fs_mem_crash_mode mode, uint64_t for_us);
void node_look_later(struct node *n, uint64_t in_us);
void node_look(struct node *n); /* faults that end, starts that are due */

/* net.c */
extern const struct replica_ops net_ops;
/* Answers the copy of the payload that will arrive, which the caller borrows. */
struct blob *net_post(struct node *from, uint32_t to, enum frame_type type,
                      const struct buf *payload, uint64_t at_us);
void net_deliver(struct world *w, struct event *frame);
void net_connect(struct world *w, uint32_t from, uint32_t to);
void net_disconnect(struct world *w, uint32_t from, uint32_t to);
void net_look(struct world *w, uint32_t from, uint32_t to);
void net_look_later(struct world *w, uint32_t from, uint32_t to, uint64_t in_us);
void net_node_changed(struct world *w, uint32_t n); /* it came or went */
void net_cut(struct world *w, uint32_t from, uint32_t to, uint64_t for_us);
void net_reset(struct world *w, uint32_t from, uint32_t to);

/* slowness.c; these do nothing, and take no time, unless the plan has kbit_min */
void slowness_draw(struct node *n);
uint64_t slowness_job_us(const struct node *n, int lane); /* of the first that waits there */
/* Occupies the line, and returns how long the frame takes. */
uint64_t slowness_send(struct world *w, uint32_t from, uint32_t to, size_t len, bool is_urgent);
void slowness_check(struct world *w);

/* partitions.c */
void partitions_carry_out(struct world *w, const struct plan_item *item);
void partitions_flap(struct world *w, uint32_t item); /* for one period, and plans the next */

/* faults.c */
void faults_carry_out(struct world *w, const struct plan_item *item);
void faults_heal(struct world *w);

/* losses.c */
/* Where no majority says who differs, an operator does.  True: the node was stopped for that. */
bool losses_decide(struct node *n);
void losses_carry_out(struct node *n, enum plan_verb verb);
bool losses_are_open(struct world *w);            /* nobody else may end or be cut off now */
bool losses_need_operator(const struct world *w); /* the cluster is right to wait */
void losses_put_back(struct node *n, struct host_copy *copy); /* takes it */
void losses_free(struct node *n);

/* clients.c */
void clients_new(struct world *w);
void clients_free(struct world *w);
void clients_act(struct world *w, uint32_t number);
void clients_burst(struct world *w, uint64_t for_us);
void clients_check_content(struct node *n);    /* every key, against the history */
void clients_stop(struct world *w);            /* no new operations */
bool clients_are_quiet(const struct world *w); /* and none is open */

/* service/actors.c; these do nothing unless the plan has clients of the service */
void actors_new(struct world *w);
void actors_free(struct world *w);
void actors_act(struct world *w, uint32_t number);
void actors_configure(struct node *n); /* after its start */
void actors_delay(struct node *n);     /* before each turn of its service */
void actors_stop(struct world *w); /* each leaves when it has had its turn since the faults ended */
bool actors_are_done(const struct world *w);
void actors_check_done(struct world *w);
void actors_check_end(struct world *w); /* long after that */

/* restore_clients.c */
/* What a restore leaves. The model's keys have the lowest byte of `put` as their value. */
struct restored {
    uint64_t put, key_revision; /* of all its keys */
    uint64_t clock_ms;
    uint64_t revision, time_ms; /* of the entry */
    bool has_version_9;         /* likewise */
};
static inline bool restored_has_key(const struct restored *content, uint32_t key)
{
    return (content->put + key) % 3 != 0;
}
void restore_clients_begin(struct node *n);
void restore_clients_see_entry(struct node *n, const struct raft_entry *e);
/* The ledger has reached this entry. NULL: it is no committed RESTORE. */
const struct restored *restore_clients_apply(struct world *w, raft_index index);
bool restore_clients_are_answered(const struct world *w);
void restore_clients_free(struct world *w);

/* members.c */
void members_change(struct world *w, const struct plan_item *item);
void members_look(struct world *w);           /* the next step of all that is under way */
void members_leave(struct node *n);           /* it was removed, and ends for good */
bool members_are_calm(const struct world *w); /* nobody is joining or leaving */
void members_free(struct world *w);

/* ledger.c: what is committed, for all time */
void ledger_new(struct world *w);
void ledger_free(struct world *w);
void ledger_commit(struct world *w, uint32_t node, raft_index index, raft_term term);
raft_term ledger_term(const struct world *w, raft_index index); /* 0: not committed yet */
raft_index ledger_committed(const struct world *w);
raft_index ledger_applied(const struct world *w);
/* The revision of an applied entry, which is its index until the first restore. */
uint64_t ledger_revision_of(const struct world *w, raft_index index);
/* Whether a node may give this time for a change: that of the log, or 0 after a correction. */
bool ledger_allows_time(const struct world *w, uint64_t revision, uint64_t time_ms);
uint64_t ledger_hash(const struct raft_entry *e);         /* never 0 */
uint64_t ledger_request_hash(const struct raft_entry *e); /* the same with any trailer */
void ledger_apply(struct world *w, struct node *n, const struct kv_batch *batch);
void ledger_state(struct world *w, struct node *n, const struct kv_state *state);
/* Its value lasts until the next call. */
struct kv_record ledger_plain(struct world *w, uint32_t node, struct kv_record record);
/* Every put has a number of its own, which is in its value. */
uint64_t ledger_new_put(struct world *w);
/* The entry does it, which no other may. */
void ledger_note_put(struct world *w, uint32_t node, uint64_t put, raft_index index);
/* Its client got the answer that it was not done, and will not be. */
void ledger_refuse(struct world *w, uint32_t node, uint64_t put);
/* Its client got this revision as the answer.  No entry is the answer to two requests. */
void ledger_claim(struct world *w, uint32_t node, uint32_t key, uint64_t put, uint64_t revision);
/* The same for a command with this hash, whose entry must have come after `since`. */
void ledger_claim_result(struct world *w, uint32_t node, uint64_t hash, raft_index since,
                         const struct kv_result *result);
/* At some time after `since`, the key had this revision; 0 = there was none. */
bool ledger_had(const struct world *w, uint32_t key, uint64_t revision, raft_index since);
/* The key when all up to the index was applied; 0 = there was none. */
uint64_t ledger_revision(const struct world *w, uint32_t key, raft_index index);
uint64_t ledger_put(const struct world *w, uint32_t key, raft_index index);

/* past.c: all leaders, entries and members that there ever were */
void past_new(struct world *w);
void past_free(struct world *w);
void past_leader(struct node *n, raft_term term);
void past_entry(struct node *n, const struct raft_entry *e, raft_term term_before);
void past_members(struct node *n, const struct raft_members *committed);
/* As they are committed; bit i is node i. */
struct member_sets {
    uint32_t all, voters, outgoing;
};
struct member_sets past_members_now(const struct world *w);

/* check.c */
const struct raft *core_of(const struct node *n);
const struct wal__segment *segment_of(const struct node *n, raft_index index); /* or NULL */
void check_turn(struct node *n);
void check_commit(struct node *n); /* a part of it: the ledger hears what is committed */
void check_start(struct node *n);
void check_frame(struct node *n, uint32_t to, enum frame_type type, const struct buf *payload);
void check_read(struct node *n, raft_index since); /* since: ledger_applied when it was asked */
bool check_is_settled(struct world *w);
void check_tell(struct world *w); /* for people: how the nodes are */

#endif
