/* The service of one simulated node (tests/sim/solo.h), and a front end without a protocol.
 * Requests to the replica wait until the test lets them pass. */
#ifndef TESTS_SERVICE_FIXTURE_H
#define TESTS_SERVICE_FIXTURE_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "../../sim/solo.h"
#include "base/slice.h"
#include "service/auth/rights.h"

#define ALL_RULES    "\"allow read *\",\"allow write *\",\"allow list *\""
#define SECRET(name) "secret-of-" name

struct world {
    struct solo solo;
    struct host_service *serving; /* of the solo, like the next three */
    struct host_hooks *hooks;
    struct service_backend *backend;
    struct service *service;
    bool refuses_waiters;
    uint64_t tokens_revision;
};

extern struct world world;

struct caller {
    struct service_op op;
    struct service_credentials credentials;
    char secret[32];
    char address[16]; /* empty: 127.0.0.1 */
    uint64_t age_us;
    bool has_left;
    void (*release)(struct caller *caller); /* or NULL */
};

/* The node needs tokens, and "app" has ALL_RULES.  Its revision is SOLO_BASE_REVISION. */
int setup(void **state);
int teardown(void **state);

/* The caller is not admitted yet. */
void caller_open(struct caller *caller, struct service_credentials credentials);
void caller_admit(struct caller *caller, const char *token_name);
/* "app" has these rules, or is revoked if they are NULL.  "other" has ALL_RULES, and "web" is for
 * the certificate of web.test. */
void publish_tokens(const char *rules);

/* These write past the service, and give the revision.  A value of NULL deletes the key. */
uint64_t put(const char *key, const char *value);
uint64_t apply_txn(const struct kv_txn *txn);
uint64_t apply_ops(const struct kv_txn_op *ops, size_t count, const char *owner);
void overflow_window(void);

bool has_requests(void);
void answer_requests(void); /* those that wait now; the service gets no turn */
void turn(void);            /* of the service alone */
void settle(void);          /* until nothing is left to do */
void run_ms(uint64_t ms);   /* the same, while time passes */

#endif
