/* The transport `tls` keeps the handshakes of clients away from the event loop: by its pool of threads, and by leaving
 * a slow hello with the kernel. */
/* stages: full:gcc asan tsan */
#include "tls_meeting.h"

#include <dirent.h>
#include <event2/bufferevent.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <semaphore.h>
#include <setjmp.h>
#include <stdarg.h>
#include <sys/ioctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "transport/tls/pool.h"

enum { PATIENCE_MS = 120000 };

/* --- the pool alone --- */

/* Its work lasts until the test lets it go. */
struct probe {
    struct pool_job job;
    sem_t has_begun, may_end;
    pthread_t worker;
    bool is_costly;
    atomic_int works, dones, releases;
};

static void probe_work(struct pool_job *job)
{
    struct probe *probe = (struct probe *)job;

    probe->worker = pthread_self();
    (void)sem_post(&probe->has_begun);
    (void)sem_wait(&probe->may_end);
    probe->works++;
}

static bool probe_done(struct pool_job *job)
{
    struct probe *probe = (struct probe *)job;

    probe->dones++;
    return probe->is_costly;
}

static void probe_release(struct pool_job *job)
{
    ((struct probe *)job)->releases++;
}

static void submit_to(enum pool_queue queue, struct probe *probe, struct pool *pool,
                      struct event_base *base, bool may_end)
{
    *probe =
        (struct probe){.job = {.work = probe_work, .done = probe_done, .release = probe_release}};
    assert_int_equal(sem_init(&probe->has_begun, 0, 0) | sem_init(&probe->may_end, 0, may_end), 0);
    assert_true(pool_attach(pool, base, &probe->job));
    pool_submit(&probe->job, queue);
}

static void submit(struct probe *probe, struct pool *pool, struct event_base *base, bool may_end)
{
    submit_to(POOL_BEGINNING, probe, pool, base, may_end);
}

static void expect_calls(struct probe *probe, int works, int dones, int releases)
{
    assert_int_equal(probe->works, works);
    assert_int_equal(probe->dones, dones);
    assert_int_equal(probe->releases, releases);
}

static void test_a_job_can_be_detached_at_any_moment(void **state)
{
    struct event_base *base = event_base_new();
    struct pool *pool = pool_new();
    struct probe ended, running, waiting;

    (void)state;
    submit(&ended, pool, base, true);
    submit(&running, pool, base, false);
    submit(&waiting, pool, base, true);
    (void)sem_wait(&running.has_begun);
    pool_detach(&ended.job);
    pool_detach(&running.job);
    pool_detach(&waiting.job);
    assert_int_equal(event_base_loop(base, EVLOOP_NONBLOCK), 1); /* it has no event left */
    event_base_free(base);
    expect_calls(&running, 0, 0, 0);
    (void)sem_post(&running.may_end);
    pool_close(pool);
    expect_calls(&ended, 1, 0, 1);
    expect_calls(&running, 1, 0, 1);
    expect_calls(&waiting, 0, 0, 1);
}

static void test_only_jobs_whose_end_costs_take_several_turns(void **state)
{
    enum { JOBS = 20 };
    struct event_base *base = event_base_new();
    struct pool *pool = pool_new();
    struct probe probes[JOBS];

    (void)state;
    for (int i = 0; i < JOBS; i++) {
        submit(&probes[i], pool, base, true);
        probes[i].is_costly = i >= JOBS / 2;
    }
    (void)sem_wait(&probes[JOBS - 1].has_begun);
    (void)event_base_loop(base, EVLOOP_ONCE);
    expect_calls(&probes[JOBS / 2], 1, 1, 0);
    expect_calls(&probes[JOBS - 2], 1, 0, 0);
    while (probes[JOBS - 1].dones == 0)
        (void)event_base_loop(base, EVLOOP_ONCE);
    pool_close(pool); /* before libevent has freed the last connections */
    for (int i = 0; i < JOBS; i++) {
        pool_detach(&probes[i].job);
        expect_calls(&probes[i], 1, 1, 1);
    }
    event_base_free(base);
}

