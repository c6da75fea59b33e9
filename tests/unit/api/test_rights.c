/* Who gets in with which token, and what the others get as an answer. */
#include "token_world.h"

#include "api/rest/routes.h"

/* --- every route --- */

static const char *const methods[] = {"GET", "HEAD", "PUT", "POST", "DELETE", "OPTIONS"};

static bool is_reading(const char *method)
{
    return strcmp(method, "GET") == 0 || strcmp(method, "HEAD") == 0 ||
           strcmp(method, "OPTIONS") == 0;
}

static void check_route(struct world *w, const struct route *route, const char *method,
                        const char *nobody)
{
    /* A route that only reads, or only writes, does so by any method. */
    bool is_write = route->reading == NEEDS_UNSAID || (route->writes != 0 && !is_reading(method));
    enum needs needs = is_write ? route->writing : route->reading;
    const char *rest = route->kind != ROUTE_PREFIX        ? ""
                       : strcmp(route->path, "/kv/") == 0 ? "a"
                                                          : "/a";
    const char *body = is_reading(method) || strcmp(method, "DELETE") == 0 ? NULL : "{}";
    char what[100];
    int status;

    snprintf(what, sizeof(what), "%s %s%s", method, route->path, rest);
    assert_int_not_equal(needs, NEEDS_UNSAID); /* a new route needs a row with a decision */
    status = ask(w, what, NULL, body);
    if (needs == NEEDS_NOTHING) {
        assert_true(status != 401 && status != 403);
        return;
    }
    if (route->takes_anonymous)
        status = ask(w, what, "wrong", body);
    if (status != 401)
        fail_msg("%s without a token: %d", what, status);
    assert_says(w, "WWW-Authenticate: Bearer\r\n");
    status = ask(w, what, nobody, body);
    /* A user may read itself and its roles, so these handlers check for the lists. */
    if (route->handle == route_users || route->handle == route_roles)
        needs = strcmp(method, "OPTIONS") == 0 ? needs : NEEDS_ADMIN_OF_ALL;
    if ((status == 403) != (needs != NEEDS_TOKEN))
        fail_msg("%s with a token without rules: %d", what, status);
    status = ask(w, what, FIRST, body);
    if (status == 401 || status == 403)
        fail_msg("%s with all rights: %s", what, w->answer);
}

static void test_every_route_asks_for_what_its_row_says(void **state)
{
    struct world *w = *state;
    char *nobody = make(w, "nobody", "");
    const struct route *route;
    size_t count = 0;

    for (; count < w->ask.api->routes_count; count++) {
        route = &w->ask.api->routes[count];
        for (size_t i = 0; i < sizeof(methods) / sizeof(methods[0]); i++) {
            if (strcmp(route->path, "*") != 0 || strcmp(methods[i], "OPTIONS") == 0)
                check_route(w, route, methods[i], nobody);
        }
    }
    assert_true(count > 10);
    free(nobody);
}

/* A token for a part of the keys is not for the whole cluster. */
static void test_members_are_changed_by_admins_of_all_keys(void **state)
{
    struct world *w = *state;
    char *part = make(w, "part", "\"allow admin app/\"");
    char *nearly = make(w, "nearly", "\"allow admin *\",\"deny admin app/\"");
    char *all = make(w, "all", "\"allow admin *\"");

    assert_int_equal(ask(w, "DELETE /cluster/members/n3", part, NULL), 403);
    assert_says(w, "it needs a rule such as \\\"allow admin *\\\"");
    assert_int_equal(ask(w, "DELETE /cluster/members/n3", nearly, NULL), 403);
    assert_int_equal(ask(w, "DELETE /cluster/members/n3", all, NULL), 200);
    assert_int_equal(ask(w, "GET /cluster/members", part, NULL), 200);
    assert_int_equal(ask(w, "GET /snapshot", nearly, NULL), 403);
    assert_int_equal(ask(w, "PUT /snapshot", nearly, "x"), 403);
    assert_int_equal(ask(w, "GET /snapshot", all, NULL), 200);
    free(part);
    free(nearly);
    free(all);
}

