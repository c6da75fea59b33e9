/* The members over HTTP: what the replica is asked for, and what its answers become. */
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
#include "base/mem.h"

struct world {
    struct ask ask;
    struct cluster_view view;
    int view_status;
    const char *why; /* of a change that fails */
    char answer[4096];
};

static struct world *world_of(struct ask *ask)
{
    return container_of(ask, struct world, ask);
}

static void add_reason(struct ask *ask, struct request *request)
{
    struct request_members *change;

    if (request->kind != REQUEST_MEMBERS || world_of(ask)->why == NULL)
        return;
    change = container_of(request, struct request_members, head);
    snprintf(change->why, sizeof(change->why), "%s", world_of(ask)->why);
}

static void show_members(struct ask *ask, struct request *request)
{
    assert_int_equal(request->kind, REQUEST_CLUSTER);
    container_of(request, struct request_cluster, head)->view = world_of(ask)->view;
    request->status = world_of(ask)->view_status;
}

static int setup(void **state)
{
    struct world *w = xcalloc(1, sizeof(*w));

    ask_init(&w->ask);
    w->ask.serving->hooks.members = &w->view;
    w->ask.before_request = add_reason;
    w->ask.after_request = show_members;
    solo_edit_view(&w->ask.solo)->leader[0] = '\0';
    strcpy(solo_edit_view(&w->ask.solo)->name, "n2");
    snprintf(w->view.leader, sizeof(w->view.leader), "n1");
    w->view.members_count = 4;
    for (uint32_t i = 0; i < 4; i++) {
        struct member_view *m = &w->view.members[i];

        snprintf(m->name, sizeof(m->name), "n%u", i + 1);
        snprintf(m->peer, sizeof(m->peer), "10.0.0.%u:8300", i + 1);
        m->is_reachable = true;
        m->is_leader = i == 0;
        m->is_voter = i < 2;
        m->is_joining = i == 3;
    }
    *state = w;
    return 0;
}

static int teardown(void **state)
{
    struct world *w = *state;

    ask_fini(&w->ask);
    free(w);
    return 0;
}

static int ask(struct world *w, const char *what, const char *body)
{
    return ask_status(&w->ask, what, NULL, body, w->answer, sizeof(w->answer));
}

static void assert_says(const struct world *w, const char *text)
{
    if (strstr(w->answer, text) == NULL)
        fail_msg("no \"%s\" in: %s", text, w->answer);
}

/* --- */

static void test_the_members_are_shown_with_those_who_ask_to_join(void **state)
{
    struct world *w = *state;

    w->view.members[2].stays_learner = true;
    assert_int_equal(ask(w, "GET /cluster/members", NULL), 200);
    assert_says(w, "{\"leader\":\"n1\",\"members\":[{\"name\":\"n1\",\"peer\":\"10.0.0.1:8300\"");
    assert_says(w, "\"name\":\"n3\",\"peer\":\"10.0.0.3:8300\",\"http\":null,\"etcd\":null,"
                   "\"role\":\"learner\","
                   "\"becomes_voter\":false,");
    assert_says(w, "\"name\":\"n4\",\"peer\":\"10.0.0.4:8300\",\"http\":null,\"etcd\":null,"
                   "\"role\":\"joining\","
                   "\"state\":\"ok\"");
    w->view.members[2].stays_learner = false;
    assert_int_equal(ask(w, "GET /cluster", NULL), 200);
    assert_says(w, "\"role\":\"learner\",\"becomes_voter\":true,");
    assert_null(strstr(w->answer, "n4"));
    assert_says(w, "\"role\":\"voter\",\"state\":\"ok\",\"only_learns\":false,");
    w->view.members[1].is_recovering = w->view.members[1].has_lost_votes = true;
    assert_int_equal(ask(w, "GET /cluster/members", NULL), 200);
    assert_says(w, "\"role\":\"voter\",\"state\":\"recovering\",\"only_learns\":true,");
    w->view_status = DKV_EUNAVAIL;
    assert_int_equal(ask(w, "GET /cluster/members", NULL), 503);
    assert_says(w, "\"no_leader\"");
}

