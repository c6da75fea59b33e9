/* How much is read in one turn of the loop, when many clients ask for long values at once. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>
#include <event2/event.h>

#include "ask.h"
#include "base/mem.h"

enum { CLIENTS = 16, VALUE = 1 << 20, TURN_MAX = 5 /* of these values */ };

/* The second of two requests waits for Raft.  The answer to the first one is there, and stays unread: who
 * closes a socket then is gone, while one without unread bytes could still be waiting for its answer. */
static void setup(struct ask *ask, int fds[CLIENTS])
{
    static const char request[] =
        "GET /kv/none?consistency=stale HTTP/1.1\r\nHost: localhost\r\n\r\n"
        "GET /kv/a HTTP/1.1\r\nHost: localhost\r\n\r\n";
    char *value = xcalloc(1, VALUE);

    ask_init_with(ask, (struct dkv_slice){value, VALUE});
    free(value);
    for (int i = 0; i < CLIENTS; i++) {
        fds[i] = ask_connect(ask);
        assert_int_equal(send(fds[i], request, strlen(request), 0), strlen(request));
    }
    event_base_loop(ask->base, EVLOOP_NONBLOCK);
    ask->store->gets = 0;
}

static void test_long_values_are_read_in_several_turns(void **state)
{
    struct ask ask;
    int fds[CLIENTS];
    unsigned had = 0;

    (void)state;
    setup(&ask, fds);
    (void)ask_turn(&ask); /* One round of Raft confirms all reads that wait. */
    while (had < CLIENTS) {
        assert_in_range(ask.store->gets - had, 1, TURN_MAX);
        had = ask.store->gets;
        service_turn(ask.service);
    }
    for (int i = 0; i < CLIENTS; i++)
        close(fds[i]);
    ask_fini(&ask);
}

static void test_nothing_is_read_for_clients_that_have_left(void **state)
{
    struct ask ask;
    int fds[CLIENTS];

    (void)state;
    setup(&ask, fds);
    for (int i = 1; i < CLIENTS; i++)
        assert_int_equal(close(fds[i]), 0);
    event_base_loop(ask.base, EVLOOP_NONBLOCK);
    (void)ask_turn(&ask);
    for (int turn = 0; turn < CLIENTS; turn++)
        service_turn(ask.service);
    assert_int_equal(ask.store->gets, 1);
    close(fds[0]);
    ask_fini(&ask);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_long_values_are_read_in_several_turns),
        cmocka_unit_test(test_nothing_is_read_for_clients_that_have_left),
    };

    return cmocka_run_group_tests_name("api/turn", tests, NULL, NULL);
}
