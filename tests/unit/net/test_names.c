/* Who proves what he says he is gets in, and nobody else, on either side of a connection. */
#include "net_fixture.h"

#include <stdio.h>

#include "base/log.h"
#include "base/refusals.h"
#include "env_test.h"
#include "net/links.h"

enum { DEADLINE_MS = 120000 };

static struct env_test env;
static unsigned ready, lost;
static char noted[800]; /* by the side that connects */

static void on_ready(void *ctx, uint64_t peer_id)
{
    (void)ctx;
    (void)peer_id;
    ready++;
}

static void on_lost(void *ctx, uint64_t peer_id)
{
    (void)ctx;
    (void)peer_id;
    lost++;
}

static void on_refused(void *ctx, uint64_t peer_id, const struct net_hello_answer *answer)
{
    (void)ctx;
    (void)peer_id;
    assert_int_equal(answer->verdict, NET_UNKNOWN_NODE);
}

static void on_note(void *ctx, const char *text)
{
    (void)ctx;
    snprintf(noted, sizeof(noted), "%s", text);
}

/* A node that calls itself `name` and uses this id connects to n2. */
static struct links *call_as(const char *name, uint64_t id)
{
    struct links_config config = {.env = &env.env,
                                  .base = the->base,
                                  .transport = &the->transport,
                                  .hello = {.from = id},
                                  .listen_address = "127.0.0.1:0",
                                  .queue_bytes_max = 1 << 20,
                                  .connect_timeout_us = 120 * 1000 * 1000,
                                  .members_count = 2,
                                  .ready = on_ready,
                                  .lost = on_lost,
                                  .refused = on_refused,
                                  .note = on_note};
    struct links *links = NULL;
    char address[32];

    env_test_init(&env, NULL, 1);
    ready = lost = 0;
    noted[0] = '\0';
    snprintf(config.hello.name, sizeof(config.hello.name), "%s", name);
    snprintf(address, sizeof(address), "127.0.0.1:%u", inbound_port(the->inbound));
    assert_int_equal(links_open(&config, &links, NULL), DKV_OK);
    links_add(links, 2, "n2", address, NULL);
    start_clock(DEADLINE_MS);
    while (ready == 0 && noted[0] == '\0' && turn())
        ;
    return links;
}

static void expect_refusal(const char *name, uint64_t id, const char *why)
{
    struct links *links = call_as(name, id);

    assert_int_equal(ready, 0);
    assert_non_null(strstr(noted, why));
    links_close(&links);
}

static void keep_line(void *ctx, enum log_level level, const char *line)
{
    (void)level;
    snprintf(ctx, 1024, "%s", line);
}

static void test_an_id_belongs_to_one_name_also_without_certificates(void **state)
{
    uint64_t before = refusals_sum(REFUSED_PEER);
    char line[1024] = "";

    (void)state;
    log_capture(keep_line, line);
    expect_refusal("n3", 1, "node n3 connects with the id of node n1");
    log_capture(NULL, NULL);
    assert_non_null(strstr(line, "n3 at 127.0.0.1"));
    assert_non_null(strstr(line, "node n3 connects with the id of node n1"));
    assert_int_equal(refusals_sum(REFUSED_PEER), before + 1);
}

static void test_who_calls_has_to_prove_the_name_in_its_hello(void **state)
{
    (void)state;
    the->transport.caps = DKV_CAP_PEER_NAME;
    the->caller = "n3";
    expect_refusal("n1", 1, "its certificate names n3, not node n1");
    expect_refusal("n3", 1, "node n3 connects with the id of node n1");
    the->caller = "";
    expect_refusal("n1", 1, "it does not prove that it is node n1");
}

static void test_a_false_peer_gets_no_hello(void **state)
{
    (void)state;
    the->transport.caps = DKV_CAP_PEER_NAME;
    the->callee = "n3";
    expect_refusal("n1", 1, "its certificate names n3, not node n2");
    assert_int_equal(the->notes, 0);
}

static void test_a_name_that_is_not_proved_any_more_ends_the_connection(void **state)
{
    struct links *links;

    (void)state;
    the->transport.caps = DKV_CAP_PEER_NAME;
    links = call_as("n1", 1);
    assert_int_equal(ready, 1);
    links_check_names(links);
    inbound_check_names(the->inbound);
    assert_int_equal(lost, 0);
    assert_int_equal(the->notes, 0);

    the->callee = "";
    links_check_names(links);
    assert_int_equal(lost, 1);
    assert_non_null(strstr(noted, "it does not prove that it is node n2"));
    links_close(&links);
}

static void test_who_called_is_looked_at_again_too(void **state)
{
    uint64_t before = refusals_sum(REFUSED_PEER);
    struct links *links;

    (void)state;
    the->transport.caps = DKV_CAP_PEER_NAME;
    links = call_as("n1", 1);
    assert_int_equal(ready, 1);
    the->caller = "";
    inbound_check_names(the->inbound);
    assert_int_equal(refusals_sum(REFUSED_PEER), before + 1);
    start_clock(DEADLINE_MS);
    while (lost == 0 && turn())
        ;
    assert_int_equal(lost, 1);
    links_close(&links);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_an_id_belongs_to_one_name_also_without_certificates,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(test_who_calls_has_to_prove_the_name_in_its_hello, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_a_false_peer_gets_no_hello, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_name_that_is_not_proved_any_more_ends_the_connection,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(test_who_called_is_looked_at_again_too, setup, teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
