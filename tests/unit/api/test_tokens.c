/* /access/tokens: how tokens are made, shown and taken back. */
#include "token_world.h"

static void test_tokens_are_shown_without_secrets(void **state)
{
    struct world *w = *state;
    char *token = make(w, "app", "\"allow read app/\",\"deny list *\"");

    assert_int_equal(ask(w, "GET /access/tokens", FIRST, NULL), 200);
    assert_says(w,
                "{\"tokens\":[{\"name\":\"app\",\"rules\":[\"allow read app/\",\"deny list *\"]");
    assert_says(w, "\"expires\":null,\"maker\":\"root\",\"origin\":\"");
    assert_null(strstr(w->answer, "hash"));
    assert_int_equal(ask(w, "GET /access/tokens/app", FIRST, NULL), 200);
    assert_says(w, "{\"name\":\"app\"");
    assert_int_equal(ask(w, "GET /access/tokens/none", FIRST, NULL), 404);
    assert_int_equal(ask(w, "DELETE /access/tokens/none", FIRST, NULL), 404);
    assert_null(memmem(w->others.data, w->others.len, token, strlen(token)));
    assert_null(memmem(w->others.data, w->others.len, token + 4, strlen(token) - 4));
    free(token);
}

static void test_a_token_can_change_and_keep_its_secret(void **state)
{
    struct world *w = *state;
    char *token = make(w, "app", "\"allow read b\""), *other;

    assert_int_equal(ask(w, "GET /kv/a", token, NULL), 403);
    assert_int_equal(ask(w, "PUT /access/tokens/app", FIRST,
                         "{\"rules\":[\"allow read a\"],\"keep_secret\":true,\"ttl\":\"30d\"}"),
                     200);
    assert_null(strstr(w->answer, "\"token\""));
    assert_int_equal(ask(w, "GET /kv/a", token, NULL), 200);
    other = make(w, "app", "\"allow read a\"");
    assert_int_equal(ask(w, "GET /kv/a", token, NULL), 401);
    assert_int_equal(ask(w, "GET /kv/a", other, NULL), 200);
    assert_int_equal(ask(w, "PUT /access/tokens/new", FIRST, "{\"rules\":[],\"keep_secret\":true}"),
                     404);
    assert_int_equal(
        ask(w, "PUT /access/tokens/web", FIRST, "{\"rules\":[],\"certificate\":\"web1\"}"), 201);
    assert_says(w, "\"certificate\":\"web1\"");
    assert_null(strstr(w->answer, "\"token\""));
    assert_int_equal(
        ask(w, "PUT /access/tokens/web", FIRST, "{\"rules\":[],\"certificate\":\"web1\"}"), 200);
    assert_int_equal(
        ask(w, "PUT /access/tokens/x", FIRST, "{\"rules\":[],\"certificate\":\"web1\"}"), 400);
    assert_says(w, "token web is for this name already");
    free(token);
    free(other);
}

static void change_app(struct world *w, const char *more, const char *answer)
{
    char body[128];

    (void)snprintf(body, sizeof(body), "{\"rules\":[]%s}", more);
    assert_in_range(ask(w, "PUT /access/tokens/app", FIRST, body), 200, 201);
    assert_says(w, answer);
}

static void test_a_change_keeps_the_expiry_unless_it_names_one(void **state)
{
    static const char *const keeping[] = {",\"keep_secret\":true", "", ",\"ttl\":null",
                                          ",\"certificate\":\"app\""};
    static const char *const lifting[] = {",\"expires\":\"never\"", ",\"expires\":null",
                                          ",\"ttl\":\"never\""};
    static const char end[] = ",\"expires\":\"2999-01-31T00:00:00Z\"";
    struct world *w = *state;

    change_app(w, end, end);
    for (size_t i = 0; i < sizeof(keeping) / sizeof(keeping[0]); i++)
        change_app(w, keeping[i], end);
    for (size_t i = 0; i < sizeof(lifting) / sizeof(lifting[0]); i++) {
        change_app(w, end, end);
        change_app(w, lifting[i], "\"expires\":null");
    }
    assert_int_equal(ask(w, "PUT /access/tokens/app", FIRST, "{\"rules\":[],\"expires\":\"\"}"),
                     400);
}

