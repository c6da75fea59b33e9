/* The real service, history window and state machine, with a replica that answers when it is told. */
#ifndef TESTS_SERVICE_WATCH_WORLD_H
#define TESTS_SERVICE_WATCH_WORLD_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "service/auth/rights.h"
#include "service/watch/watch_private.h"

#define ALL_RULES "\"allow read *\",\"allow write *\",\"allow list *\""

struct world {
    struct service_backend backend;
    struct service *service;
    struct access_board *board;
    struct fake_store *store;
    struct kv_machine *machine;
    atomic_int verdict;
    struct list asked;
    struct node_view view;
    uint64_t tokens_revision;
    int barrier_status;
    unsigned proposals; /* by the service */
    bool wants_turn;
};

extern struct world world;

/* Who asks; the secret of a token is its name. */
struct caller {
    struct service_op op;
    const char *token;
    bool has_left;
};

int setup(void **state);
int teardown(void **state);

struct dkv_slice text(const char *string);
void caller_init(struct caller *caller, const char *token);
/* "app" has these rules, or is revoked if they are NULL.  "other" has ALL_RULES. */
void publish_tokens(const char *rules);

/* These apply an entry behind the service's back, and give its revision.  value NULL: delete. */
uint64_t put(const char *key, const char *value);
uint64_t apply_txn(const struct kv_txn *txn);
uint64_t apply_ops(const struct kv_txn_op *ops, size_t count, const char *owner);

void answer_requests(void);
void turn(void);   /* one pass of the loop, without answers */
void settle(void); /* until nothing is left to do */
void sweep_for_a_second(void);

#endif
