/* The raft loop: everything that is ready is handled, then once for all of it the replica turns,
 * and what that gave is sent. */
#include <signal.h>
#include <string.h>

#include "base/assert.h"
#include "base/clock.h"
#include "base/exit_codes.h"
#include "base/job_thread.h"
#include "base/log.h"
#include "base/minmax.h"
#include "os/notify.h"
#include "node/node_private.h"
#include "node/serve/memory_sample.h"
#include "overload/overload.h"
#include "plugin/host.h"
#include "replica/archive/stop.h"

enum {
    RESIGN_US = 2 * 1000 * 1000,
    DRAIN_US = 8 * 1000 * 1000,
    EXTRA_WAIT_MAX_US = 15 * 1000 * 1000, /* for each of the two, on slow disks and lines */
    DAMAGED_TWICE_US = 600 * 1000 * 1000,
    TURNS_MAX = 8
};

/* --- stopping --- */

static void drain(struct node *n)
{
    n->stop = NODE_DRAINING;
    n->stop_deadline_us = clock_now_us() + DRAIN_US;
    if (n->rest != NULL)
        rest_drain(n->rest);
    for (size_t i = 0; i < n->workers_count; i++)
        worker_drain(n->workers[i]);
}

static bool is_drained(const struct node *n)
{
    for (size_t i = 0; i < n->workers_count; i++) {
        if (!worker_is_drained(n->workers[i]))
            return false;
    }
    /* Peers that relayed a write here while this node led wait for its answer. */
    return (n->rest == NULL || rest_is_drained(n->rest)) && !replica_has_writes(n->replica) &&
           !replica_is_flushing(n->replica);
}

static void flush(struct node *n);

/* A node restarts in its process because it cannot apply entries as it is, as with a storage that
 * was lost.  Requests that wait for that would keep the ports closed until they time out. */
static void cancel_what_needs_the_restart(struct node *n)
{
    if (!n->life->begins_again || replica_has_relayed_writes(n->replica))
        return;
    replica_cancel(n->replica);
    flush(n);
}

/* The raft loop goes on meanwhile: what is under way needs it. */
static void go_on_stopping(struct node *n)
{
    uint64_t extra_us = min_u64(replica_extra_wait_us(n->replica), EXTRA_WAIT_MAX_US);
    bool is_late = clock_now_us() >= n->stop_deadline_us + extra_us;

    if (n->stop == NODE_RESIGNING && (replica_resign(n->replica) || is_late)) {
        drain(n);
        is_late = false;
    }
    if (n->stop == NODE_DRAINING)
        cancel_what_needs_the_restart(n);
    if (n->stop == NODE_DRAINING && (is_late || is_drained(n))) {
        if (!is_drained(n))
            log_warn("node", "node.stopped_late", "shutting down with requests still in flight",
                     LOG_U64("waited_ms", (DRAIN_US + extra_us) / 1000), LOG_END);
        n->stop = NODE_QUIESCING;
    }
    /* A log that is being written gets no seal, and the next start would take that for a crash. */
    if (n->stop == NODE_QUIESCING && (replica_quiesce(n->replica) || is_late))
        n->stop = NODE_STOPPED;
}

static void begin_stop(struct node *n, int exit_code)
{
    n->exit_code = exit_code;
    n->stop = NODE_RESIGNING;
    n->stop_deadline_us = clock_now_us() + RESIGN_US;
    if (n->admission != NULL)
        admission_stop(n->admission);
}

void node__stop(struct node *n, int exit_code)
{
    bool is_first = n->stop == NODE_RUNNING || n->life->begins_again;

    n->life->begins_again = n->begins_anew = false;
    host_say_stopping();
    if (!is_first) {
        /* A front end that is not draining would repeat the requests that the stop cancels. */
        if (n->stop == NODE_RESIGNING)
            drain(n);
        n->stop = NODE_STOPPED; /* asked twice: now */
        return;
    }
    begin_stop(n, exit_code);
    notify_stopping();
    notify_extend_begin();
}

void node__begin_again(struct node *n)
{
    if (n->stop != NODE_RUNNING)
        return;
    n->life->begins_again = true;
    begin_stop(n, EXIT_CODE_OK);
}

/* The disk or the memory of a machine on which it happens again at once is not to be trusted, and who
 * rebuilds for ever serves nobody. */