static void test_two_admins_at_once_both_get_their_token(void **state)
{
    struct world *w = *state;

    free(make(w, "a", ""));
    w->conflicts = 100;
    free(make(w, "b", ""));
    assert_int_equal(ask(w, "GET /access/tokens/a", FIRST, NULL), 200);
    assert_int_equal(ask(w, "GET /access/tokens/b", FIRST, NULL), 200);
    w->conflicts = 1000000;
    w->ask.backend->request_timeout_us = 1000;
    assert_int_equal(ask(w, "DELETE /access/tokens/b", FIRST, NULL), 429);
}

/* Older releases read only version 1, and a new auth revision would invalidate all JWTs. */
static void test_a_token_leaves_the_version_and_the_users_alone(void **state)
{
    static const char start[] = "{\"version\":1,";
    struct world *w = *state;
    char *table;

    free(make(w, "a", "\"allow read a\""));
    free(make(w, "b", ""));
    assert_int_equal(ask(w, "DELETE /access/tokens/b", FIRST, NULL), 204);
    table = stored_tokens(w);
    assert_memory_equal(table, start, strlen(start));
    assert_null(strstr(table, "auth"));
    free(table);
}

static void test_an_admin_of_a_part_stays_in_it(void **state)
{
    struct world *w = *state;
    char *token = make(w, "chief", "\"allow admin app/\",\"deny admin app/x/\"");

    free(make(w, "other", "\"allow read hidden/\""));
    assert_int_equal(ask(w, "PUT /access/tokens/one", token, "{\"rules\":[\"allow read app/a\"]}"),
                     201);
    assert_int_equal(ask(w, "PUT /access/tokens/two", token, "{\"rules\":[\"allow read app/\"]}"),
                     403);
    assert_int_equal(ask(w, "PUT /access/tokens/two", token, "{\"rules\":[\"allow read *\"]}"),
                     403);
    assert_int_equal(ask(w, "PUT /access/tokens/two", token,
                         "{\"rules\":[\"allow read app/a\",\"allow read b\"]}"),
                     403);
    assert_int_equal(ask(w, "PUT /access/tokens/other", token, "{\"rules\":[]}"), 403);
    assert_null(strstr(w->answer, "hidden"));
    assert_int_equal(ask(w, "DELETE /access/tokens/other", token, NULL), 403);
    assert_int_equal(ask(w, "GET /access/tokens/other", token, NULL), 403);
    assert_null(strstr(w->answer, "hidden"));
    assert_int_equal(ask(w, "GET /access/tokens", token, NULL), 200);
    assert_says(w, "{\"tokens\":[{\"name\":\"one\"");
    assert_null(strstr(w->answer, "other"));
    assert_int_equal(ask(w, "DELETE /access/tokens/one", token, NULL), 204);
    free(token);
}

/* A rule on app/ also covers app/x/, which a deny rule takes from this admin. */
static void test_a_deny_rule_below_a_prefix_protects_the_tokens_about_that_prefix(void **state)
{
    struct world *w = *state;
    char *token = make(w, "chief", "\"allow admin app/\",\"deny admin app/x/\"");
    char *wide = make(w, "wide", "\"allow read app/\"");

    assert_int_equal(ask(w, "GET /access/tokens/wide", token, NULL), 403);
    assert_int_equal(ask(w, "PUT /access/tokens/wide", token, "{\"rules\":[]}"), 403);
    assert_int_equal(ask(w, "DELETE /access/tokens/wide", token, NULL), 403);
    assert_int_equal(ask(w, "GET /access/tokens", token, NULL), 200);
    assert_null(strstr(w->answer, "wide"));
    assert_int_equal(ask(w, "GET /access/tokens/wide", FIRST, NULL), 200);
    assert_says(w, "allow read app/");
    free(wide);
    free(token);
}

