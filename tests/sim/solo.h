/* A cluster of one simulated host with its service, for unit tests and fuzz targets.  It needs
 * neither cmocka nor a world.  Time stands still until the test moves it.
 *
 * Faults are set in host.serving.hooks (host_service.h) and in the host itself (host.h). */
#ifndef SIM_SOLO_H
#define SIM_SOLO_H

#include "host.h"

/* The wall clock at the first start, in seconds since 1970. */
#define SOLO_WALL_S INT64_C(1800000000)
/* The replica's own first entries are fewer, so tests that name revisions begin after this one. */
enum { SOLO_BASE_REVISION = 10 };

struct solo {
    struct host host;
    struct replica_config config;
    struct replica_member member;
    struct node_view view; /* of solo_edit_view */
    uint64_t seed;
};

/* It does not run yet, so the test can change the host and the configuration.  It must not move. */
void solo_init(struct solo *solo, uint64_t seed);
/* Afterwards it leads, and has its tokens.  The service is new after each start. */
struct service *solo_start(struct solo *solo);
void solo_stop(struct solo *solo);
void solo_fini(struct solo *solo); /* stops it if it runs */

/* One pass of disk, storage and replica, or of the service.  False: nothing is left to do. */
bool solo_turn_replica(struct solo *solo);
bool solo_turn_service(struct solo *solo);
void solo_settle_replica(struct solo *solo);   /* until it has nothing left to do */
void solo_settle(struct solo *solo);           /* both, until nothing is left to do */
void solo_run(struct solo *solo, uint64_t us); /* the same, while so much time passes */

/* From now on the service sees the node as it is at the first call, with the caller's changes. */
struct node_view *solo_edit_view(struct solo *solo);

/* Takes a command for the next turn of the replica, so that several make one batch. */
void solo_propose(struct solo *solo, struct blob *command);
/* Commits what was proposed, and lets the storage fail it.  The next turn applies it again. */
void solo_fail_batch(struct solo *solo, int status);
/* Takes a command, and commits and applies it past the service, which gets no turn. */
struct kv_result solo_apply(struct solo *solo, struct blob *command);
/* The same for one key, which may be an own key.  A value of NULL deletes it.  Gives the revision. */
uint64_t solo_put(struct solo *solo, struct dkv_slice key, const char *value);
/* The same for the document of access/table.h. */
uint64_t solo_put_tokens(struct solo *solo, const char *document);
void solo_skip_to_base(struct solo *solo); /* with entries that change nothing */

#endif