static void test_members_are_shown_as_they_report(void **state)
{
    struct world *w = *state;

    w->view.members[0].report =
        (struct member_report){VIEW_HEALTH_NO_CONTENT, VIEW_ACCESS_TOKEN, "9.8.7"};
    w->view.members[1].report.health = VIEW_HEALTH_STORAGE_AWAY;
    w->view.members[2].report.health = VIEW_HEALTH_FULL;
    w->view.members[2].is_reachable = false;
    assert_int_equal(ask(w, "GET /cluster", NULL), 200);
    assert_says(w, "\"role\":\"leader\",\"state\":\"no_content\"");
    assert_says(w, "\"version\":\"9.8.7\",\"access\":\"token\",");
    assert_says(w, "\"role\":\"voter\",\"state\":\"storage_away\"");
    assert_says(w, "\"becomes_voter\":true,\"state\":\"unreachable\"");
    assert_says(w, "\"version\":null,\"access\":null,");
}

static void test_each_path_asks_for_its_change(void **state)
{
    static const struct {
        const char *what, *body;
        struct request_members wish;
    } cases[] = {
        {"POST /cluster/members", "{\"name\":\"n4\"}", {.action = MEMBER_ADD, .name = "n4"}},
        {"POST /cluster/members",
         "{\"name\":\"n4\",\"peer\":\"[fe80::1]:8300\",\"role\":\"learner\"}",
         {.action = MEMBER_ADD, .name = "n4", .peer = "[fe80::1]:8300", .stays_learner = true}},
        {"POST /cluster/members",
         "{\"role\":\"voter\",\"name\":\"a.b_c-D\"}",
         {.action = MEMBER_ADD, .name = "a.b_c-D"}},
        {"POST /cluster/members?force=yes",
         "{\"name\":\"n1\",\"peer\":\"a:1\"}",
         {.action = MEMBER_ADD, .name = "n1", .peer = "a:1", .is_forced = true}},
        {"POST /cluster/members",
         "{\"name\":\" n4\\n\",\"peer\":\"\\ta:1 \",\"role\":\"learner \"}",
         {.action = MEMBER_ADD, .name = "n4", .peer = "a:1", .stays_learner = true}},
        {"POST /cluster/replace",
         "{\"old\":\"n3 \",\"new\":\" n6\"}",
         {.action = MEMBER_REPLACE, .name = "n6", .old = "n3"}},
        {"DELETE /cluster/members/n3", NULL, {.action = MEMBER_REMOVE, .name = "n3"}},
        {"DELETE /cluster/members/%6e3?force=yes",
         NULL,
         {.action = MEMBER_REMOVE, .name = "n3", .is_forced = true}},
        {"DELETE /cluster/members/n3?force=no", "{}", {.action = MEMBER_REMOVE, .name = "n3"}},
        {"POST /cluster/members/n3/promote", NULL, {.action = MEMBER_PROMOTE, .name = "n3"}},
        {"POST /cluster/members/n1/demote?force=yes",
         "",
         {.action = MEMBER_DEMOTE, .name = "n1", .is_forced = true}},
        {"POST /cluster/replace",
         "{\"old\":\"n3\",\"new\":\"n6\"}",
         {.action = MEMBER_REPLACE, .name = "n6", .old = "n3"}},
        {"POST /cluster/replace?force=yes",
         "{\"old\":\"n3\"}",
         {.action = MEMBER_REPLACE, .name = "n3", .old = "n3", .is_forced = true}},
        {"POST /cluster/leader", "{\"name\":\"n3\"}", {.action = MEMBER_LEAD, .name = "n3"}},
        {"POST /cluster/leader", NULL, {.action = MEMBER_LEAD}},
        {"POST /join",
         "{\"addr\":\"10.0.0.4:8300\",\"id\":\"n4\"}",
         {.action = MEMBER_ADD, .name = "n4", .peer = "10.0.0.4:8300"}},
    };
    struct world *w = *state;

    for (unsigned i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        const struct request_members *wish = &cases[i].wish;

        if (ask(w, cases[i].what, cases[i].body) != 200)
            fail_msg("%s: %s", cases[i].what, w->answer);
        assert_int_equal(w->ask.changes, i + 1);
        assert_int_equal(w->ask.change.action, wish->action);
        assert_string_equal(w->ask.change.name, wish->name);
        assert_string_equal(w->ask.change.peer, wish->peer);
        assert_string_equal(w->ask.change.old, wish->old);
        assert_int_equal(w->ask.change.stays_learner, wish->stays_learner);
        assert_int_equal(w->ask.change.is_forced, wish->is_forced);
        if (strncmp(cases[i].what, "POST /join", 10) != 0)
            assert_says(w, "{\"outcome\":\"done\",\"leader\":\"n1\",\"members\":[{\"name\":\"n1\"");
    }
}

