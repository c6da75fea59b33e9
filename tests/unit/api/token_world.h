/* The API with access.mode = token, and a cluster that carries out at once what it is asked. */
#ifndef TESTS_API_TOKEN_WORLD_H
#define TESTS_API_TOKEN_WORLD_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>
#include <jansson.h>

#include "ask.h"
#include "base/buf.h"
#include "base/mem.h"

#define FIRST "dkv_first-token-of-the-node-0123456789abcdefghijk"

struct world {
    struct ask ask;
    uint64_t revision;        /* of the last write */
    uint64_t let_in_by;       /* the revision of the tokens that the last write has named */
    unsigned conflicts;       /* so many more writes meet one of somebody else */
    struct buf table, others; /* all that was written to the log, for the canary */
    char answer[8192];
};

struct world *world_of(struct ask *ask);
void publish(struct world *w);
void between(struct ask *ask);
void set_mode(struct world *w, bool is_on);
int setup(void **state);
int teardown(void **state);
/* The status of the answer, which is left in w->answer; token may be NULL. */
int ask(struct world *w, const char *what, const char *token, const char *body);
void assert_says(const struct world *w, const char *text);
/* Makes a token with these rules; freed by the caller. */
char *make(struct world *w, const char *name, const char *rules);

#define WITH(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

#endif