void node__begin_anew(struct node *n)
{
    uint64_t now_us = clock_now_us();

    if (n->stop != NODE_RUNNING)
        return;
    if (n->life->damaged_us != 0 && now_us < n->life->damaged_us + DAMAGED_TWICE_US) {
        log_fatal("storage", "storage.damaged_again",
                  "the storage is corrupted again, soon after it was rebuilt: look for errors of "
                  "the disk and of the memory of the machine that has it (with redis, that of the "
                  "server), before you start this node again",
                  LOG_END);
        node__stop(n, EXIT_CODE_DAMAGE);
        return;
    }
    n->life->damaged_us = now_us;
    n->begins_anew = true;
    node__begin_again(n);
}

static void on_stop_signal(evutil_socket_t number, short what, void *arg)
{
    struct node *n = arg;

    (void)what;
    log_info("node", "node.stopping", "shutting down", LOG_STR("signal", strsignal((int)number)),
             LOG_END);
    node__stop(n, 0);
}

static void on_reopen_signal(evutil_socket_t number, short what, void *arg)
{
    (void)number;
    (void)what;
    (void)arg;
    log_reopen();
}

/* Without a configuration file, SIGHUP means that the terminal has closed. */
static void on_hangup_signal(evutil_socket_t number, short what, void *arg)
{
    struct node *n = arg;

    if (conf_has_file(n->conf))
        node__reload(n);
    else
        on_stop_signal(number, what, arg);
}

/* nohup(1) asks for the hangup to be ignored, which a daemon without a file does. */
static bool wants_hangup(const struct node *n)
{
    struct sigaction old;

    return conf_has_file(n->conf) || sigaction(SIGHUP, NULL, &old) != 0 ||
           old.sa_handler != SIG_IGN;
}

/* --- jobs --- */

static void run_job(struct env_job *base)
{
    struct node_job *job = container_of(base, struct node_job, base);

    job->work(job->node);
}

static void end_job(struct env_job *base)
{
    struct node_job *job = container_of(base, struct node_job, base);

    job->is_busy = false;
    if (job->done != NULL)
        job->done(job->node);
}

void node__submit(struct node *n, enum env_queue queue, struct node_job *job,
                  void (*work)(struct node *n), void (*done)(struct node *n))
{
    dkv_assert(!job->is_busy);
    *job = (struct node_job){.base = {.work = run_job, .done = end_job},
                             .node = n,
                             .work = work,
                             .done = done,
                             .is_busy = true};
    n->env->ops->submit(n->env, queue, &job->base);
}

/* --- the loop --- */

static void on_wake(evutil_socket_t fd, short what, void *arg)
{
    (void)fd;
    (void)what;
    (void)arg; /* the loop looks at everything after every pass */
}

static bool take_mail(struct node *n)
{
    bool any = job_thread_complete(daemon_env_mailbox(n->env));

    any = applier_turn(n->applier) || any;
    return (n->workers_count > 0 && node__take_requests(n)) || any;
}

static void flush(struct node *n)
{
    if (n->links != NULL)
        links_flush(n->links);
    /* Idle workers take no sample, although replication can fill the memory. */
    if (n->rest != NULL)
        rest_flush(n->rest);
    else
        memory_sample_if_due(overload_pressure(n->life->overload), &n->settings->memory);
}

static bool sleep_on_mail(struct node *n)
{
    bool can_block = mailbox_sleep(daemon_env_mailbox(n->env));

    can_block = mailbox_sleep(applier_mailbox(n->applier)) && can_block;
    return (n->workers_count == 0 || mailbox_sleep(&n->from_workers)) && can_block;
}

static void arm_timer(struct node *n, uint64_t deadline_us)
{
    uint64_t now_us = clock_now_us();
    uint64_t wait_us = deadline_us > now_us ? deadline_us - now_us : 0;
    struct timeval tv = {.tv_sec = (time_t)(wait_us / 1000000),
                         .tv_usec = (suseconds_t)(wait_us % 1000000)};

    (void)event_add(n->timer, &tv);
}

/* The mail that was taken last may have brought a new table of tokens. */
static void turn_replica(struct node *n)
{
    node__watch_access(n);
    replica_turn(n->replica);
}

