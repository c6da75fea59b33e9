/* Tokens over HTTP: who gets in, who is told what, and how tokens are made and taken back. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>
#include <jansson.h>

#include "api/routes.h"
#include "ask.h"
#include "base/blob.h"
#include "base/mem.h"

#define FIRST "dkv_first-token-of-the-node-0123456789abcdefghijk"

struct world {
    struct ask ask;
    uint64_t revision;        /* of the last write */
    unsigned conflicts;       /* so many more writes meet one of somebody else */
    struct buf table, others; /* all that was written to the log, for the canary */
    char answer[8192];
};

static struct world *world_of(struct ask *ask)
{
    return container_of(ask, struct world, ask);
}

static void publish(struct world *w)
{
    struct access_table *table;
    struct dkv_error err = {0};

    if (access_table_new((struct dkv_slice){w->table.data, w->table.len}, w->revision, &table,
                         &err) != DKV_OK)
        fail_msg("%s", err.text);
    access_board_put_table(w->ask.board, table);
}

/* As the state machine would. */
static void carry_out(struct world *w, struct request_write *write)
{
    struct kv_command command;

    assert_int_equal(kv_command_decode(write->command->bytes, write->command->len, &command),
                     DKV_OK);
    buf_add(&w->others, write->command->bytes, write->command->len);
    if (!kv_key_is_own(command.key)) {
        write->result = (struct kv_result){KV_OUTCOME_CREATED, 99};
    } else if (w->conflicts > 0) {
        w->conflicts--;
        w->revision++;
        publish(w);
        write->result = (struct kv_result){KV_OUTCOME_CONDITION, w->revision};
    } else {
        assert_int_equal(command.flags, w->revision == 0 ? KV_IF_ABSENT : KV_IF_REVISION);
        assert_true(command.match == w->revision);
        buf_reset(&w->table);
        buf_add(&w->table, command.value.data, command.value.len);
        write->result = (struct kv_result){KV_OUTCOME_REPLACED, ++w->revision};
        publish(w);
    }
    blob_unref(write->command);
}

static void between(struct ask *ask)
{
    struct list *node;

    while ((node = list_pop(&ask->asked)) != NULL) {
        struct request *request = container_of(node, struct request, link);

        if (request->kind == REQUEST_WRITE)
            carry_out(world_of(ask), container_of(request, struct request_write, head));
        request->status = DKV_OK;
        request->done(request);
    }
}

static void on_members(struct api_backend *backend, struct cluster_view *view_out)
{
    (void)backend;
    memset(view_out, 0, sizeof(*view_out));
}

static void set_mode(struct world *w, bool is_on)
{
    struct access_hash first;

    access_hash_of((struct dkv_slice){FIRST, strlen(FIRST)}, &first);
    access_board_set_mode(w->ask.board, is_on, &first);
}

static int setup(void **state)
{
    struct world *w = xcalloc(1, sizeof(*w));

    ask_init(&w->ask);
    w->ask.ops.members = on_members;
    w->ask.between = between;
    set_mode(w, true);
    access_board_set_whole(w->ask.board, true);
    *state = w;
    return 0;
}

static int teardown(void **state)
{
    struct world *w = *state;

    ask_fini(&w->ask);
    buf_fini(&w->table);
    buf_fini(&w->others);
    free(w);
    return 0;
}

/* The status of the answer, which is left in w->answer; token may be NULL. */
static int ask(struct world *w, const char *what, const char *token, const char *body)
{
    return ask_status(&w->ask, what, token, body, w->answer, sizeof(w->answer));
}

static void assert_says(const struct world *w, const char *text)
{
    if (strstr(w->answer, text) == NULL)
        fail_msg("no \"%s\" in: %s", text, w->answer);
}

