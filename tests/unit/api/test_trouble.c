/* What clients are told when the storage is damaged or a disk is full. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>
#include <event2/event.h>

#include "ask.h"
#include "base/clock.h"
#include "http/server.h"

static int setup(void **state)
{
    static struct ask ask;

    ask_init(&ask);
    *state = &ask;
    return 0;
}

static int teardown(void **state)
{
    ask_fini(*state);
    return 0;
}

static void assert_answer(struct ask *ask, const char *what, const char *status, const char *text)
{
    char answer[2048];

    ask_send(ask, what, answer, sizeof(answer));
    if (strstr(answer, status) == NULL || strstr(answer, text) == NULL)
        fail_msg("%s: %s", what, answer);
}

/* One bit in a key makes it another one: what is missing may be there.  Who asks next does not wait for the
 * raft loop to hear of it. */
static void test_nothing_is_read_once_damage_is_known(void **state)
{
    static const char *const reads[] = {"GET /kv/none?consistency=stale",
                                        "GET /kv/a?consistency=stale",
                                        "GET /kv/?consistency=stale"};
    struct ask *ask = *state;

    assert_answer(ask, reads[0], " 404 ", "not_found");
    ask->store->fail_get = DKV_ECORRUPT;
    assert_answer(ask, "GET /key/a?consistency=stale", " 500 ", ""); /* as hraftd says that */
    ask->store->fail_get = DKV_OK;
    for (size_t i = 0; i < sizeof(reads) / sizeof(reads[0]); i++)
        assert_answer(ask, reads[i], " 503 ", "no_content");
    assert_answer(ask, "GET /key/none?consistency=stale", " 500 ", "");
}

static void test_a_full_disk_is_why_there_is_no_leader(void **state)
{
    struct ask *ask = *state;
    struct node_view *view = solo_edit_view(&ask->solo);

    view->leader[0] = '\0';
    ask->refusal = DKV_EUNAVAIL;
    assert_answer(ask, "GET /kv/a", " 503 ", "see GET /node on each node");
    view->is_disk_full = true;
    assert_answer(ask, "GET /kv/a", "no_leader",
                  "this node's disk is full: free space in node.data_dir");
}

/* Without the reason its admin would look at the other nodes, which are well. */
static void test_a_node_that_is_not_let_in_says_so_to_probes(void **state)
{
    struct ask *ask = *state;
    struct node_view *view = solo_edit_view(&ask->solo);

    view->leader[0] = '\0';
    assert_answer(ask, "GET /readyz", " 503 ", "must run and reach each other\n");
    snprintf(view->lost_peers, sizeof(view->lost_peers), "n2: its reason; n3: another");
    assert_answer(ask, "GET /readyz", " 503 ",
                  "; no connection to n2: its reason; n3: another (net.note in the log)\n");
}

static void test_a_full_disk_is_named(void **state)
{
    struct ask *ask = *state;
    struct node_view *view = solo_edit_view(&ask->solo);

    ask->refusal = DKV_ENOSPC;
    assert_answer(ask, "DELETE /kv/a", " 507 ", "\"code\":\"disk_full\"");
    assert_answer(ask, "DELETE /kv/a", "Retry-After: 1\r\n",
                  "is full on the leader or on most nodes, see /readyz of each");
    snprintf(view->full_members, sizeof(view->full_members), "n2, n3");
    assert_answer(ask, "DELETE /kv/a", " 507 ", "is full on n2, n3:");
    assert_answer(ask, "DELETE /kv/a", " 507 ", "map_size");
    view->is_disk_full = true;
    assert_answer(ask, "DELETE /kv/a", " 507 ", "is full on n1:");
    snprintf(view->full, sizeof(view->full), "map_size is used up");
    assert_answer(ask, "DELETE /kv/a", " 507 ", "map_size is used up");
}

static void do_what_nobody_knows(struct ask *ask, struct request *request)
{
    (void)ask;
    container_of(request, struct request_write, head)->result.outcome = 77;
}

/* A leader of a later version may say so. */
static void test_an_outcome_that_is_not_known_is_an_answer_too(void **state)
{
    struct ask *ask = *state;

    ask->after_request = do_what_nobody_knows;
    assert_answer(ask, "DELETE /kv/a", " 504 ", "\"outcome\":\"unknown\"");
}