static void turn(struct node *n)
{
    uint64_t deadline_us;
    bool can_block;
    int turns = 0;

    (void)take_mail(n);
    node__watch_storage(n);
    turn_replica(n);
    /* Storage on this thread, or a cluster of one, often has the answer at once. */
    for (; turns < TURNS_MAX && (take_mail(n) || replica_deadline_us(n->replica) == 0); turns++)
        turn_replica(n);
    node__record_revoked(n);
    node__follow_members(n);
    node__publish(n);
    node__wake_followers(n);
    node__tell_role(n);
    node__store_urls(n);
    node__monitor(n);
    flush(n);
    if (n->stop != NODE_RUNNING)
        go_on_stopping(n);
    deadline_us = replica_deadline_us(n->replica);
    /* The last turn may have left a job for the storage on this thread, which no event announces. */
    can_block = sleep_on_mail(n) && deadline_us != 0 && turns < TURNS_MAX;
    if (can_block)
        arm_timer(n, deadline_us);
    (void)event_base_loop(n->base, EVLOOP_ONCE | (can_block ? 0 : EVLOOP_NONBLOCK));
}

/* Between two lives of a node nobody listens to signals, and they would end the process. They wait for the
 * loop of the next life, or for who opens the storage. */
static void mask_signals(int how)
{
    sigset_t set;

    sigemptyset(&set);
    sigaddset(&set, SIGTERM);
    sigaddset(&set, SIGINT);
    sigaddset(&set, SIGHUP);
    sigaddset(&set, SIGUSR1);
    (void)pthread_sigmask(how, &set, NULL);
}

/* libevent catches a signal at once, and tells of it in its next turn. */
void node__hear_signals(struct node *n)
{
    mask_signals(SIG_BLOCK);
    (void)event_base_loop(n->base, EVLOOP_ONCE | EVLOOP_NONBLOCK);
}

static bool is_asked_to_stop_instead(struct node *n)
{
    node__hear_signals(n);
    if (n->life->begins_again)
        return false;
    mask_signals(SIG_UNBLOCK);
    return true;
}

void node__run_loop(struct node *n)
{
    replica_restart_hold(n->replica);
    do {
        while (n->stop != NODE_STOPPED)
            turn(n);
    } while (n->life->begins_again && is_asked_to_stop_instead(n));
}

/* --- opening and closing --- */

struct event_base *node__new_base(void)
{
    struct event_config *config = event_config_new();
    struct event_base *base;

    dkv_assert(config != NULL);
    (void)event_config_set_flag(config, EVENT_BASE_FLAG_NOLOCK);
    base = event_base_new_with_config(config);
    event_config_free(config);
    dkv_assert(base != NULL);
    return base;
}

struct event *node__new_event(struct node *n, int fd, short what, event_callback_fn callback)
{
    struct event *event = event_new(n->base, fd, what, callback, n);

    dkv_assert(event != NULL && n->events_count < NODE_EVENTS_MAX);
    n->events[n->events_count++] = event;
    return event;
}

static void watch(struct node *n, int fd, short what, event_callback_fn callback)
{
    (void)event_add(node__new_event(n, fd, (short)(what | EV_PERSIST), callback), NULL);
}

void node__open_loop(struct node *n)
{
    n->timer = node__new_event(n, -1, 0, on_wake);
    watch(n, SIGTERM, EV_SIGNAL, on_stop_signal);
    watch(n, SIGINT, EV_SIGNAL, on_stop_signal);
    watch(n, SIGUSR1, EV_SIGNAL, on_reopen_signal);
    if (wants_hangup(n))
        watch(n, SIGHUP, EV_SIGNAL, on_hangup_signal);
    signal(SIGPIPE, SIG_IGN);
    mask_signals(SIG_UNBLOCK);
}

void node__watch_mail(struct node *n)
{
    watch(n, mailbox_fd(daemon_env_mailbox(n->env)), EV_READ, on_wake);
    watch(n, mailbox_fd(applier_mailbox(n->applier)), EV_READ, on_wake);
    watch(n, mailbox_fd(&n->from_workers), EV_READ, on_wake);
    if (n->is_storage_away)
        watch(n, opener_fd(n->life->opener), EV_READ, on_wake);
}

void node__close_loop(struct node *n)
{
    sigset_t pending;

    if (n->life->begins_again)
        mask_signals(SIG_BLOCK);
    /* The end of its event lets SIGHUP be ignored again, and that drops one that waits. */
    if (conf_has_file(n->conf) && sigpending(&pending) == 0 && sigismember(&pending, SIGHUP))
        n->life->wants_reload = true;
    while (n->events_count > 0)
        event_free(n->events[--n->events_count]);
    if (n->base != NULL && n->base != n->life->storage_base)
        event_base_free(n->base);
}