static void get_past_a_crowd(enum pool_queue crowded, enum pool_queue other)
{
    enum { JOBS = 4 };
    struct event_base *base = event_base_new();
    struct pool *pool = pool_new();
    struct probe crowd[JOBS], late;

    for (int i = 0; i < JOBS; i++)
        submit_to(crowded, &crowd[i], pool, base, false);
    (void)sem_wait(&crowd[0].has_begun);
    submit_to(other, &late, pool, base, true);
    (void)sem_post(&crowd[0].may_end);
    (void)sem_wait(&crowd[1].has_begun);
    assert_int_equal(late.works, 1);
    pool_detach(&late.job);
    for (int i = 0; i < JOBS; i++)
        pool_detach(&crowd[i].job);
    (void)sem_post(&crowd[1].may_end);
    pool_close(pool);
    event_base_free(base);
}

static void test_no_queue_waits_for_the_crowd_in_the_other(void **state)
{
    (void)state;
    get_past_a_crowd(POOL_BEGINNING, POOL_ENDING);
    get_past_a_crowd(POOL_ENDING, POOL_BEGINNING);
}

static void test_two_loops_get_two_threads(void **state)
{
    struct event_base *bases[2] = {event_base_new(), event_base_new()};
    struct pool *pool = pool_new();
    struct probe probes[2];

    (void)state;
    for (int i = 0; i < 2; i++) {
        submit(&probes[i], pool, bases[i], false);
        (void)sem_wait(&probes[i].has_begun);
        assert_false(pthread_equal(probes[i].worker, pthread_self()));
    }
    for (int i = 0; i < 2; i++)
        (void)sem_post(&probes[i].may_end);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(probes[i].dones, 0);
        (void)event_base_loop(bases[i], EVLOOP_ONCE);
        expect_calls(&probes[i], 1, 1, 0);
        pool_detach(&probes[i].job);
        event_base_free(bases[i]);
    }
    pool_close(pool);
}

/* --- handshakes in the pool --- */

static void test_the_loop_does_not_compute_the_handshake_of_a_client(void **state)
{
    struct tls_options options = options_of("n1");
    struct dkv_transport *transport = open_transport(&options);

    (void)state;
    tls_allocations = 0;
    tls_allocations_elsewhere = 0;
    expect_stranger_welcome(transport, DKV_ROLE_HTTP_SERVER, &(struct stranger){0}, "", "");
    assert_in_range(tls_allocations, 0, 10);
    assert_in_range(tls_allocations_elsewhere, 100, 100000);
    tls_allocations_elsewhere = 0;
    expect_stranger_welcome(transport, DKV_ROLE_PEER_SERVER, &(struct stranger){.cert = "n2"}, "",
                            "n2");
    assert_int_equal(tls_allocations_elsewhere, 0);
    transport->ops->close(transport);
}

static void test_the_loop_computes_it_if_the_pool_gets_no_descriptor(void **state)
{
    struct tls_options options = options_of("n1");
    struct dkv_transport *transport = open_transport(&options);
    struct event_base *base = event_base_new();
    struct rlimit limit;
    struct meeting m;
    int fds[2], next;

    (void)state;
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, fds), 0);
    next = dup(fds[0]);
    (void)close(next);
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &limit), 0);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){(rlim_t)next, limit.rlim_max}), 0);
    begin_meeting_on(&m, transport, DKV_ROLE_HTTP_SERVER, base, fds[0]);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &limit), 0);
    tls_allocations = 0;
    (void)stranger_greets(&(struct stranger){0}, fds[1], base, &m.is_over);
    assert_true(m.is_connected);
    assert_in_range(tls_allocations, 100, 100000);
    part(&m);
    transport->ops->close(transport);
}

static bool is_readable(int fd, int wait_ms)
{
    return poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, wait_ms) == 1;
}

static int count_descriptors(void)
{
    DIR *all = opendir("/proc/self/fd");
    int count = 0;

    assert_non_null(all);
    while (readdir(all) != NULL)
        count++;
    (void)closedir(all);
    return count;
}

