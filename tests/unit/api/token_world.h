/* The API with access.mode = token. */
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

#define FIRST HOST_FIRST_TOKEN

struct world {
    struct ask ask;
    uint64_t let_in_by; /* the revision of the tokens that the last write has named */
    unsigned conflicts; /* so many more writes of the tokens meet one of somebody else */
    struct buf others;  /* all that was written to the log, for the canary */
    char answer[8192];
};

struct world *world_of(struct ask *ask);
char *stored_tokens(const struct world *w); /* their document; freed by the caller */
int setup(void **state);
int teardown(void **state);
/* The status of the answer, which is left in w->answer; token may be NULL. */
int ask(struct world *w, const char *what, const char *token, const char *body);
void assert_says(const struct world *w, const char *text);
/* Makes a token with these rules; freed by the caller. */
char *make(struct world *w, const char *name, const char *rules);

#define WITH(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

#endif
