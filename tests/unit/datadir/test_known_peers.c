#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/log.h"
#include "env_test.h"
#include "fs_mem.h"
#include "datadir/known_peers.h"

enum { SECOND_US = 1000 * 1000 };

struct fixture {
    struct env_test e;
    struct fs *fs;
    struct known_peers known;
    unsigned lines; /* in the log */
};

static void count_line(void *ctx, enum log_level level, const char *line)
{
    (void)level;
    (void)line;
    ((struct fixture *)ctx)->lines++;
}

static int setup(void **state)
{
    struct fixture *f = calloc(1, sizeof(*f));

    f->fs = fs_mem_new();
    env_test_init(&f->e, f->fs, 1);
    assert_int_equal(known_peers_open(&f->known, &f->e.env, NULL), DKV_OK);
    log_capture(count_line, f);
    *state = f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;

    log_capture(NULL, NULL);
    f->fs->ops->free(f->fs);
    free(f);
    return 0;
}

/* Turns of the loop for so long, each with all that the background thread can do; how often it wrote. */
static unsigned run(struct fixture *f, unsigned seconds)
{
    unsigned writes = 0;

    for (unsigned i = 0; i < seconds * 10; i++) {
        known_peers_tick(&f->known);
        writes += env_test_work(&f->e, ENV_QUEUE_BACKGROUND);
        env_test_finish(&f->e);
        f->e.now_us += SECOND_US / 10;
    }
    return writes;
}

static void test_who_was_met_is_known_after_a_restart(void **state)
{
    struct fixture *f = *state;
    const struct datadir_peer *peer;
    struct known_peers after;

    known_peers_put(&f->known, &(struct datadir_peer){.id = 7,
                                                      .incarnation = 70,
                                                      .key_max = 500,
                                                      .value_max = 1000,
                                                      .acked_term = 3,
                                                      .acked_log_term = 2,
                                                      .acked_index = 44});
    known_peers_put(&f->known, &(struct datadir_peer){
                                   .id = 8, .incarnation = 80, .key_max = 0, .value_max = 0});
    assert_int_equal(run(f, 20), 1);
    assert_int_equal(known_peers_open(&after, &f->e.env, NULL), DKV_OK);
    assert_int_equal(after.count, 2);
    peer = known_peers_find(&after, 7);
    assert_int_equal(peer->incarnation, 70);
    assert_int_equal(peer->key_max, 500);
    assert_int_equal(peer->value_max, 1000);
    assert_int_equal(peer->acked_term, 3);
    assert_int_equal(peer->acked_log_term, 2);
    assert_int_equal(peer->acked_index, 44);
    assert_int_equal(peer->entry_version, 0);
    assert_true(known_peers_find(&after, 8)->incarnation == 80);
    assert_null(known_peers_find(&after, 9));
}

static void test_a_file_that_cannot_be_written_is_tried_every_second(void **state)
{
    struct fixture *f = *state;
    size_t len;

    fs_mem_set_capacity(f->fs, 1);
    known_peers_put(&f->known, &(struct datadir_peer){
                                   .id = 7, .incarnation = 70, .key_max = 500, .value_max = 1000});
    assert_int_equal(run(f, 20), 20);
    assert_int_equal(f->lines, 1);
    assert_non_null(known_peers_find(&f->known, 7));

    fs_mem_set_capacity(f->fs, 1 << 20);
    assert_int_equal(run(f, 20), 1);
    assert_non_null(fs_mem_bytes(f->fs, "PEERS", &len));
    assert_int_equal(f->lines, 1);
}

/* Whoever is met while the file is being written is in the next one. */
static void test_nobody_is_forgotten_while_it_is_written(void **state)
{
    struct fixture *f = *state;
    struct known_peers after;

    known_peers_put(&f->known, &(struct datadir_peer){
                                   .id = 7, .incarnation = 70, .key_max = 500, .value_max = 1000});
    known_peers_tick(&f->known);
    known_peers_put(&f->known, &(struct datadir_peer){
                                   .id = 8, .incarnation = 80, .key_max = 0, .value_max = 0});
    assert_int_equal(run(f, 1), 2);
    assert_int_equal(known_peers_open(&after, &f->e.env, NULL), DKV_OK);
    assert_int_equal(after.count, 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_who_was_met_is_known_after_a_restart, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_file_that_cannot_be_written_is_tried_every_second,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(test_nobody_is_forgotten_while_it_is_written, setup,
                                        teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
