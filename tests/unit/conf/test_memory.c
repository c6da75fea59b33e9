/* Defaults that follow the memory limit. */
#include "conf_fixture.h"

#include "conf/options.h"

#define MIB(n) ((uint64_t)(n) << 20)

static const struct settings *load_with(struct fixture *f, uint64_t limit, const char *text)
{
    f->input.memory_limit_bytes = limit;
    return load_good(f, text);
}

static uint64_t overlay_max(struct fixture *f, const char *section)
{
    static const struct dkv_option table[] = {
        {.name = "commit_bytes", .type = DKV_OPTION_SIZE, .offset = sizeof(uint64_t)},
        {.name = "overlay_max",
         .type = DKV_OPTION_SIZE,
         .flags = DKV_OPTION_MEMORY(16) | DKV_OPTION_AT_LEAST_PREVIOUS,
         .fallback = "100M",
         .min = MIB(10),
         .max = INT64_MAX},
        {.name = NULL}};
    uint64_t values[2];

    assert_int_equal(options_fill(f->conf, conf_section(f->conf, "storage", section), table, values,
                                  sizeof(values), NULL),
                     DKV_OK);
    return values[0];
}

static void fail_on_change(void *ctx, const char *key, bool is_reloadable)
{
    (void)ctx, (void)is_reloadable;
    fail_msg("%s differs", key);
}

static void test_sizes_grow_with_the_limit_up_to_the_usual_ones(void **state)
{
    struct fixture *f = *state;
    const struct settings *s = load_with(f, MIB(256), "[node]\n");
    struct conf *unlimited;

    assert_int_equal(s->history.max_size, MIB(8));
    assert_int_equal(overlay_max(f, "mine"), MIB(16));
    assert_int_equal(load_with(f, MIB(1024) + 1, "[node]\n")->history.max_size, MIB(32));
    s = load_with(f, 0, "[node]\n");
    assert_int_equal(s->memory.uncommitted_bytes, MIB(64));
    assert_int_equal(s->memory.socket_bytes, 0);
    assert_int_equal(overlay_max(f, "mine"), MIB(100));
    unlimited = conf_load(&f->input);
    load_with(f, UINT64_MAX, "[node]\n");
    conf_diff(unlimited, f->conf, fail_on_change, NULL);
    assert_int_equal(overlay_max(f, "mine"), MIB(100));
    conf_free(&unlimited);
}

static void test_set_values_win(void **state)
{
    struct fixture *f = *state;
    const struct settings *s = load_with(
        f, MIB(256), "[history]\nmax_size = 64MiB\n[storage \"mine\"]\noverlay_max = 128M\n");

    assert_int_equal(s->history.max_size, MIB(64));
    assert_int_equal(overlay_max(f, "mine"), MIB(128));
}

static void test_a_valid_configuration_stays_so(void **state)
{
    struct fixture *f = *state;
    const struct settings *s;

    assert_int_equal(load_with(f, 1, "[threads]\nworkers = 16\n")->cluster.value_max, MIB(2));
    s = load_with(f, 1,
                  "[cluster]\nvalue_max = 8MiB\n[http]\nmax_waiting = 3000\n"
                  "[storage \"main\"]\nplugin = mine\ncommit_bytes = 64M\n");
    assert_int_equal(s->http.max_bytes_in_flight, MIB(8));
    assert_int_equal(s->http.max_connections, 4000);
    assert_int_equal(overlay_max(f, "main"), MIB(64));
    assert_int_equal(overlay_max(f, "other"), MIB(10));
}

static void test_a_dump_shows_lowered_options(void **state)
{
    struct fixture *f = *state;
    char *text = NULL;
    size_t len;
    FILE *to = open_memstream(&text, &len);

    load_with(f, MIB(256), "[node]\n");
    (void)overlay_max(f, "mine");
    conf_dump(f->conf, CONF_INI, NULL, NULL, to);
    assert_int_equal(fclose(to), 0);
    assert_non_null(strstr(text, "[storage \"mine\"]\noverlay_max = 16MiB "));
    assert_non_null(strstr(text, "# default: from the memory limit of 256MiB\n"));
    free(text);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_sizes_grow_with_the_limit_up_to_the_usual_ones),
        TEST(test_set_values_win),
        TEST(test_a_valid_configuration_stays_so),
        TEST(test_a_dump_shows_lowered_options),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