static const struct {
    const char *what, *body;
    int status;
    const char *says;
} bad_requests[] = {
    {"POST /cluster/members", NULL, 400, "name: write the name of a node, such as"},
    {"POST /cluster/members", "{\"name\":", 400, "the body is no JSON: line 1, column"},
    {"POST /cluster/members", "[]", 400, "the body is no JSON object"},
    {"POST /cluster/members", "{\"name\":\"n4\",\"name\":\"n5\"}", 400, "no JSON: line 1"},
    {"POST /cluster/members", "{\"name\":\"n4\",\"peers\":\"a:1\"}", 400,
     "\\\"peers\\\" is not known here; there are name, peer, role and becomes_voter"},
    {"POST /cluster/members", "{\"name\":4}", 400, "name: write"},
    {"POST /cluster/members", "{\"name\":\"n 4\"}", 400, "name: write"},
    {"POST /cluster/members", "{\"name\":\"n4\\u0000\"}", 400, "no JSON"},
    {"POST /cluster/members", "{\"name\":\"n4\",\"peer\":8300}", 400, "peer: write where"},
    {"POST /cluster/members", "{\"name\":\"n4\",\"peer\":\"10.0.0.4\"}", 400,
     "peer: \\\"10.0.0.4\\\" has no port; write HOST:PORT"},
    {"POST /cluster/members", "{\"name\":\"n4\",\"peer\":\"8300\"}", 400, "can connect to"},
    {"POST /cluster/members", "{\"name\":\"n4\",\"peer\":\"0.0.0.0:1\"}", 400, "can connect to"},
    {"POST /cluster/members", "{\"name\":\"n4\",\"peer\":\"a:0\"}", 400, "has port 0"},
    {"POST /cluster/members", "{\"name\":\"n4\",\"role\":\"leader\"}", 400, "role: write"},
    {"POST /cluster/members?force=1", "{\"name\":\"n4\"}", 400, "force takes yes or no"},
    {"POST /cluster/members", "{\"name\":[\"n4\"]}", 400, "it is not a string"},
    {"POST /cluster/members", "{\"name\":\"n4=a:1\"}", 400, "it contains an address"},
    {"POST /cluster/members", "{\"name\":\"n4\",\"peer\":\"http://a:1/\"}", 400, "is a URL"},
    {"POST /cluster/members", "{\"name\":\"n4\",\"role\":true}", 400, "role: write"},
    {"POST /cluster/members", "{\"name\":\"n4\",\"becomes_voter\":false}", 400,
     "becomes_voter: write"},
    {"POST /cluster/members", "{\"name\":\"n4\",\"role\":\"learner\",\"becomes_voter\":\"true\"}",
     400, "becomes_voter: write"},
    {"POST /cluster/leader", "{\"name\":\" \"}", 400, "it is no name"},
    {"PUT /cluster/members", "{}", 405, "Allow: GET, HEAD, POST\r\n"},
    {"DELETE /cluster/members/", NULL, 404, "no member has such a name"},
    {"DELETE /cluster/members/%", NULL, 404, "no member has such a name"},
    {"DELETE /cluster/members/a%2fpromote", NULL, 404, "no member has such a name"},
    {"DELETE /cluster/members/n3?force=maybe", NULL, 400, "force takes yes or no"},
    {"DELETE /cluster/members/n3", "{\"force\":true}", 400, "is not known here; there is none"},
    {"GET /cluster/members/n3", NULL, 405, "Allow: DELETE\r\n"},
    {"DELETE /cluster/members/n3/promote", NULL, 405, "Allow: POST\r\n"},
    {"POST /cluster/members/n3/vote", NULL, 404, "a member has /promote and /demote"},
    {"POST /cluster/members/n3/promote/", NULL, 404, "\"no_route\""},
    {"POST /cluster/members/n3/promote?force=yes", NULL, 400, "takes no parameter"},
    {"POST /cluster/replace", "{\"new\":\"n3\"}", 400, "old: write"},
    {"POST /cluster/replace", "{\"old\":\"n3\",\"new\":\"\"}", 400, "new: write"},
    {"GET /cluster/replace", NULL, 405, "Allow: POST\r\n"},
    {"POST /cluster/leader", "{\"leader\":\"n3\"}", 400, "there is name"},
    {"POST /cluster/leader", "{\"name\":null}", 400, "name: write"},
    {"GET /cluster/leader", NULL, 405, "Allow: POST\r\n"},
};