static void test_a_crowd_can_be_freed_in_the_middle_of_its_handshakes(void **state)
{
    enum { CROWD = 100 };
    static struct meeting all[CROWD];
    struct tls_options options = options_of("rsa");
    int before = count_descriptors(), fds[CROWD];
    struct dkv_transport *transport = open_transport(&options);
    struct event_base *base = event_base_new();
    unsigned char hello[HELLO_MAX];
    size_t len = stranger_hello(false, hello);

    (void)state;
    for (int i = 0; i < CROWD; i++) {
        fds[i] = begin_meeting(&all[i], transport, DKV_ROLE_HTTP_SERVER, base);
        assert_int_equal(write(fds[i], hello, len), len);
    }
    while (!is_readable(fds[CROWD / 10], 0))
        (void)event_base_loop(base, EVLOOP_NONBLOCK);
    for (int i = 0; i < CROWD; i++)
        bufferevent_free(all[i].bev);
    event_base_free(base);
    transport->ops->close(transport);
    for (int i = 0; i < CROWD; i++) {
        assert_false(all[i].is_over);
        (void)close(fds[i]);
    }
    assert_int_equal(count_descriptors(), before);
}

/* Two jobs of the test are the crowd. */
static void test_who_has_been_answered_does_not_wait_behind_a_crowd_again(void **state)
{
    struct tls_options options = options_of("n1");
    struct dkv_transport *transport = open_transport(&options);
    struct pool *pool = ((struct tls_transport *)(void *)transport)->pool;
    struct event_base *base = event_base_new();
    unsigned char hello[HELLO_MAX];
    size_t len = stranger_hello(false, hello);
    struct probe first, second;
    struct meeting m;
    int fd = begin_meeting(&m, transport, DKV_ROLE_HTTP_SERVER, base);

    (void)state;
    assert_int_equal(write(fd, hello, len), len);
    (void)event_base_loop(base, EVLOOP_ONCE);
    submit(&first, pool, base, false);
    submit(&second, pool, base, false);
    (void)sem_wait(&first.has_begun);
    (void)event_base_loop(base, EVLOOP_ONCE); /* the first step is over */
    assert_int_equal(write(fd, "short", 5), 5);
    (void)event_base_loop(base, EVLOOP_ONCE);
    (void)sem_post(&first.may_end);
    (void)sem_wait(&second.has_begun);
    (void)event_base_loop(base, EVLOOP_ONCE);
    assert_true(m.is_over);
    pool_detach(&first.job);
    pool_detach(&second.job);
    (void)sem_post(&second.may_end);
    (void)close(fd);
    part(&m);
    transport->ops->close(transport);
}

static void free_bev(evutil_socket_t fd, short what, void *arg)
{
    (void)fd;
    (void)what;
    bufferevent_free(arg);
}

/* The loop calls the owner first, then the pool, and then libevent frees the connection. */
static void test_a_step_may_end_in_the_turn_in_which_its_connection_is_freed(void **state)
{
    struct tls_options options = options_of("n1");
    struct dkv_transport *transport = open_transport(&options);
    struct event_base *base = event_base_new();
    unsigned char hello[HELLO_MAX];
    size_t len = stranger_hello(false, hello);
    struct meeting m[2];
    int fds[2];

    (void)state;
    for (int i = 0; i < 2; i++) {
        fds[i] = begin_meeting(&m[i], transport, DKV_ROLE_HTTP_SERVER, base);
        assert_int_equal(write(fds[i], hello, len), len);
    }
    (void)event_base_loop(base, EVLOOP_ONCE);
    assert_true(is_readable(fds[0], PATIENCE_MS) && is_readable(fds[1], PATIENCE_MS));
    for (int i = 0; i < 2; i++)
        assert_int_equal(event_base_once(base, -1, EV_TIMEOUT, free_bev, m[i].bev, NULL), 0);
    (void)event_base_dispatch(base);
    event_base_free(base);
    transport->ops->close(transport);
    for (int i = 0; i < 2; i++) {
        while (read(fds[i], hello, sizeof(hello)) > 0)
            continue;
        (void)close(fds[i]);
    }
}

/* --- a slow hello --- */