static void test_nothing_is_asked_while_access_is_off(void **state)
{
    struct world *w = *state;

    ask_set_mode(&w->ask, false);
    assert_int_equal(ask(w, "GET /kv/a", NULL, NULL), 200);
    assert_int_equal(ask(w, "GET /kv/a", "wrong", NULL), 200);
    assert_int_equal(ask(w, "PUT /kv/a", NULL, "v"), 204);
    assert_int_equal(ask(w, "GET /kv/", NULL, NULL), 200);
    assert_int_equal(ask(w, "GET /node", NULL, NULL), 200);
    assert_int_equal(ask(w, "DELETE /cluster/members/n3", NULL, NULL), 200);
    /* Else somebody could make a token today and come in with it tomorrow. */
    assert_int_equal(ask(w, "GET /access/tokens", NULL, NULL), 401);
    assert_int_equal(ask(w, "GET /access/tokens", FIRST, NULL), 200);
}

/* --- who is who --- */

static void test_all_wrong_tokens_get_the_same_answer(void **state)
{
    struct world *w = *state;
    static const char *const wrong[] = {
        "x", "dkv_", "dkv_AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA", FIRST "x"};
    char first[sizeof(w->answer)], *token = make(w, "short", "\"allow read *\"");

    assert_int_equal(ask(w, "GET /kv/a", token, NULL), 200);
    assert_int_equal(ask(w, "DELETE /access/tokens/short", FIRST, NULL), 204);
    assert_int_equal(ask(w, "GET /kv/a", token, NULL), 401);
    memcpy(first, strstr(w->answer, "\"title\""), 200);
    assert_null(strstr(w->answer, token));
    for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) {
        assert_int_equal(ask(w, "GET /kv/a", wrong[i], NULL), 401);
        assert_memory_equal(strstr(w->answer, "\"title\""), first, 200);
    }
    free(token);
}

/* The answer names only mistakes that the client can see itself, so an attacker learns nothing. */
static void test_a_401_says_what_to_do(void **state)
{
    static const char *const crooked[] = {"Basic dXNlcjpwYXNz", FIRST, "Bearer"};
    struct world *w = *state;
    char request[200];

    assert_int_equal(ask(w, "GET /kv/a", NULL, NULL), 401);
    assert_says(w, "send the header Authorization: Bearer TOKEN;");
    assert_int_equal(ask(w, "GET /kv/a", FIRST "x", NULL), 401);
    assert_says(w, "this token is not valid: it is mistyped, has expired or was revoked");
    for (size_t i = 0; i < sizeof(crooked) / sizeof(crooked[0]); i++) {
        snprintf(request, sizeof(request),
                 "GET /kv/a HTTP/1.1\r\nHost: a\r\nAuthorization: %s\r\n\r\n", crooked[i]);
        ask_send_all(&w->ask, request, w->answer, sizeof(w->answer));
        assert_says(w, " 401 ");
        assert_says(w, "the header Authorization is not of the form: Bearer TOKEN");
    }
    ask_send_all(&w->ask,
                 "GET /kv/a HTTP/1.1\r\nHost: a\r\nauthorization: bearer  " FIRST "\r\n\r\n",
                 w->answer, sizeof(w->answer));
    assert_says(w, " 200 ");
}

static void test_a_node_that_may_lack_tokens_does_not_say_that_one_is_wrong(void **state)
{
    struct world *w = *state;

    access_board_set_whole(w->ask.board, false);
    assert_int_equal(ask(w, "GET /kv/a", "dkv_x", NULL), 503);
    assert_says(w, "\"no_tokens\"");
    assert_int_equal(ask(w, "GET /kv/a", NULL, NULL), 401);
    assert_int_equal(ask(w, "GET /kv/a", FIRST, NULL), 200);
}

/* --- what is allowed --- */

static void test_rules_are_about_the_bytes_that_are_stored(void **state)
{
    struct world *w = *state;
    char *token = make(w, "app", "\"allow read a\",\"allow write a/\",\"deny write a/no\"");

    assert_int_equal(ask(w, "GET /kv/a", token, NULL), 200);
    assert_int_equal(ask(w, "GET /kv/%61", token, NULL), 200);
    assert_int_equal(ask(w, "HEAD /kv/a", token, NULL), 200);
    assert_int_equal(ask(w, "GET /kv/b", token, NULL), 403);
    assert_says(w, "lacks the permission read on b; it needs a rule such as \\\"allow read b\\\"");
    assert_int_equal(ask(w, "GET /kv/%62", token, NULL), 403);
    assert_int_equal(ask(w, "PUT /kv/a%2fb", token, "v"), 201);
    assert_int_equal(ask(w, "PUT /kv/a/b", token, "v"), 204);
    assert_int_equal(ask(w, "PUT /kv/a/%6Eo", token, "v"), 403);
    assert_int_equal(ask(w, "DELETE /kv/a/no/x", token, NULL), 403);
    assert_int_equal(ask(w, "PUT /kv/a", token, "v"), 403);
    assert_int_equal(ask(w, "GET /kv/", token, NULL), 403);
    assert_says(w, "has the permission list on no key");
    free(token);
}