static void test_what_makes_no_sense_is_refused_before_anybody_is_asked(void **state)
{
    struct world *w = *state;
    char what[200];

    for (size_t i = 0; i < sizeof(bad_requests) / sizeof(bad_requests[0]); i++) {
        int status = ask(w, bad_requests[i].what, bad_requests[i].body);

        if (status != bad_requests[i].status)
            fail_msg("%s %s: %s", bad_requests[i].what, bad_requests[i].body, w->answer);
        assert_says(w, bad_requests[i].says);
        assert_says(w, "\"outcome\":\"none\"");
    }
    snprintf(what, sizeof(what), "DELETE /cluster/members/%064d", 1);
    assert_int_equal(ask(w, what, NULL), 404);
    ask_send_all(&w->ask,
                 "DELETE /cluster/members/n3 HTTP/1.1\r\nHost: localhost\r\nIf-Match: *\r\n\r\n",
                 w->answer, sizeof(w->answer));
    assert_says(w, "members have no ETag");
    assert_int_equal(w->ask.changes, 0);
    snprintf(what, sizeof(what), "DELETE /cluster/members/%063d", 1);
    assert_int_equal(ask(w, what, NULL), 200);
    assert_int_equal(w->ask.changes, 1);
}

static void test_a_member_can_be_sent_back_as_it_was_shown(void **state)
{
    struct world *w = *state;

    strcpy(solo_edit_view(&w->ask.solo)->leader, "n1");
    snprintf(w->view.members[1].http, sizeof(w->view.members[1].http), "h:8500");
    for (int stays = 0; stays < 2; stays++) {
        json_t *shown;

        w->view.members[2].stays_learner = stays;
        assert_int_equal(ask(w, "GET /cluster/members", NULL), 200);
        shown = json_loads(strstr(w->answer, "\r\n\r\n"), 0, NULL);
        for (uint32_t i = 0; i < w->view.members_count; i++) {
            char *body = json_dumps(json_array_get(json_object_get(shown, "members"), i), 0);

            assert_int_equal(ask(w, "POST /cluster/members", body), 200);
            assert_string_equal(w->ask.change.name, w->view.members[i].name);
            assert_string_equal(w->ask.change.peer, w->view.members[i].peer);
            assert_int_equal(w->ask.change.stays_learner, w->view.members[i].stays_learner);
            assert_int_equal(w->ask.change.is_to_vote, !w->ask.change.stays_learner);
            free(body);
        }
        json_decref(shown);
    }
    assert_int_equal(ask(w, "POST /cluster/members", "{\"name\":\"n2\",\"http\":\"h:1\"}"), 400);
    assert_says(w, "set http.advertise on node n2");
}