/* Over TCP, because other sockets do not know SO_RCVLOWAT.  Answers the other end. */
static int begin_over_tcp(struct meeting *m, struct dkv_transport *transport, int role)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    int listener = socket(AF_INET, SOCK_STREAM, 0), fd = socket(AF_INET, SOCK_STREAM, 0), on = 1;
    socklen_t len = sizeof(address);

    assert_int_equal(bind(listener, (struct sockaddr *)&address, len), 0);
    assert_int_equal(listen(listener, 1), 0);
    assert_int_equal(getsockname(listener, (struct sockaddr *)&address, &len), 0);
    assert_int_equal(connect(fd, (struct sockaddr *)&address, len), 0);
    assert_int_equal(setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on)), 0);
    begin_meeting_on(m, transport, role, event_base_new(), accept(listener, NULL, NULL));
    (void)close(listener);
    return fd;
}

/* Answers how often the socket of the meeting was readable.  No byte is read from it. */
static int drip(struct meeting *m, int fd, const unsigned char *bytes, size_t len)
{
    int own = (int)bufferevent_getfd(m->bev), wakes = 0, there = 0;

    for (size_t i = 0; i < len; i++) {
        assert_int_equal(write(fd, bytes + i, 1), 1);
        for (int ms = 0; ioctl(own, FIONREAD, &there) == 0 && (size_t)there <= i; ms++) {
            assert_in_range(ms, 0, PATIENCE_MS / 4);
            (void)poll(NULL, 0, 1);
        }
        if (is_readable(own, 0)) {
            wakes++;
            (void)event_base_loop(m->base, EVLOOP_ONCE);
        }
    }
    return wakes;
}

static void meet_slowly(int role, bool leaves)
{
    struct tls_options options = options_of("n1");
    unsigned char hello[HELLO_MAX];
    size_t len = stranger_hello(false, hello);
    struct meeting m;
    int fd = begin_over_tcp(&m, open_transport(&options), role);

    assert_int_equal(drip(&m, fd, hello, len - 1), 2);
    if (!leaves) {
        assert_int_equal(write(fd, hello + len - 1, 1), 1);
        (void)event_base_loop(m.base, EVLOOP_ONCE);
        assert_true(is_readable(fd, PATIENCE_MS));
        assert_int_equal(write(fd, "short", 5), 5); /* now each byte is read again */
    } else {
        (void)shutdown(fd, SHUT_WR);
    }
    while (!m.is_over)
        (void)event_base_loop(m.base, EVLOOP_ONCE);
    expect_text(m.why.text, leaves ? "closed the connection during the handshake" : "speak TLS");
    (void)close(fd);
    part(&m);
    m.transport->ops->close(m.transport);
}

static void test_a_slow_hello_wakes_the_loop_three_times(void **state)
{
    (void)state;
    meet_slowly(DKV_ROLE_HTTP_SERVER, false);
    meet_slowly(DKV_ROLE_PEER_SERVER, false);
}

static void test_who_leaves_in_the_middle_of_his_hello_is_noticed(void **state)
{
    (void)state;
    meet_slowly(DKV_ROLE_HTTP_SERVER, true);
    meet_slowly(DKV_ROLE_PEER_SERVER, true);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_job_can_be_detached_at_any_moment),
        cmocka_unit_test(test_only_jobs_whose_end_costs_take_several_turns),
        cmocka_unit_test(test_no_queue_waits_for_the_crowd_in_the_other),
        cmocka_unit_test(test_two_loops_get_two_threads),
        cmocka_unit_test(test_the_loop_does_not_compute_the_handshake_of_a_client),
        cmocka_unit_test(test_the_loop_computes_it_if_the_pool_gets_no_descriptor),
        cmocka_unit_test(test_a_crowd_can_be_freed_in_the_middle_of_its_handshakes),
        cmocka_unit_test(test_who_has_been_answered_does_not_wait_behind_a_crowd_again),
        cmocka_unit_test(test_a_step_may_end_in_the_turn_in_which_its_connection_is_freed),
        cmocka_unit_test(test_a_slow_hello_wakes_the_loop_three_times),
        cmocka_unit_test(test_who_leaves_in_the_middle_of_his_hello_is_noticed),
    };

    tls_count_allocations();
    return cmocka_run_group_tests(tests, make_all, NULL);
}
