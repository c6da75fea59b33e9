/* The rules in force on this node: published by who reads them, looked at by every thread that serves clients.
 *
 * Any thread.  It outlives the storage: a node that opens its storage anew goes on with the table it had. */
#ifndef ACCESS_BOARD_H
#define ACCESS_BOARD_H

#include "access/table.h"

struct access_board;

struct access_state {
    bool is_on;        /* access.mode = token, or an unset mode in a cluster that has it */
    bool stays_closed; /* The unset mode gives no consent to open this node by `auth disable`. */
    /* The node has been as far as the cluster, and has not fallen behind a change of tokens since.  Else only the
     * first token counts. */
    bool is_whole;
    bool was_enabled; /* by `auth enable`, before the start; it holds until the node is whole */
    bool is_held;     /* The same, but it holds until a table says that it is enabled. */
    bool has_first;
    struct access_hash first;   /* of access.token_file: all rights, on this node */
    struct access_table *table; /* NULL: no tokens */
    struct jwt_key *jwt_key;    /* NULL: JWTs are refused */
};

/* What the threads of a node count together. */
struct access_meters {
    struct access_writers *writers;
    struct access_logins *logins;
};

struct access_board *access_board_new(void);
void access_board_free(struct access_board **board); /* when nobody looks any more */

/* They live as long as the board, and have the hash key of the first call. */
struct access_meters access_board_meters(struct access_board *board, const uint64_t hash_key[2]);

/* Takes the reference.  One that is older than what is there is dropped: while a log is applied again, tokens that
 * were taken back long ago would be valid for a moment. */
void access_board_put_table(struct access_board *board, struct access_table *table);
void access_board_set_mode(struct access_board *board, bool is_on, const struct access_hash *first);
void access_board_keep_closed(struct access_board *board, bool stays_closed);
/* Takes the key.  It is set only once, because guards borrow it. */
void access_board_set_jwt_key(struct access_board *board, struct jwt_key *key);
void access_board_set_whole(struct access_board *board, bool is_whole);
void access_board_presume_enabled(struct access_board *board, bool may_have_lost_table);
/* A member has authentication enabled, so anonymous clients wait until this node is whole. */
void access_board_close_until_whole(struct access_board *board);
/* Both are about the table alone.  One that was lost counts as enabled, without users. */
bool access_board_has_users(const struct access_board *board);
bool access_board_is_enabled(const struct access_board *board);
uint64_t
access_board_revision(const struct access_board *board); /* of the table; 0: there is none */

/* Gives a reference, or NULL. */
struct access_table *access_board_table(struct access_board *board);

/* If something has changed since *version, gives it with a reference to the table. */
bool access_board_look(struct access_board *board, uint64_t *version,
                       struct access_state *state_out);

#endif