/* A storage that puts its keys in order for the first list gives single keys meanwhile. */
static void test_lists_that_wait_hold_up_no_other_reads(void **state)
{
    enum { LISTS = 16, SLOW_US = 100 * 1000 };
    static const char list[] = "GET /kv/?consistency=stale HTTP/1.1\r\nHost: localhost\r\n\r\n";
    struct ask *ask = *state;
    char answer[2048];
    int clients[LISTS];

    ask->backend->reads_max = LISTS;
    ask->serving->hooks.holds_scans = true;
    for (size_t i = 0; i < LISTS; i++) {
        clients[i] = ask_connect(ask);
        assert_int_equal(send(clients[i], list, strlen(list), 0), strlen(list));
    }
    while (ask_turn(ask))
        continue;
    assert_int_equal(ask->server->requests.used, LISTS);
    ask->solo.host.e.now_us += SLOW_US + 1;
    assert_answer(ask, "GET /kv/?consistency=stale", " 503 ", "");
    assert_answer(ask, "GET /kv/a?consistency=stale", " 200 ", "");
    assert_true(host_service_complete_reads(ask->serving));
    for (size_t i = 0; i < LISTS; i++) {
        ssize_t got;

        while ((got = recv(clients[i], answer, sizeof(answer) - 1, 0)) < 0 && errno == EAGAIN)
            (void)ask_turn(ask);
        assert_true(got > 0);
        answer[got] = '\0';
        assert_non_null(strstr(answer, " 200 "));
        (void)close(clients[i]);
    }
}

static size_t answer_all(struct ask *ask)
{
    size_t before = ask->server->requests.used;

    ask->holds_requests = false;
    (void)ask_turn(ask);
    ask->holds_requests = true;
    return before - ask->server->requests.used;
}

/* Probes need no token, so they must not take the room that clients with a token need. */
static void test_only_some_probes_wait_for_the_cluster(void **state)
{
    enum { PROBES = 100 };
    static const char probe[] = "GET /readyz HTTP/1.1\r\nHost: localhost\r\n\r\n";
    struct ask *ask = *state;
    int clients[2][PROBES];

    ask->holds_requests = true;
    for (int round = 0; round < 2; round++) {
        for (size_t i = 0; i < PROBES; i++) {
            clients[round][i] = ask_connect(ask);
            assert_int_equal(send(clients[round][i], probe, strlen(probe), 0), strlen(probe));
            (void)event_base_loop(ask->base, EVLOOP_NONBLOCK);
        }
        /* One more hears how the newest one has ended, if there is one. */
        assert_in_range(ask->server->requests.used, 1, PROBES - 1);
        assert_answer(ask, "GET /health", round == 0 ? " 429 " : " 200 ", "");
        assert_in_range(answer_all(ask), 1, PROBES - 1);
    }
    for (size_t i = 0; i < 2 * PROBES; i++)
        (void)close(clients[i % 2][i / 2]);
}

static int64_t expires_s;

static int64_t on_expires(struct service_backend *backend)
{
    (void)backend;
    return expires_s;
}

static void test_a_certificate_that_expires_soon_is_shown(void **state)
{
    enum { DAY_S = 24 * 3600 };
    struct ask *ask = *state;

    assert_answer(ask, "GET /node", " 200 ", "\"certificate_expires_soon\":false");
    ask->backend->certificate_expires = on_expires;
    expires_s = clock_wall_s() + 15 * DAY_S;
    assert_answer(ask, "GET /node", " 200 ", "\"certificate_expires_soon\":false");
    expires_s = clock_wall_s() + 13 * DAY_S;
    assert_answer(ask, "GET /node", " 200 ", "\"certificate_expires_soon\":true");
}

#define WITH(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH(test_nothing_is_read_once_damage_is_known),
        WITH(test_a_full_disk_is_named),
        WITH(test_a_full_disk_is_why_there_is_no_leader),
        WITH(test_a_node_that_is_not_let_in_says_so_to_probes),
        WITH(test_an_outcome_that_is_not_known_is_an_answer_too),
        WITH(test_lists_that_wait_hold_up_no_other_reads),
        WITH(test_only_some_probes_wait_for_the_cluster),
        WITH(test_a_certificate_that_expires_soon_is_shown),
    };

    return cmocka_run_group_tests_name("api/trouble", tests, NULL, NULL);
}
