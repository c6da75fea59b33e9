/* The texts of RocksDB on which the plugin relies: its errors and the names of its properties. */
/* stages: main full:gcc asan */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <rocksdb/c.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#include "storage/rocksdb/status.h"

static rocksdb_env_t *memory;

static int open_database(bool creates, rocksdb_t **db_out)
{
    rocksdb_options_t *options = rocksdb_options_create();
    char *text = NULL;

    rocksdb_options_set_env(options, memory);
    rocksdb_options_set_create_if_missing(options, creates);
    *db_out = rocksdb_open(options, creates ? "/new" : "/missing", &text);
    rocksdb_options_destroy(options);
    return status_take(text, NULL);
}

static void only_known_errors_are_corruption(void **state)
{
    (void)state;
    assert_int_equal(status_take(strdup("Corruption: block checksum"), NULL), DKV_ECORRUPT);
    assert_int_equal(status_take(strdup("Not implemented: compression"), NULL), DKV_EIO);
    assert_int_equal(status_take(strdup("Resource busy: /Corruption"), NULL), DKV_EIO);
    assert_int_equal(status_take(strdup("Invalid argument: option"), NULL), DKV_EINVAL);
    assert_int_equal(open_database(false, &(rocksdb_t *){NULL}), DKV_ECORRUPT);
}

/* An unknown property reads as zero. The names come from the sources, so that none is forgotten. */
static void every_property_exists(void **state)
{
    /* NOLINTNEXTLINE(cert-env33-c) */
    FILE *names = popen("cd \"${DKV_SRCDIR:-..}/plugins/storage/rocksdb\" && "
                        "grep -ho '\"rocksdb\\.[^\"]*' *.c | sed 's/%u/0/'",
                        "r");
    unsigned count = 0;
    rocksdb_t *db;

    (void)state;
    assert_int_equal(open_database(true, &db), DKV_OK);
    for (char name[100]; fscanf(names, " \"%99s", name) == 1; count++) {
        char *value = rocksdb_property_value(db, name);

        if (value == NULL)
            fail_msg("RocksDB has no property %s", name);
        rocksdb_free(value);
    }
    rocksdb_close(db);
    assert_int_equal(pclose(names), 0);
    assert_true(count > 20);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_known_errors_are_corruption),
        cmocka_unit_test(every_property_exists),
    };
    int failures;

    memory = rocksdb_create_mem_env();
    failures = cmocka_run_group_tests(tests, NULL, NULL);
    rocksdb_env_destroy(memory);
    return failures;
}