/* The certificate is another's, and whose it is nobody learns who may not manage that token. */
static void test_a_certificate_in_use_names_only_tokens_that_the_caller_may_see(void **state)
{
    struct world *w = *state;
    char *token = make(w, "chief", "\"allow admin app/\"");

    assert_int_equal(ask(w, "PUT /access/tokens/payroll", FIRST,
                         "{\"rules\":[\"allow read hidden/\"],\"certificate\":\"web1\"}"),
                     201);
    assert_int_equal(ask(w, "PUT /access/tokens/one", token,
                         "{\"rules\":[\"allow read app/\"],\"certificate\":\"web2\"}"),
                     201);
    assert_int_equal(ask(w, "PUT /access/tokens/two", token,
                         "{\"rules\":[\"allow read app/\"],\"certificate\":\"web1\"}"),
                     400);
    assert_says(w,
                "certificate: another token, which you may not change, is for this name already");
    assert_null(strstr(w->answer, "payroll"));
    assert_int_equal(ask(w, "PUT /access/tokens/two", token,
                         "{\"rules\":[\"allow read app/\"],\"certificate\":\"web2\"}"),
                     400);
    assert_says(w, "certificate: token one is for this name already");
    free(token);
}

static void test_what_makes_no_sense_is_refused_with_the_reason(void **state)
{
    struct world *w = *state;
    char name[100];

    assert_int_equal(ask(w, "PUT /access/tokens/a", FIRST, "{\"rules\":[\"allow sing a\"]}"), 400);
    assert_says(w, "\"bad_body\"");
    assert_says(w,
                "rules[0]: \\\"allow sing a\\\" has an unknown permission; there are read, write,");
    assert_int_equal(ask(w, "PUT /access/tokens/a%20b", FIRST, "{}"), 400);
    assert_int_equal(ask(w, "GET /access/tokens/", FIRST, NULL), 400);
    snprintf(name, sizeof(name), "GET /access/tokens/%065d", 1);
    assert_int_equal(ask(w, name, FIRST, NULL), 400);
    assert_int_equal(ask(w, "POST /access/tokens", FIRST, NULL), 405);
    assert_int_equal(ask(w, "POST /access/tokens/a", FIRST, NULL), 405);
    assert_int_equal(ask(w, "GET /access/tokens?x=1", FIRST, NULL), 400);
    assert_int_equal(ask(w, "GET /access/tokensx", FIRST, NULL), 404);
    ask_send_all(&w->ask,
                 "DELETE /access/tokens/a HTTP/1.1\r\nHost: a\r\nIf-Match: *\r\n"
                 "Authorization: Bearer " FIRST "\r\n\r\n",
                 w->answer, sizeof(w->answer));
    assert_says(w, "tokens have no ETag");
    w->ask.backend->value_max = 100;
    assert_int_equal(ask(w, "PUT /access/tokens/a", FIRST, "{\"rules\":[\"allow read a\"]}"), 413);
    assert_says(w, "revoke some that nobody uses");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH(test_tokens_are_shown_without_secrets),
        WITH(test_a_token_can_change_and_keep_its_secret),
        WITH(test_a_change_keeps_the_expiry_unless_it_names_one),
        WITH(test_two_admins_at_once_both_get_their_token),
        WITH(test_a_token_leaves_the_version_and_the_users_alone),
        WITH(test_an_admin_of_a_part_stays_in_it),
        WITH(test_a_deny_rule_below_a_prefix_protects_the_tokens_about_that_prefix),
        WITH(test_a_certificate_in_use_names_only_tokens_that_the_caller_may_see),
        WITH(test_what_makes_no_sense_is_refused_with_the_reason),
    };

    return cmocka_run_group_tests_name("tokens", tests, NULL, NULL);
}
