/* Keeps a node's access board in step with the cluster, and tells the replica what the board has.
 *
 * On the Raft thread, unless noted.  It is pure, so the simulator runs it too. */
#ifndef NODE_TOKEN_SYNC_H
#define NODE_TOKEN_SYNC_H

#include "access/board.h"
#include "replica/replica.h"

/* The owner sets the first three, which are borrowed, and keeps it until the replica is closed. */
struct token_sync {
    struct env *env;
    struct replica *replica;
    struct access_board *board;
    bool is_whole; /* as in struct access_state */
    bool is_held;  /* The board hears of that only after token_sync_release(). */

    struct request_barrier barrier;
    bool is_asking;
    uint64_t ask_us;
    uint64_t lacks, lacks_us; /* a revision of another node's tokens, and since when */
};

/* Call it before each replica_turn. */
void token_sync_turn(struct token_sync *sync, bool is_stopping);
/* For kv_machine_config.tokens, on the machine's thread. */
void token_sync_take(void *board, uint64_t revision, struct dkv_slice value);
/* For replica_ops.check_tokens, on any thread. */
int token_sync_check(struct dkv_slice text, struct dkv_error *err);

void token_sync_release(struct token_sync *sync);

#endif