/* Makes a token with these rules; freed by the caller. */
static char *make(struct world *w, const char *name, const char *rules)
{
    char what[100], body[300], *token;
    json_t *json;

    snprintf(what, sizeof(what), "PUT /access/tokens/%s", name);
    snprintf(body, sizeof(body), "{\"rules\":[%s]}", rules);
    assert_int_equal(ask(w, what, FIRST, body), 201);
    json = json_loads(strstr(w->answer, "\r\n\r\n"), 0, NULL);
    token = xstrdup(json_string_value(json_object_get(json, "token")));
    json_decref(json);
    assert_int_equal(strlen(token), ACCESS_SECRET_LEN);
    return token;
}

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
    enum needs needs = is_reading(method) ? route->reading : route->writing;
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
    if (status != 401)
        fail_msg("%s without a token: %d", what, status);
    assert_says(w, "WWW-Authenticate: Bearer\r\n");
    status = ask(w, what, nobody, body);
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

    for (; (route = route_at(count)) != NULL; count++) {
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
    free(part);
    free(nearly);
    free(all);
}

static void test_nothing_is_asked_while_access_is_off(void **state)
{
    struct world *w = *state;

    set_mode(w, false);
    assert_int_equal(ask(w, "GET /kv/a", NULL, NULL), 200);
    assert_int_equal(ask(w, "GET /kv/a", "wrong", NULL), 200);
    assert_int_equal(ask(w, "PUT /kv/a", NULL, "v"), 201);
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

/* What a client can see itself is told apart: it helps who has made a mistake, and nobody else. */
static void test_a_401_says_what_to_do(void **state)
{
    static const char *const crooked[] = {"Basic dXNlcjpwYXNz", FIRST, "Bearer"};
    struct world *w = *state;
    char request[200];

    assert_int_equal(ask(w, "GET /kv/a", NULL, NULL), 401);
    assert_says(w, "send the header Authorization: Bearer TOKEN;");
    assert_int_equal(ask(w, "GET /kv/a", FIRST "x", NULL), 401);
    assert_says(w, "this token is not valid: it is mistyped, has expired or was taken back");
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

    access_guard_free(&w->ask.backend.guard);
    access_board_free(&w->ask.board);
    w->ask.board = access_board_new();
    w->ask.backend.guard = access_guard_new(w->ask.board);
    set_mode(w, true);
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
    assert_says(w, "lacks the right read on b; it needs a rule such as \\\"allow read b\\\"");
    assert_int_equal(ask(w, "GET /kv/%62", token, NULL), 403);
    assert_int_equal(ask(w, "PUT /kv/a%2fb", token, "v"), 201);
    assert_int_equal(ask(w, "PUT /kv/a/b", token, "v"), 201);
    assert_int_equal(ask(w, "PUT /kv/a/%6Eo", token, "v"), 403);
    assert_int_equal(ask(w, "DELETE /kv/a/no/x", token, NULL), 403);
    assert_int_equal(ask(w, "PUT /kv/a", token, "v"), 403);
    assert_int_equal(ask(w, "GET /kv/", token, NULL), 403);
    assert_says(w, "has the right list on no key");
    free(token);
}

static void test_a_list_with_values_needs_read_too(void **state)
{
    struct world *w = *state;
    char *token = make(w, "lister", "\"allow list *\",\"allow read a\"");

    assert_int_equal(ask(w, "GET /kv/?keys=1", token, NULL), 200);
    assert_int_equal(ask(w, "GET /kv/?count=1", token, NULL), 200);
    assert_int_equal(ask(w, "GET /kv/", token, NULL), 403);
    assert_says(w, "lacks the right read on all keys, *");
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
    set_mode(w, false);
    buf_reset(&w->others);
    for (size_t i = 0; i < sizeof(paths) / sizeof(paths[0]); i++)
        assert_int_equal(ask(w, paths[i], FIRST, strncmp(paths[i], "PUT", 3) == 0 ? "x" : NULL),
                         400);
    assert_int_equal(ask(w, "POST /key", FIRST, "{\"\\u0000access\":\"x\"}"), 400);
    assert_int_equal(w->others.len, 0);
}

/* The tokens change while the read waits for the cluster: "allow read b" becomes a rule about c. */
static void between_narrows(struct ask *ask)
{
    struct world *w = world_of(ask);
    char *rule = memmem(w->table.data, w->table.len, "read b", 6);

    if (list_is_empty(&w->ask.asked))
        return;
    if (rule != NULL)
        rule[5] = 'c';
    w->revision++;
    publish(w);
    between(ask);
}

static void between_revokes(struct ask *ask)
{
    struct world *w = world_of(ask);

    if (list_is_empty(&w->ask.asked))
        return;
    buf_reset(&w->table);
    buf_add_text(&w->table, "{\"version\":1,\"tokens\":[]}");
    between_narrows(ask);
}

static void test_a_read_that_waited_is_judged_by_the_new_rules(void **state)
{
    static const char *const reads[] = {"GET /kv/b", "GET /key/b", "GET /kv/?prefix=b"};
    struct world *w = *state;

    for (size_t i = 0; i < sizeof(reads) / sizeof(reads[0]); i++) {
        char *token = make(w, "a", "\"allow read a\",\"allow read b\",\"allow list *\"");

        w->ask.between = between_narrows;
        assert_int_equal(ask(w, reads[i], token, NULL), 403);
        assert_int_equal(ask(w, "GET /kv/a", token, NULL), 200);
        assert_int_equal(ask(w, "GET /kv/?prefix=a", token, NULL), 200);
        w->ask.between = between;
        free(token);
    }
}

static void test_a_read_that_waited_is_refused_if_the_token_is_gone(void **state)
{
    struct world *w = *state;
    char *token = make(w, "a", "\"allow read *\",\"allow list *\"");

    assert_int_equal(ask(w, "GET /kv/a", token, NULL), 200);
    w->ask.between = between_revokes;
    assert_int_equal(ask(w, "GET /kv/a", token, NULL), 401);
    free(token);
}

/* --- /access/tokens --- */

static void test_tokens_are_shown_without_secrets(void **state)
{
    struct world *w = *state;
    char *token = make(w, "app", "\"allow read app/\",\"deny list *\"");

    assert_int_equal(ask(w, "GET /access/tokens", FIRST, NULL), 200);
    assert_says(w,
                "{\"tokens\":[{\"name\":\"app\",\"rules\":[\"allow read app/\",\"deny list *\"]");
    assert_says(w, "\"expires\":null}]}");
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

static void test_two_admins_at_once_both_get_their_token(void **state)
{
    struct world *w = *state;

    free(make(w, "a", ""));
    w->conflicts = 3;
    free(make(w, "b", ""));
    assert_int_equal(ask(w, "GET /access/tokens/a", FIRST, NULL), 200);
    assert_int_equal(ask(w, "GET /access/tokens/b", FIRST, NULL), 200);
    w->conflicts = 1000;
    assert_int_equal(ask(w, "DELETE /access/tokens/b", FIRST, NULL), 429);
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
    assert_says(w, "rules[0]: \\\"allow sing a\\\" has an unknown right; there are read, write,");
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
    w->ask.backend.value_max = 100;
    assert_int_equal(ask(w, "PUT /access/tokens/a", FIRST, "{\"rules\":[\"allow read a\"]}"), 413);
    assert_says(w, "take back some that nobody uses");
}

#define WITH(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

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
        WITH(test_a_read_that_waited_is_refused_if_the_token_is_gone),
        WITH(test_a_read_that_waited_is_judged_by_the_new_rules),
        WITH(test_tokens_are_shown_without_secrets),
        WITH(test_a_token_can_change_and_keep_its_secret),
        WITH(test_two_admins_at_once_both_get_their_token),
        WITH(test_an_admin_of_a_part_stays_in_it),
        WITH(test_a_certificate_in_use_names_only_tokens_that_the_caller_may_see),
        WITH(test_what_makes_no_sense_is_refused_with_the_reason),
    };

    return cmocka_run_group_tests_name("tokens", tests, NULL, NULL);
}
