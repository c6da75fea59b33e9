#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "access/edit.h"
#include "access/table_json.h"
#include "access/guard.h"

enum { NOW_S = 1800000000 };

struct fixture {
    struct access_board *board;
    struct access_guard *guard;
};

static struct dkv_slice slice(const char *text)
{
    return (struct dkv_slice){text, strlen(text)};
}

static int setup(void **state)
{
    static struct fixture f;

    f.board = access_board_new();
    f.guard = access_guard_new(f.board, (uint64_t[]){1, 2});
    *state = &f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;

    access_guard_free(&f->guard);
    access_board_free(&f->board);
    return 0;
}

/* A table of one token for each secret, all valid for an hour. */
static struct access_table *table_of(uint64_t revision, const char *const *secrets)
{
    struct access_table *table = NULL, *next;
    struct dkv_error err = {0};

    for (; *secrets != NULL; secrets++) {
        struct access_wish wish;
        struct access_hash hash;
        struct access_draft *draft = access_draft_new(table);
        const struct access_edit edit = {
            .kind = ACCESS_TOKEN_PUT, .token = *secrets, .wish = &wish, .now_s = NOW_S};
        struct buf text = {0};
        json_t *body = json_pack("{s:[],s:s}", "rules", "ttl", "1h");

        access_hash_of(slice(*secrets), &hash);
        assert_int_equal(access_wish_read(*secrets, body, &hash, NOW_S, &wish, &err), DKV_OK);
        json_decref(body);
        assert_int_equal(access_draft_edit(draft, &edit), DKV_OK);
        access_draft_write(draft, &text);
        access_draft_free(&draft);
        assert_int_equal(
            access_table_new((struct dkv_slice){text.data, text.len}, revision, &next, &err),
            DKV_OK);
        access_table_unref(table);
        table = next;
        access_wish_fini(&wish);
        buf_fini(&text);
    }
    return table;
}

static const struct access_token *ask(struct fixture *f, const char *secret, int64_t now_s)
{
    const struct access_token *token;

    (void)access_guard_refresh(f->guard);
    token = access_guard_by_secret(f->guard, slice(secret), now_s);
    assert_ptr_equal(access_guard_by_secret(f->guard, slice(secret), now_s), token);
    return token;
}

static void test_a_token_is_valid_until_it_is_taken_back_or_expires(void **state)
{
    struct fixture *f = *state;

    assert_null(ask(f, "a", NOW_S));
    access_board_set_whole(f->board, true);
    access_board_put_table(f->board, table_of(1, (const char *const[]){"a", "b", NULL}));
    assert_string_equal(ask(f, "a", NOW_S)->name, "a");
    assert_string_equal(ask(f, "b", NOW_S)->name, "b");
    assert_null(ask(f, "", NOW_S));
    assert_null(ask(f, "ab", NOW_S));
    assert_non_null(ask(f, "a", NOW_S + 3599));
    assert_null(ask(f, "a", NOW_S + 3600));
    access_board_put_table(f->board, table_of(2, (const char *const[]){"b", NULL}));
    assert_null(ask(f, "a", NOW_S));
    assert_non_null(ask(f, "b", NOW_S));
}

static void test_an_older_table_never_comes_back(void **state)
{
    struct fixture *f = *state;

    access_board_set_whole(f->board, true);
    access_board_put_table(f->board, table_of(7, (const char *const[]){"new", NULL}));
    access_board_put_table(f->board, table_of(3, (const char *const[]){"old", NULL}));
    assert_null(ask(f, "old", NOW_S));
    assert_non_null(ask(f, "new", NOW_S));
}

/* A node that has just started may have tokens that were taken back while it was away. */
static void test_only_the_first_token_counts_before_the_table_is_whole(void **state)
{
    struct fixture *f = *state;
    struct access_hash hash;

    access_hash_of(slice("first"), &hash);
    access_board_set_mode(f->board, true, &hash);
    access_board_put_table(f->board, table_of(1, (const char *const[]){"a", NULL}));
    assert_null(ask(f, "a", NOW_S));
    assert_true(access_guard_may_lack(f->guard) && access_guard_is_on(f->guard));
    assert_int_equal(ask(f, "first", NOW_S)->rights, ACCESS_ALL);
    access_board_set_whole(f->board, true);
    assert_non_null(ask(f, "a", NOW_S));
    assert_false(access_guard_may_lack(f->guard));
    access_board_set_mode(f->board, false, NULL);
    assert_null(ask(f, "first", NOW_S));
    assert_false(access_guard_is_on(f->guard));
}

/* More tokens than the guard remembers. */
static void test_many_tokens_are_not_mixed_up(void **state)
{
    struct fixture *f = *state;
    static char names[300][8];
    const char *secrets[301] = {NULL};

    for (int i = 0; i < 300; i++) {
        (void)snprintf(names[i], sizeof(names[i]), "t%d", i);
        secrets[i] = names[i];
    }
    access_board_set_whole(f->board, true);
    access_board_put_table(f->board, table_of(1, secrets));
    for (int round = 0; round < 2; round++) {
        for (int i = 0; i < 300; i++)
            assert_string_equal(ask(f, names[i], NOW_S)->name, names[i]);
        assert_null(ask(f, "t300", NOW_S));
    }
}

/* The name in a certificate is no secret: who sends it as one is refused. */
static void test_a_certificate_is_known_by_its_name_alone(void **state)
{
    static const char text[] =
        "{\"version\":1,\"tokens\":[{\"name\":\"web\",\"certificate\":\"w1\","
        "\"rules\":[\"allow read *\"],\"expires\":1800000100}]}";
    struct fixture *f = *state;
    struct access_table *table = NULL;
    struct dkv_error err = {0};

    assert_int_equal(access_table_new(slice(text), 1, &table, &err), DKV_OK);
    access_board_put_table(f->board, table);
    (void)access_guard_refresh(f->guard);
    assert_null(access_guard_by_certificate(f->guard, "w1", NOW_S));
    access_board_set_whole(f->board, true);
    (void)access_guard_refresh(f->guard);
    for (int i = 0; i < 2; i++) {
        assert_string_equal(access_guard_by_certificate(f->guard, "w1", NOW_S)->name, "web");
        assert_null(access_guard_by_secret(f->guard, slice("w1"), NOW_S));
        assert_null(access_guard_by_certificate(f->guard, "w2", NOW_S));
        assert_null(access_guard_by_certificate(f->guard, "", NOW_S));
        assert_null(access_guard_by_certificate(f->guard, "w1", NOW_S + 100));
    }
}

#define WITH(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH(test_a_token_is_valid_until_it_is_taken_back_or_expires),
        WITH(test_an_older_table_never_comes_back),
        WITH(test_only_the_first_token_counts_before_the_table_is_whole),
        WITH(test_many_tokens_are_not_mixed_up),
        WITH(test_a_certificate_is_known_by_its_name_alone),
    };

    return cmocka_run_group_tests_name("guard", tests, NULL, NULL);
}
