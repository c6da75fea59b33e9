#include "net_fixture.h"

#include <arpa/inet.h>
#include <event2/buffer.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "env_test.h"
#include "net/link_private.h"
#include "replica/wire.h"

enum { CONNECT_MS = 50, DEADLINE_MS = 120000 };

static struct env_test env;
static struct net_hello hello = {.name = "n1"};
static unsigned lost;
static char noted[400];

/* The system's resolver is replaced: here "two.test" has two addresses, and only at the second one
 * somebody listens. */
int getaddrinfo(const char *node, const char *service, const struct addrinfo *hints,
                struct addrinfo **list_out)
{
    static const char *const HOSTS[] = {"127.0.0.2", "127.0.0.1"};
    bool is_name = strcmp(node, "two.test") == 0;

    *list_out = NULL;
    if (is_name && (hints->ai_flags & AI_NUMERICHOST))
        return EAI_NONAME;
    for (int i = is_name ? 2 : 1; i > 0; i--) {
        struct addrinfo *one = calloc(1, sizeof(*one) + sizeof(struct sockaddr_in));
        struct sockaddr_in *sin = (void *)(one + 1);

        sin->sin_family = AF_INET;
        sin->sin_port = htons((uint16_t)atoi(service));
        assert_int_equal(inet_pton(AF_INET, is_name ? HOSTS[i - 1] : node, &sin->sin_addr), 1);
        one->ai_family = AF_INET;
        one->ai_addr = (struct sockaddr *)sin;
        one->ai_addrlen = sizeof(*sin);
        one->ai_next = *list_out;
        *list_out = one;
    }
    return 0;
}

void freeaddrinfo(struct addrinfo *list)
{
    while (list != NULL) {
        struct addrinfo *next = list->ai_next;

        free(list);
        list = next;
    }
}

static void on_ready(void *ctx, uint64_t peer_id)
{
    (void)ctx;
    (void)peer_id;
}

static void on_note(void *ctx, const char *text)
{
    (void)ctx;
    snprintf(noted, sizeof(noted), "%s", text);
    lost++;
}

static struct link *link_to(const char *host, uint16_t port)
{
    char address[32];
    struct link_config config = {.env = &env.env,
                                 .base = the->base,
                                 .transport = &the->transport,
                                 .hello = &hello,
                                 .peer_id = 2,
                                 .peer_name = "n2",
                                 .address = address,
                                 .queue_bytes_max = 16 << 20,
                                 .connect_timeout_us = CONNECT_MS * 1000,
                                 .ready = on_ready,
                                 .lost = on_ready,
                                 .note = on_note};

    env_test_init(&env, NULL, 1);
    lost = 0;
    snprintf(address, sizeof(address), "%s:%u", host, port);
    return link_new(&config);
}

/* The kernel takes the connection, and nobody answers on it. */
static void test_a_peer_that_does_not_answer_is_given_up_after_connect_timeout(void **state)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t len = sizeof(address);
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    struct link *link;

    (void)state;
    assert_int_equal(bind(fd, (struct sockaddr *)&address, len), 0);
    assert_int_equal(listen(fd, 1), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&address, &len), 0);
    link = link_to("127.0.0.1", ntohs(address.sin_port));
    start_clock(DEADLINE_MS);
    while (lost == 0 && turn())
        ;
    assert_int_equal(lost, 1);
    link_free(&link);
    close(fd);
}

/* The env of the test does what was submitted when it is told to. */
static bool turn_with_names(void)
{
    bool goes_on = turn();

    env_test_run(&env);
    return goes_on;
}

static void test_every_address_of_a_name_is_tried(void **state)
{
    struct link *link = link_to("two.test", inbound_port(the->inbound));

    (void)state;
    start_clock(DEADLINE_MS);
    while (!link_is_ready(link) && turn_with_names())
        ;
    assert_true(link_is_ready(link));
    assert_int_equal(lost, 0);
    link_free(&link);
}

static void test_the_note_says_what_came_of_each_address(void **state)
{
    uint16_t port = inbound_port(the->inbound);
    char wanted[200];
    struct link *link;

    (void)state;
    inbound_close(&the->inbound);
    link = link_to("two.test", port);
    start_clock(DEADLINE_MS);
    while (lost == 0 && turn_with_names())
        ;
    snprintf(wanted, sizeof(wanted),
             "connection to n2 (two.test:%u): 127.0.0.2:%u: failed; 127.0.0.1:%u: failed", port,
             port, port);
    assert_string_equal(noted, wanted);
    link_free(&link);
}

static void wait_for_attempts(unsigned count)
{
    start_clock(DEADLINE_MS);
    while (the->wrapped < count && turn())
        ;
    assert_true(the->wrapped >= count);
}

/* The two addresses give two texts, which take turns. */
static void test_each_reason_is_noted_once_a_minute(void **state)
{
    uint16_t port = inbound_port(the->inbound);
    char other[32];
    struct link *link;

    (void)state;
    inbound_close(&the->inbound);
    link = link_to("127.0.0.1", port);
    snprintf(other, sizeof(other), "127.0.0.2:%u", port);
    link_move(link, other);
    wait_for_attempts(5);
    assert_int_equal(lost, 2);
    env.now_us += 60 * 1000 * 1000;
    wait_for_attempts(9);
    assert_int_equal(lost, 4);
    link_free(&link);
}

static void wait_for_refusal(const struct link *link)
{
    start_clock(DEADLINE_MS);
    while (!(link->is_answered && link->state == LINK_WAITING) && turn())
        ;
    assert_true(link->is_answered);
}

static void test_the_backoff_is_reset_once_in_an_outage(void **state)
{
    struct link *link = link_to("127.0.0.1", inbound_port(the->inbound));

    (void)state;
    the->verdict = NET_LATER;
    link->config.connect_timeout_us = (uint64_t)DEADLINE_MS * 1000;
    wait_for_refusal(link);
    /* Without its timer, only the reset can make the link dial. */
    (void)event_del(link->timer);
    link->is_answered = false;
    link_reset_backoff(link);
    wait_for_refusal(link);
    (void)event_del(link->timer);
    link_reset_backoff(link);
    assert_false(evtimer_pending(link->timer, NULL));
    link_free(&link);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(
            test_a_peer_that_does_not_answer_is_given_up_after_connect_timeout, setup, teardown),
        cmocka_unit_test_setup_teardown(test_every_address_of_a_name_is_tried, setup, teardown),
        cmocka_unit_test_setup_teardown(test_the_note_says_what_came_of_each_address, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_each_reason_is_noted_once_a_minute, setup, teardown),
        cmocka_unit_test_setup_teardown(test_the_backoff_is_reset_once_in_an_outage, setup,
                                        teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