static void test_a_body_that_is_too_long_is_refused(void **state)
{
    struct world *w = *state;
    char body[5000];

    memset(body, ' ', sizeof(body));
    memcpy(body, "{\"name\":\"n4\"}", 13);
    body[4096] = '\0';
    assert_int_equal(ask(w, "POST /cluster/members", body), 200);
    body[4096] = ' ';
    body[4097] = '\0';
    assert_int_equal(ask(w, "POST /cluster/members", body), 413);
    assert_int_equal(w->ask.changes, 1);
}

static const char add[] = "POST /cluster/members", n5[] = "{\"name\":\"n5\"}";
static const struct {
    const char *what, *body;
    int status;
    const char *why;
    int code;
    const char *says[3];
} refusals[] = {
    {add,
     n5,
     DKV_ENOENT,
     NULL,
     404,
     {"\"not_found\"", "there is no node n5; GET /cluster/members shows", "with node.name = n5,"}},
    {"POST /cluster/replace",
     "{\"old\":\"n3\",\"new\":\"n5\"}",
     DKV_ENOENT,
     NULL,
     404,
     {"there is no node n5;", "cluster.join = n1=10.0.0.1:8300, n2=10.0.0.2:8300, n3="}},
    {"POST /cluster/replace",
     "{\"old\":\"n9\",\"new\":\"n2\"}",
     DKV_ENOENT,
     "no n9",
     404,
     {"\"no n9; GET /cluster/members shows who is there\""}},
    {"DELETE /cluster/members/n9", NULL, DKV_ENOENT, NULL, 404, {"there is no node n9;"}},
    {"DELETE /cluster/members/n9", NULL, DKV_ENOENT, "n9 is gone", 404, {"\"n9 is gone; GET"}},
    {add, n5, DKV_EINVAL, "n3 has that address", 409, {"\"not_possible\"", "\"n3 has that addr"}},
    {"DELETE /cluster/members/n2",
     NULL,
     DKV_EPERM,
     "n3 is away",
     409,
     {"\"majority_at_risk\"", "n3 is away; start", "With ?force=yes the cluster stops"}},
    {add, n5, DKV_EPERM, NULL, 409, {"too few voters", "start the nodes that are down first\""}},
    {add, n5, DKV_ENOTSUP, NULL, 501, {"\"upgrade_first\"", "a member runs an older dkvd"}},
    {add, n5, DKV_EUNAVAIL, NULL, 503, {"\"no_leader\"", "Retry-After: 1\r\n"}},
    {add, n5, DKV_EUNAVAIL, "n4 is added", 503, {"\"not_now\"", "n4 is added; try again"}},
    {add, n5, DKV_EUNCERTAIN, NULL, 504, {"\"timeout\"", "\"outcome\":\"unknown\"", "repeated"}},
    {add, n5, DKV_ECANCELED, NULL, 503, {"\"stopping\"", "\"outcome\":\"none\""}},
    {add, n5, DKV_ENOSPC, NULL, 507, {"\"disk_full\"", "\"outcome\":\"none\""}},
    {add, n5, DKV_ENOMEM, NULL, 429, {"\"overloaded\"", "\"outcome\":\"none\""}},
};

static void test_what_cannot_be_done_is_told_with_the_next_step(void **state)
{
    struct world *w = *state;

    for (size_t i = 0; i < sizeof(refusals) / sizeof(refusals[0]); i++) {
        w->ask.change_status = refusals[i].status;
        w->why = refusals[i].why;
        if (ask(w, refusals[i].what, refusals[i].body) != refusals[i].code)
            fail_msg("%zu: %s", i, w->answer);
        for (size_t k = 0; k < 3 && refusals[i].says[k] != NULL; k++)
            assert_says(w, refusals[i].says[k]);
    }
    assert_int_equal(w->ask.serving->asked[REQUEST_CLUSTER], 0);
    /* There is a leader, so it is something else that did not end. */
    strcpy(solo_edit_view(&w->ask.solo)->leader, "n1");
    w->ask.change_status = DKV_EUNAVAIL;
    w->why = NULL;
    assert_int_equal(ask(w, add, n5), 503);
    assert_says(w, "another change of the members has not ended in time; try again");
}

