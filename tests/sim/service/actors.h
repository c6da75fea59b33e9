/* The clients of the service.  Each has a role, and asks any node as a front end would.
 *
 * A client acts only in its own event.  The service's callbacks judge the answer, and wake it. */
#ifndef SIM_SERVICE_ACTORS_H
#define SIM_SERVICE_ACTORS_H

#include <string.h>

#include "changes.h"
#include "service/auth/rights.h"

#define U(x) ((unsigned long long)(x))

enum { ACTORS_MAX = 32, LOCKS = 2, SECRET_SIZE = 64 };

struct actor;

struct role {
    const char *name;
    size_t size; /* of its state, which begins with the struct actor */
    void (*act)(struct actor *a);
    bool leaves_last; /* It stays until the other roles are done. */
};

extern const struct role admin_role, watcher_role, observer_role, locker_role, candidate_role,
    reader_role, appender_role, session_role;

struct actor {
    const struct role *role;
    struct world *world;
    uint32_t number;
    char name[KEY_NAME_SIZE]; /* of its token or user */
    bool is_user;             /* It shows a certificate, and has its rights from a role. */
    uint32_t generation;      /* of the newest secret that the admin has made for it */
    uint64_t lease;           /* that it owns, for others to try */
    uint64_t acts_us;
    bool is_done;
};

/* The leader lets writes with the old tokens pass for up to a second after a change is answered. */
struct answered_edit {
    uint64_t revision, answered_us;
    uint64_t newest_in_logs; /* the revision when that second was over; NEVER until then */
};

enum delay { DELAY_TURNS, DELAY_READS, DELAY_JOBS, DELAY_REQUESTS, DELAY_ANSWERS, DELAYS };

struct actors {
    struct actor *all[ACTORS_MAX];
    uint32_t count;
    uint64_t open_calls;
    uint64_t
        fences[LOCKS + 1]; /* the newest that a holder has relied on; the last is the election's */
    struct buf edits;      /* struct answered_edit */
    uint64_t held_until_us[NODES_MAX][DELAYS];
    struct actor *to_revoke; /* at once */
    bool are_stopped;
};

/* One request.  It begins the struct of its kind. */
struct call {
    struct service_op op;
    struct actor *actor;
    struct node *node;
    uint64_t since;       /* the ledger's revision when it was asked */
    uint64_t asked_us;    /* by model_now_us */
    uint64_t age_from_us; /* by the node's clock */
    uint32_t generation;
    char secret[SECRET_SIZE];
    bool has_left; /* Its client has closed the connection. */
    void (*fini)(struct call *call);
};

void actor_wake(struct actor *a, uint64_t in_us); /* no later than that */
void actor_think(struct actor *a);                /* the same after a pause between requests */
/* One in so many times, and never once the faults have ended. */
bool actor_dares(struct actor *a, uint64_t one_in);
bool actor_may_leave(const struct actor *a);
void actor_secret(const struct actor *a, uint32_t generation, char secret_out[SECRET_SIZE]);
bool actor_has_rights(const struct actor *a, uint32_t generation, const struct access_table *table);

/* Gives a zeroed struct of that size, which a node has admitted.  NULL: none has, and the client is
 * woken later.  After starting the operation, call node_touched. */
void *call_open(struct actor *a, size_t size, enum needs needs, void (*fini)(struct call *call));
/* Sets the node's clock.  False: the node is paused, and the client is woken later. */
bool call_reach(struct call *call);
/* Notes the answer, and gives the status that the client sees: a dying node sends none. */
int call_answer(struct call *call, const char *what, int status);
/* Now and then the reads or requests of its node stall, and its client loses its rights meanwhile. */
void call_race_revocation(struct call *call, enum delay delay, uint64_t one_in);
/* S-6: the client has had its rights at this revision or a later one. */
void call_check_rights(const struct call *call, uint64_t revision, const char *what);
/* The same for a write with this revision, by the revocations that bind the leader. */
void call_check_write_rights(const struct call *call, uint64_t revision, const char *what);

static inline struct dkv_slice slice_of(const char *text)
{
    return (struct dkv_slice){text, strlen(text)};
}

static inline struct kv_range prefix_range(const char *prefix)
{
    return (struct kv_range){.kind = KV_RANGE_PREFIX, .key = slice_of(prefix)};
}

static inline struct kv_range key_range(const char *key)
{
    return (struct kv_range){.kind = KV_RANGE_KEY, .key = slice_of(key)};
}

#endif
