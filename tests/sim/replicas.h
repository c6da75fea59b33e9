/* The world of the simulator (world.h) with up to three nodes, driven by hand: time passes, jobs run and
 * frames arrive when the test says so.  The invariants are checked after every event, and the first one
 * that does not hold ends the program. */
#ifndef TESTS_REPLICAS_H
#define TESTS_REPLICAS_H

#include "base/buf.h"
#include "host.h"
#include "plan.h"

enum { REPLICAS_MAX = 3, FRAME_TYPES = 256 };
#define LOG_SIZE ((uint64_t)16 << 10) /* a longer log is cut */

struct replicas {
    struct world *world;
    struct plan plan; /* has settings only */
    struct replica_ops ops;
    bool is_in_memory;          /* storage forgets when its node is killed */
    bool is_jittery;            /* a turn does some of what it could do, by chance */
    struct rng rng;             /* of the jitter */
    uint64_t check_interval_us; /* of the storage, from the next start on; 0 = never at first */
    size_t check_bytes;         /* read for it at once, likewise; 4 MiB at first */
    uint64_t log_size;          /* a longer log is cut, from the next start on; LOG_SIZE at first */
    uint64_t segment_size;      /* likewise; 256 KiB at first */
    uint64_t snapshot_interval_us;
    uint64_t catch_up_size; /* log kept for who is behind, likewise; 2 * LOG_SIZE at first */
    uint64_t now_us;        /* shows the clock of the world, which replicas_set_clock moves */
    uint32_t count;
    struct host *nodes;             /* those of the world */
    struct replica_member *members; /* likewise */
    /* Changes what a start is given; NULL: nothing. */
    void (*adapt)(struct replicas *all, uint32_t n, struct replica_config *config);
    bool cut[REPLICAS_MAX][REPLICAS_MAX]; /* from, to: frames vanish, and no node notices */
    bool drops[FRAME_TYPES];              /* frames of this type vanish */
    bool refuses[FRAME_TYPES];            /* cannot be sent: the connection is made anew */
    bool doubles[FRAME_TYPES];            /* arrive twice */
    bool damages[FRAME_TYPES];            /* their last byte changes on the way */
    bool swaps[FRAME_TYPES];              /* every eighth is overtaken by those behind it */
    unsigned sent[FRAME_TYPES];
    size_t longest[FRAME_TYPES]; /* payload */
};

/* Running, nobody leads yet. */
struct replicas *replicas_new(uint32_t count);
struct replicas *replicas_new_in_memory(uint32_t count);
void replicas_free(struct replicas *all);
/* From now on these groups of invariants (enum check_group) are not checked. */
void replicas_skip_checks(struct replicas *all, unsigned groups);
void replicas_start(struct replicas *all, uint32_t n);
/* A start that may be refused: then it answers the exit code, err says why, and the node does not run;
 * 0: it runs. */
int replicas_try_start(struct replicas *all, uint32_t n, struct dkv_error *err);
/* As a killed process: the disk stays, and so does storage that is not in memory; connections
 * break. */
void replicas_kill(struct replicas *all, uint32_t n);
/* In the middle of what it does; the disk and the storage lose what was not synced. */
void replicas_power_cut(struct replicas *all, uint32_t n, enum fs_mem_crash_mode mode,
                        uint64_t seed);
/* What a node does that wants it (is_damaged): its storage is set aside, and it starts again. */
void replicas_begin_anew(struct replicas *all, uint32_t n);
/* Its storage and its snapshot files are gone; the log and the vote are there.  It does not run. */
void replicas_lose_content(struct replicas *all, uint32_t n);
/* An older copy of a node's disk and storage; put back when it does not run. */
void replicas_save(struct replicas *all, uint32_t n, struct host_copy *copy_out);
void replicas_put_back(struct replicas *all, uint32_t n, struct host_copy *copy); /* takes it */
void replicas_cut(struct replicas *all, uint32_t n, bool is_cut); /* from all others */

/* A turn of each node, and all frames arrive; false if nothing is left to do. */
bool replicas_step(struct replicas *all);
/* All that can happen now; time stands still. */
void replicas_settle(struct replicas *all);
void replicas_set_clock(struct replicas *all, uint64_t now_us); /* and nothing else happens */
void replicas_run(struct replicas *all, uint64_t us);
/* The same, and a node that wants to begin anew does so at once, as a daemon would. */
void replicas_run_and_renew(struct replicas *all, uint64_t us);
uint32_t replicas_leader(struct replicas *all); /* waits for one */
struct node_view replicas_view(const struct replicas *all, uint32_t n);

/* Every node has applied the same. */
void assert_equal_states(const struct replicas *all);

struct client_write {
    struct request_write write;
    unsigned done; /* how often it was answered: once at most */
};
void replicas_command(struct replicas *all, uint32_t n, struct client_write *w,
                      const struct kv_command *command);
void assert_answer(const struct client_write *w, int status);
/* As replicas_write, but only if there is no such key. */
void replicas_create(struct replicas *all, uint32_t n, struct client_write *w, const char *key,
                     const char *value);
void replicas_write(struct replicas *all, uint32_t n, struct client_write *w, const char *key,
                    const char *value);
void replicas_delete(struct replicas *all, uint32_t n, struct client_write *w, const char *key);
struct client_read {
    struct request_barrier barrier;
    unsigned done;
    struct node *node;
    raft_index since; /* it must see all entries up to here */
};
/* It may wait for that long; 0 for as long as any request. */
void replicas_read_within(struct replicas *all, uint32_t n, struct client_read *r,
                          uint64_t wait_max_us);
void replicas_read(struct replicas *all, uint32_t n, struct client_read *r);

/* Writes one after the other, each of a new key: so many bytes of values. */
enum { FILL_VALUE = 1000 };
void replicas_fill(struct replicas *all, uint32_t n, const char *prefix, uint64_t bytes);
/* A follower is down, and the log no longer has what it needs.  Answers who leads. */
uint32_t replicas_leave_one_behind(struct replicas *all, uint32_t *follower_out);

/* Tests whose state is three replicas, or one; their storage keeps its content or is in memory. */
int replicas_setup(void **state);
int replicas_setup_in_memory(void **state);
int replicas_setup_one(void **state);
int replicas_setup_one_in_memory(void **state);
int replicas_teardown(void **state);
#define REPLICAS_TEST(test, how, setup)                                                            \
    {                                                                                              \
#test how, test, setup, replicas_teardown, NULL                                            \
    }
#define DURABLE(test)       REPLICAS_TEST(test, "_durable", replicas_setup)
#define IN_MEMORY(test)     REPLICAS_TEST(test, "_in_memory", replicas_setup_in_memory)
#define BOTH(test)          DURABLE(test), IN_MEMORY(test)
#define ONE_DURABLE(test)   REPLICAS_TEST(test, "_durable", replicas_setup_one)
#define ONE_IN_MEMORY(test) REPLICAS_TEST(test, "_in_memory", replicas_setup_one_in_memory)
#define ONE_BOTH(test)      ONE_DURABLE(test), ONE_IN_MEMORY(test)

#endif