static void test_the_longest_reason_leaves_room_for_the_next_step(void **state)
{
    struct world *w = *state;
    char why[400];

    memset(why, 'x', sizeof(why) - 1);
    why[sizeof(why) - 1] = '\0';
    w->why = why;
    w->ask.change_status = DKV_ENOENT;
    assert_int_equal(ask(w, "POST /cluster/members", "{\"name\":\"n5\"}"), 404);
    assert_says(w, "its log says whom it reaches\"");
}

static void test_done_is_done_also_if_nobody_knows_the_members_then(void **state)
{
    static const char alone[] = "{\"outcome\":\"done\",\"leader\":null,\"members\":null}\n";
    struct world *w = *state;

    w->view_status = DKV_EUNAVAIL;
    assert_int_equal(ask(w, "DELETE /cluster/members/n3", NULL), 200);
    assert_says(w, alone);
    assert_int_equal(w->ask.serving->asked[REQUEST_CLUSTER], 1);
    /* This node has left: it would wait for a leader in vain. */
    w->view_status = DKV_OK;
    assert_int_equal(ask(w, "DELETE /cluster/members/n2", NULL), 200);
    assert_says(w, alone);
    assert_int_equal(w->ask.serving->asked[REQUEST_CLUSTER], 1);
}

/* --- hraftd's --- */

static void assert_joins(struct world *w, const char *what, const char *body, int status)
{
    if (ask(w, what, body) != status)
        fail_msg("%s %s: %s", what, body, w->answer);
    assert_says(w, "Content-Length: 0\r\n");
    assert_null(strstr(w->answer, "\r\nContent-Type:"));
}

static void test_join_answers_as_hraftd_does(void **state)
{
    static const char good[] = "{\"addr\":\"10.0.0.4:8300\",\"id\":\"n4\"}";
    static const char *const bad[] = {"",
                                      "{}",
                                      "[]",
                                      "{\"addr\":\"a:1\"}",
                                      "{\"addr\":\"a:1\",\"id\":4}",
                                      "{\"addr\":\"a:1\",\"name\":\"n4\"}",
                                      "{\"addr\":\"a:1\",\"id\":\"n4\",\"x\":\"\"}"};
    struct world *w = *state;

    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
        assert_joins(w, "POST /join", bad[i], 400);
    assert_joins(w, "GET /join", NULL, 400);
    /* What no node can have. */
    assert_joins(w, "POST /join", "{\"addr\":\"a\",\"id\":\"n4\"}", 500);
    assert_joins(w, "POST /join", "{\"addr\":\"a:1\\u0000\",\"id\":\"n4\"}", 500);
    assert_joins(w, "POST /join", "{\"addr\":\"a:1\",\"id\":\"n 4\"}", 500);
    assert_int_equal(w->ask.changes, 0);
    assert_joins(w, "POST /join", good, 200);
    assert_joins(w, "PUT /join", good, 200);
    w->ask.change_status = DKV_ENOENT;
    assert_joins(w, "POST /join", good, 500);
    assert_int_equal(w->ask.changes, 3);
    assert_int_equal(w->ask.serving->asked[REQUEST_CLUSTER], 0);
}

#define WITH(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH(test_the_members_are_shown_with_those_who_ask_to_join),
        WITH(test_members_are_shown_as_they_report),
        WITH(test_each_path_asks_for_its_change),
        WITH(test_what_makes_no_sense_is_refused_before_anybody_is_asked),
        WITH(test_a_member_can_be_sent_back_as_it_was_shown),
        WITH(test_a_body_that_is_too_long_is_refused),
        WITH(test_what_cannot_be_done_is_told_with_the_next_step),
        WITH(test_the_longest_reason_leaves_room_for_the_next_step),
        WITH(test_done_is_done_also_if_nobody_knows_the_members_then),
        WITH(test_join_answers_as_hraftd_does),
    };

    return cmocka_run_group_tests_name("members", tests, NULL, NULL);
}
