/* Requests for the tests of transactions and leases, to the API of ask.h.
 * In the texts here a single quote stands for a double one. */
#ifndef TESTS_API_TXN_WORLD_H
#define TESTS_API_TXN_WORLD_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "api_world.h"

enum { TOKEN_SIZE = 64, LEASE_SIZE = 17 };

struct client {
    struct api_world *world; /* it has the keys a and b, with the value v, at revisions 11 and 12 */
    const char *token;       /* at first that of an admin; NULL: none */
    const char *header;      /* a line for each request; or NULL */
};

int client_setup(void **state);
int client_teardown(void **state);
#define WITH_CLIENT(test) cmocka_unit_test_setup_teardown(test, client_setup, client_teardown)

/* `what` is "METHOD TARGET", and the body may be NULL.  Both return the status. */
int send_to(struct client *c, const char *what, const char *body);
int sendf(struct client *c, const char *what, const char *body_format, ...) DKV_PRINTF(3, 4);

/* These are about the last answer. */
void assert_body(const struct client *c, const char *body);
bool answer_has(const struct client *c, const char *text);
void assert_has(const struct client *c, const char *text);
void assert_problem(struct client *c, int status, const char *code, const char *detail);
/* Copies the id that follows the text. */
void lease_after(const struct client *c, const char *text, char id_out[LEASE_SIZE]);

/* These ask as the admin.  NULL stands for an absent key. */
void assert_value(struct client *c, const char *key, const char *value);
void make_token(struct client *c, const char *name, const char *rules, char token_out[TOKEN_SIZE]);
/* Writes the keys PREFIX00000 and so on, with values of this size. */
void fill(struct client *c, const char *prefix, unsigned count, size_t value_len);
/* As after_request, it revokes all tokens after the next request to the replica. */
void revoke_once(struct ask *ask, struct request *request);

uint64_t last_index(const struct client *c);

#endif
