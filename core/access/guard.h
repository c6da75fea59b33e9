/* Tells who asks: one for each thread that serves clients.
 *
 * It keeps the tokens that came last, so that a client that goes on asking costs a short hash and no SHA-256.
 * They are kept as keyed hashes: a secret stands nowhere but in the request. */
#ifndef ACCESS_GUARD_H
#define ACCESS_GUARD_H

#include "access/board.h"

struct access_guard;

/* Borrows the board.  Clients must not be able to guess the key. */
struct access_guard *access_guard_new(struct access_board *board, const uint64_t hash_key[2]);
void access_guard_free(struct access_guard **guard);

/* Takes what was published since the last call, and gives a number that grows with it.  Tokens and tables that the
 * guard gave before are gone then. */
uint64_t access_guard_refresh(struct access_guard *guard);
uint64_t access_guard_version(const struct access_guard *guard); /* of the last refresh */
/* By access.mode = token, or by `auth enable`. */
bool access_guard_is_on(const struct access_guard *guard);
bool access_guard_is_on_by_mode(const struct access_guard *guard);
bool access_guard_has_first(const struct access_guard *guard);
/* Whether a token that the guard does not know may exist all the same: this node has just started, or is behind. */
bool access_guard_may_lack(const struct access_guard *guard);
struct access_meters access_guard_meters(const struct access_guard *guard);
const struct access_table *access_guard_table(const struct access_guard *guard);

/* What follows "Bearer "; NULL if there is no such token, or it has expired. */
const struct access_token *access_guard_by_secret(struct access_guard *guard, struct dkv_slice text,
                                                  int64_t now_s);
const struct access_token *access_guard_by_certificate(struct access_guard *guard, const char *name,
                                                       int64_t now_s);
const struct access_token *access_guard_by_user(const struct access_guard *guard, const char *name,
                                                int64_t now_s);
/* A user without a name or roles.  NULL unless `auth enable` alone has closed this node. */
const struct access_token *access_guard_unknown_user(const struct access_guard *guard);
/* Takes a secret or a JWT. */
const struct access_token *access_guard_by_bearer(struct access_guard *guard, struct dkv_slice text,
                                                  int64_t now_s);
/* Whether the last bearer token was a JWT that there was no time to verify. */
bool access_guard_was_busy(const struct access_guard *guard);
/* When the bearer token expires with which a user was admitted; 0: never. */
int64_t access_guard_bearer_expiry(struct dkv_slice text);
/* What people call it: the name of its user, "root" for the first token, or its own. */
const char *access_guard_name_of(const struct access_token *token);
bool access_guard_is_first(const struct access_token *token); /* that of access.token_file */
/* What is recorded of this admin in the tokens and users that it makes. */
void access_guard_describe_maker(const struct access_guard *guard, const struct access_token *admin,
                                 struct access_maker *maker_out);
/* The revision of the table that has this token; 0 for the first token, which is in none. */
uint64_t access_guard_revision_of(const struct access_guard *guard,
                                  const struct access_token *token);

#endif