static void test_a_list_with_values_needs_read_too(void **state)
{
    struct world *w = *state;
    char *token = make(w, "lister", "\"allow list *\",\"allow read a\"");

    assert_int_equal(ask(w, "GET /kv/?keys=1", token, NULL), 200);
    assert_int_equal(ask(w, "GET /kv/?count=1", token, NULL), 200);
    assert_int_equal(ask(w, "GET /kv/", token, NULL), 403);
    assert_says(w, "lacks the permission read on all keys, *");
    assert_int_equal(ask(w, "GET /kv/?prefix=a", token, NULL), 200);
    assert_int_equal(ask(w, "GET /kv/?prefix=%62", token, NULL), 403);
    free(token);
    token = make(w, "lister", "\"allow list a\"");
    assert_int_equal(ask(w, "GET /kv/?keys=1", token, NULL), 403);
    assert_int_equal(ask(w, "GET /kv/?count=1&prefix=b", token, NULL), 403);
    assert_int_equal(ask(w, "GET /kv/?count=1&prefix=a", token, NULL), 200);
    free(token);
}

static void test_hraftd_routes_ask_for_every_key(void **state)
{
    struct world *w = *state;
    char *token = make(w, "old", "\"allow read a\",\"allow write a\"");

    assert_int_equal(ask(w, "GET /key/a", token, NULL), 200);
    assert_int_equal(ask(w, "GET /key/b", token, NULL), 403);
    assert_int_equal(ask(w, "POST /key", token, "{\"a\":\"1\",\"ab\":\"2\"}"), 200);
    buf_reset(&w->others);
    assert_int_equal(ask(w, "POST /key", token, "{\"a\":\"1\",\"b\":\"2\"}"), 403);
    assert_int_equal(w->others.len, 0);
    assert_int_equal(ask(w, "DELETE /key/b", token, NULL), 403);
    assert_int_equal(ask(w, "DELETE /key/a", token, NULL), 200);
    free(token);
}

static void test_nobody_reaches_the_tokens_as_a_key(void **state)
{
    struct world *w = *state;
    static const char *const paths[] = {"GET /kv/%00access", "PUT /kv/%00access",
                                        "DELETE /kv/%00access", "GET /key/%00access",
                                        "DELETE /key/%00access"};

    free(make(w, "a", ""));
    ask_set_mode(&w->ask, false);
    buf_reset(&w->others);
    for (size_t i = 0; i < sizeof(paths) / sizeof(paths[0]); i++)
        assert_int_equal(ask(w, paths[i], FIRST, strncmp(paths[i], "PUT", 3) == 0 ? "x" : NULL),
                         400);
    assert_int_equal(ask(w, "POST /key", FIRST, "{\"\\u0000access\":\"x\"}"), 400);
    assert_int_equal(w->others.len, 0);
}

static char *next_table;

static void change_tokens(struct ask *ask, struct request *request)
{
    (void)request;
    if (next_table == NULL)
        return;
    (void)solo_put_tokens(&ask->solo, next_table);
    ask->solo.host.e.now_us += 1000000; /* The replica takes the old tokens for less than that. */
    free(next_table);
    next_table = NULL;
}

static void test_a_read_that_waited_is_refused_if_the_token_is_gone(void **state)
{
    struct world *w = *state;
    char *token = make(w, "a", "\"allow read *\",\"allow list *\"");

    assert_int_equal(ask(w, "GET /kv/a", token, NULL), 200);
    next_table = xstrdup("{\"version\":1,\"tokens\":[]}");
    w->ask.after_request = change_tokens;
    assert_int_equal(ask(w, "GET /kv/a", token, NULL), 401);
    free(token);
}

