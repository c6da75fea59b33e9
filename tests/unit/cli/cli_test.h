/* What the tests of dkvctl share. */
#ifndef TESTS_UNIT_CLI_CLI_TEST_H
#define TESTS_UNIT_CLI_CLI_TEST_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "cli/fields.h"

static inline void assert_has(const char *text, const char *part)
{
    if (strstr(text, part) == NULL)
        fail_msg("\"%s\" lacks \"%s\"", text, part);
}

static inline FILE *open_in_source(const char *folder, const char *name)
{
    const char *root = getenv("DKV_SRCDIR");
    char path[4096];
    FILE *file;

    snprintf(path, sizeof(path), "%s/%s/%s", root == NULL ? "." : root, folder, name);
    file = fopen(path, "r");
    assert_non_null(file);
    return file;
}

#endif