/* The token has the rules `before` when it asks, and `after` when the cluster has answered. */
static int send_across_a_change(struct world *w, const char *what, const char *content,
                                const char *before, const char *after)
{
    char *token = make(w, "a", after), *table = stored_tokens(w), body[300];
    int status;

    snprintf(body, sizeof(body), "{\"rules\":[%s],\"keep_secret\":true}", before);
    assert_int_equal(ask(w, "PUT /access/tokens/a", FIRST, body), 200);
    next_table = table;
    w->ask.after_request = change_tokens;
    status = ask(w, what, token, content);
    assert_null(next_table); /* it has waited */
    free(token);
    return status;
}

static int ask_across_a_change(struct world *w, const char *what, const char *before,
                               const char *after)
{
    return send_across_a_change(w, what, NULL, before, after);
}

static void test_a_read_that_waited_is_judged_by_the_new_rules(void **state)
{
    static const char after[] = "\"allow read a\",\"allow read c\",\"allow list *\"";
    static const char before[] = "\"allow read a\",\"allow read b\",\"allow list *\"";
    struct world *w = *state;

    assert_int_equal(ask_across_a_change(w, "GET /kv/b", before, after), 403);
    assert_int_equal(ask_across_a_change(w, "GET /key/b", before, after), 403);
    assert_int_equal(ask_across_a_change(w, "GET /kv/?prefix=b", before, after), 403);
    assert_int_equal(ask_across_a_change(w, "GET /kv/a", before, after), 200);
    assert_int_equal(ask_across_a_change(w, "GET /kv/?prefix=a", before, after), 200);
}

#define LIST_ALL "\"allow list *\",\"allow read *\""

static void test_a_list_that_waited_is_judged_as_a_whole(void **state)
{
    struct world *w = *state;

    assert_int_equal(ask_across_a_change(w, "GET /kv/", LIST_ALL, LIST_ALL), 200);
    assert_int_equal(ask_across_a_change(w, "GET /kv/", LIST_ALL, LIST_ALL ",\"deny list b\""),
                     403);
    assert_int_equal(ask_across_a_change(w, "GET /kv/", LIST_ALL, LIST_ALL ",\"deny read b\""),
                     403);
    assert_int_equal(ask_across_a_change(w, "GET /kv/?count=1", LIST_ALL, "\"allow list a\""), 403);
}

static void test_a_range_that_waited_is_judged_by_its_bounds(void **state)
{
    static const char no_list[] = LIST_ALL ",\"deny list c\"",
                      no_read[] = LIST_ALL ",\"deny read c\"";
    struct world *w = *state;

    assert_int_equal(ask_across_a_change(w, "GET /kv/?from=b&to=c", LIST_ALL, no_list), 200);
    assert_int_equal(ask_across_a_change(w, "GET /kv/?from=b&to=d", LIST_ALL, no_list), 403);
    assert_int_equal(ask_across_a_change(w, "GET /kv/?to=c", LIST_ALL, no_read), 200);
    assert_int_equal(ask_across_a_change(w, "GET /kv/?from=b", LIST_ALL, no_read), 403);
    assert_int_equal(ask_across_a_change(w, "GET /kv/?count=1&from=d", LIST_ALL, no_list), 200);
    assert_int_equal(ask_across_a_change(w, "GET /kv/?count=1&from=b", LIST_ALL, no_list), 403);
}

static void test_an_admin_that_waited_must_still_be_one(void **state)
{
    static const char admin[] = "\"allow admin *\"";
    struct world *w = *state;

    free(make(w, "nobody", ""));
    assert_int_equal(ask_across_a_change(w, "DELETE /access/tokens/nobody", admin, ""), 403);
    assert_int_equal(ask_across_a_change(w, "GET /access/tokens", admin, ""), 403);
    assert_int_equal(ask_across_a_change(w, "DELETE /access/tokens/nobody", admin, admin), 204);
}

static void test_a_change_of_members_goes_on_under_new_tokens_that_allow_it(void **state)
{
    static const char admin[] = "\"allow admin *\"", what[] = "POST /cluster/members/n1/promote";
    struct world *w = *state;
    char *token;

    w->ask.forwards_changes = true;
    w->ask.before_request = change_tokens;
    assert_int_equal(ask_across_a_change(w, what, admin, admin), 200);
    assert_int_equal(ask_across_a_change(w, what, admin, "\"allow admin a\""), 403);
    token = make(w, "b", admin);
    w->ask.refusal = REQUEST_EOUTDATED; /* and this node does not get the newer table */
    assert_int_equal(ask(w, what, token, NULL), 503);
    free(token);
}

static void test_a_write_goes_on_under_new_tokens_that_allow_it(void **state)
{
    static const char all[] = "\"allow write *\"";
    static const char *const writes[][2] = {
        {"PUT /kv/a", "v"},
        {"PUT /kv/a?ttl=1h", "v"},
        {"POST /txn", "{\"then\":[{\"delete\":{\"key\":\"a\"}}]}"},
        {"POST /lock/job?ttl=1h", NULL},
        {"POST /leases", "{\"ttl\":\"1h\"}"},
        {"POST /key", "{\"a\":\"1\",\"b\":\"2\"}"},
        {"DELETE /key/b", NULL}};
    struct world *w = *state;

    w->ask.before_request = change_tokens;
    for (size_t i = 0; i < sizeof(writes) / sizeof(writes[0]); i++)
        assert_in_range(send_across_a_change(w, writes[i][0], writes[i][1], all, all), 200, 204);
    assert_int_equal(send_across_a_change(w, "PUT /kv/b", "v", all, "\"allow write a\""), 403);
    assert_int_equal(ask(w, "GET /kv/b", FIRST, NULL), 404);
}

static void freeze(struct ask *ask, struct request *request)
{
    (void)request;
    ask->solo.host.e.now_us += 60 * 1000 * 1000;
    ask->before_request = NULL;
}

static void test_a_write_that_a_freeze_holds_on_its_way_to_raft_does_not_begin(void **state)
{
    struct world *w = *state;

    w->ask.before_request = freeze;
    assert_int_equal(ask(w, "PUT /kv/late", FIRST, "v"), 429);
    assert_int_equal(ask(w, "GET /kv/late", FIRST, NULL), 404);
}

/* The leader refuses a pair that names an old table.  A refusal would say that nothing was written. */
static void test_each_pair_of_a_post_is_judged_by_the_newest_tokens(void **state)
{
    static const char pairs[] = "{\"a\":\"first\",\"b\":\"second\"}", all[] = "\"allow write *\"";
    struct world *w = *state;

    assert_int_equal(send_across_a_change(w, "POST /key", pairs, all, "\"allow write a\""), 500);
    assert_int_equal(send_across_a_change(w, "POST /key", pairs, all, ""), 500);
    assert_null(memmem(w->others.data, w->others.len, "second", 6));
    assert_int_equal(send_across_a_change(w, "POST /key", pairs, all, all), 200);
    assert_int_equal(w->let_in_by, access_board_revision(w->ask.board));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH(test_every_route_asks_for_what_its_row_says),
        WITH(test_members_are_changed_by_admins_of_all_keys),
        WITH(test_nothing_is_asked_while_access_is_off),
        WITH(test_all_wrong_tokens_get_the_same_answer),
        WITH(test_a_401_says_what_to_do),
        WITH(test_a_node_that_may_lack_tokens_does_not_say_that_one_is_wrong),
        WITH(test_rules_are_about_the_bytes_that_are_stored),
        WITH(test_a_list_with_values_needs_read_too),
        WITH(test_hraftd_routes_ask_for_every_key),
        WITH(test_nobody_reaches_the_tokens_as_a_key),
        WITH(test_a_read_that_waited_is_judged_by_the_new_rules),
        WITH(test_a_read_that_waited_is_refused_if_the_token_is_gone),
        WITH(test_a_list_that_waited_is_judged_as_a_whole),
        WITH(test_a_range_that_waited_is_judged_by_its_bounds),
        WITH(test_an_admin_that_waited_must_still_be_one),
        WITH(test_a_change_of_members_goes_on_under_new_tokens_that_allow_it),
        WITH(test_a_write_goes_on_under_new_tokens_that_allow_it),
        WITH(test_a_write_that_a_freeze_holds_on_its_way_to_raft_does_not_begin),
        WITH(test_each_pair_of_a_post_is_judged_by_the_newest_tokens),
    };

    return cmocka_run_group_tests_name("rights", tests, NULL, NULL);
}
