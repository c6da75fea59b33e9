/* `dkv-pod run`: the first process of a pod.  It runs dkvd, and lets the members follow `replicas`.
 *
 * A member leaves only if its ordinal is beyond a `replicas` that has just been read, and that is
 * not 0.  Neither a stop nor a time-out removes one.  A healthy pod asks Kubernetes only when it
 * starts and when it stops. */
#include <signal.h>
#include <string.h>
#include <sys/file.h>
#include <sys/wait.h>

#include "base/assert.h"
#include "base/clock.h"
#include "cli/init/kubernetes.h"
#include "cli/pod/api.h"
#include "cli/pod/archive_keys.h"
#include "cli/pod/daemon.h"
#include "cli/pod/endpoints.h"
#include "cli/pod/members.h"
#include "cli/pod/statefulset.h"

enum {
    POLL_S = 3,
    REMOVAL_S = 20,        /* A node hears of its removal when it connects again. */
    DRAIN_S = 10,          /* The proxies of a Service learn late that a pod stops. */
    DNS_PATIENCE_S = 40,   /* DNS caches keep a pod's old address for 30 s. */
    STOP_PATIENCE_S = 100, /* The chart's grace period is 120 s, and dkvd needs the rest. */
    API_PATIENCE_S = 30    /* A pod that stops waits so long to learn whether it must leave. */
};

struct supervisor {
    struct pod pod;
    sigset_t signals;
    int pause_lock, running_lock;
    pid_t child;      /* 0 while dkvd does not run */
    int exit;         /* of the last dkvd */
    int started_with; /* the replicas in its cluster.peers */
    bool may_bootstrap, is_stopping;
    struct statefulset_failure failure; /* of the last request for the replicas */
};

/* --- dkvd --- */

/* As the first process, it also inherits the orphans of `kubectl exec`. */
static void reap(struct supervisor *s)
{
    int status;

    for (pid_t pid; (pid = waitpid(-1, &status, WNOHANG)) > 0;) {
        if (pid != s->child)
            continue;
        s->child = 0;
        s->exit = daemon_exit_code(status);
        (void)flock(s->running_lock, LOCK_UN);
    }
}

/* It returns early after a signal. */
static void await_signal(struct supervisor *s, int seconds)
{
    int number = sigtimedwait(&s->signals, NULL, &(struct timespec){.tv_sec = seconds});

    (void)archive_keys_update();
    if (number == SIGTERM || number == SIGINT)
        s->is_stopping = true;
    else if (number == SIGHUP && s->child != 0)
        (void)kill(s->child, SIGHUP);
    reap(s);
}

/* It returns early if dkvd exits. */
static void let_child_run(struct supervisor *s, unsigned seconds)
{
    uint64_t until_us = clock_now_us() + seconds * POD_SECOND_US;

    while (s->child != 0 && clock_now_us() < until_us)
        await_signal(s, 1);
}

static void stop_child(struct supervisor *s)
{
    dkv_assert(s->child >= 0);
    if (s->child != 0)
        (void)kill(s->child, SIGTERM);
    while (s->child != 0)
        await_signal(s, 1);
}

static bool is_paused(const struct supervisor *s)
{
    bool is_held = flock(s->pause_lock, LOCK_EX | LOCK_NB) != 0;

    (void)flock(s->pause_lock, LOCK_UN);
    return is_held;
}

/* --- members --- */

static int read_replicas(struct supervisor *s)
{
    return statefulset_replicas(&s->pod, &s->failure);
}

static bool must_leave(int ordinal, int replicas)
{
    return replicas > 0 && ordinal >= replicas;
}

/* The one with the highest ordinal, or an empty name. */
static const char *last_disconnected(const struct pod *pod, const json_t *node)
{
    const json_t *peers = json_object_get(node, "peers");
    const char *last = "";

    for (size_t i = 0; i < json_array_size(peers); i++) {
        const char *name = field_text(json_array_get(peers, i), "name");

        if (!field_is_true(json_array_get(peers, i), "connected") &&
            kubernetes_ordinal(pod->set, name) > kubernetes_ordinal(pod->set, last))
            last = name;
    }
    return last;
}

/* A pod that was down or was killed could not remove its own member. */
static void remove_dead_member(struct supervisor *s, const json_t *node)
{
    const char *name = last_disconnected(&s->pod, node);
    int ordinal = kubernetes_ordinal(s->pod.set, name);
    bool leads = field_is(node, "role", "leader");

    if (ordinal <= 0 || !field_exists(node, "identity") ||
        (!leads && field_exists(node, "leader")) || !must_leave(ordinal, read_replicas(s)))
        return;
    if (leads)
        (void)members_remove(name);
    else
        pod_log("%s is still a member, and its removal needs a quorum; if no leader is elected, "
                "scale to %d replicas first",
                name, ordinal + 1);
}

/* The ordinal of a claim that forbids a bootstrap, 0 if none does, or POD_UNKNOWN.  The nodes beyond
 * `replicas` cannot be asked, and may have the only data.  With an archive they matter only if they
 * may be a majority, which would fence the new cluster when it returns. */
static int find_blocking_claim(const struct pod *pod, int replicas)
{
    const char *restore = pod_variable("DKV_ARCHIVE_RESTORE");
    bool restores = strcmp(restore, "if-present") == 0 || strcmp(restore, "required") == 0;

    return statefulset_last_claim(pod, restores ? 2 * replicas : replicas, KUBERNETES_PODS);
}

/* Empty nodes bootstrap only with the same cluster.peers, which dkvd reads at its start. */
static bool has_outdated_settings(struct supervisor *s, const json_t *node)
{
    int replicas, claim;

    if (node == NULL || field_exists(node, "identity") || field_exists(node, "leader") ||
        field_u64(node, "last_log_index") > 0)
        return false;
    replicas = read_replicas(s);
    if (replicas <= s->pod.ordinal || (replicas == s->started_with && s->may_bootstrap))
        return false;
    claim = find_blocking_claim(&s->pod, replicas);
    if (claim > 0)
        pod_log("this empty node may join, but bootstraps no cluster while the claim data-%s-%d "
                "may have data; scale to "
                "%d replicas, or delete the claims beyond the replicas",
                s->pod.set, claim, claim + 1);
    if (claim != 0 && replicas == s->started_with)
        return false;
    pod_log("restarting dkvd, which is in no cluster yet, for %d replicas", replicas);
    return true;
}

/* Without a leader, a node may not know where `dkvctl status` can ask the others. */
static void update_endpoints(const struct supervisor *s, const json_t *node)
{
    int members = (int)json_array_size(json_object_get(node, "members"));

    if (field_exists(node, "leader"))
        endpoints_publish(&s->pod, 0);
    else
        endpoints_publish(&s->pod, field_exists(node, "identity") ? members : s->started_with);
}

/* Returns whether dkvd must be restarted. */
static bool reconcile(struct supervisor *s)
{
    json_t *node = members_ask_node();
    bool is_outdated = has_outdated_settings(s, node);

    update_endpoints(s, node);
    if (!is_outdated)
        remove_dead_member(s, node);
    json_decref(node);
    return is_outdated;
}

/* The node keeps voting until its removal is committed, or three could not become one.  If that
 * never happens, the kubelet ends the pod after its grace period.  Returns whether it has left. */
static bool leave_if_scaled_down(struct supervisor *s)
{
    uint64_t until_us = clock_now_us() + API_PATIENCE_S * POD_SECOND_US;

    for (; s->child != 0 && s->pod.ordinal > 0; await_signal(s, 1)) {
        int replicas = read_replicas(s);

        if (s->failure.is_transient && clock_now_us() < until_us)
            continue;
        if (!must_leave(s->pod.ordinal, replicas))
            return false;
        if (members_remove(s->pod.name)) {
            /* dkvd records its removal and exits.  Without that record, the claim could later join
             * only this very cluster, and not one that has started from the archive. */
            let_child_run(s, REMOVAL_S);
            return true;
        }
        (void)reconcile(s);
        until_us = clock_now_us() + API_PATIENCE_S * POD_SECOND_US;
    }
    return false;
}

/* --- the pod's life --- */

static bool start_child(struct supervisor *s, int replicas)
{
    dkv_assert(s->child == 0);
    (void)flock(s->running_lock, LOCK_EX);
    endpoints_choose_names(&s->pod);
    endpoints_publish(&s->pod, replicas);
    s->started_with = replicas;
    s->may_bootstrap = replicas != POD_UNKNOWN && find_blocking_claim(&s->pod, replicas) == 0;
    s->child = daemon_start(&s->pod, replicas, s->may_bootstrap);
    return s->child > 0;
}

/* A node beyond `replicas` would join again after its removal. */
static int await_start(struct supervisor *s)
{
    for (; !s->is_stopping; await_signal(s, 1)) {
        int replicas;

        if (is_paused(s))
            continue;
        replicas = read_replicas(s);
        if (replicas == POD_UNKNOWN || s->pod.ordinal < replicas)
            return replicas;
        pod_log("dkvd is not started, because the StatefulSet has %d replicas", replicas);
    }
    return POD_UNKNOWN;
}

/* Returns whether dkvd must be restarted. */
static bool watch_child(struct supervisor *s)
{
    for (;;) {
        await_signal(s, POLL_S);
        if (s->child == 0 || s->is_stopping)
            return false;
        if (is_paused(s) || reconcile(s))
            return true;
    }
}

/* Two pods that have just restarted may each still resolve the other's old address.  Both are ready,
 * but they are no quorum without this node. */
static void await_connections(struct supervisor *s)
{
    uint64_t until_us = clock_now_us() + DNS_PATIENCE_S * POD_SECOND_US;

    while (s->child != 0 && clock_now_us() < until_us && members_lack_connection(&s->pod)) {
        pod_log("dkvd keeps running until the other members are connected to each other");
        await_signal(s, 1);
    }
}

/* Two pods that stop together would each count on the other, so each decides in its own second. */
static void await_turn(const struct pod *pod, int replicas)
{
    uint64_t round_us =
        (uint64_t)(replicas > 0 && replicas < KUBERNETES_PODS ? replicas : KUBERNETES_PODS) *
        POD_SECOND_US;
    uint64_t since_us = (uint64_t)clock_wall_us() - (uint64_t)pod->ordinal * POD_SECOND_US;

    clock_sleep_us(round_us - since_us % round_us);
}

/* Unlike an eviction, a rollout or a deletion asks no disruption budget. */
static void await_quorum(struct supervisor *s, uint64_t until_us)
{
    for (bool was_needed = false; s->child != 0; await_signal(s, 0)) {
        int replicas = read_replicas(s);

        if (replicas == 0 || s->failure.is_uninstalled)
            return;
        if (must_leave(s->pod.ordinal, replicas) && leave_if_scaled_down(s))
            return;
        await_turn(&s->pod, replicas);
        if (members_need_node(&s->pod))
            was_needed = true;
        else if (was_needed) /* A member that has just returned may have reached only this node. */
            was_needed = members_lack_connection(&s->pod);
        else
            return;
        if (clock_now_us() >= until_us) {
            pod_log("the grace period ends, so dkvd stops although the quorum needs it");
            return;
        }
        pod_log("dkvd keeps running until the other members are a quorum without it");
        (void)reconcile(s);
    }
}

static int shut_down(struct supervisor *s)
{
    uint64_t until_us = clock_now_us() + STOP_PATIENCE_S * POD_SECOND_US;

    let_child_run(s, DRAIN_S);
    await_connections(s);
    if (!leave_if_scaled_down(s))
        await_quorum(s, until_us);
    stop_child(s);
    return s->exit;
}

int pod_run(void)
{
    struct supervisor s = {0};

    sigemptyset(&s.signals);
    sigaddset(&s.signals, SIGTERM);
    sigaddset(&s.signals, SIGINT);
    sigaddset(&s.signals, SIGHUP);
    sigaddset(&s.signals, SIGCHLD);
    sigprocmask(SIG_BLOCK, &s.signals, NULL);
    if (!api_is_configured() || !statefulset_identify(&s.pod))
        return CTL_USAGE;
    s.pause_lock = daemon_open_lock(DAEMON_PAUSE_LOCK);
    s.running_lock = daemon_open_lock(DAEMON_RUNNING_LOCK);
    if (s.pause_lock < 0 || s.running_lock < 0)
        return CTL_FAILED;
    for (;;) {
        int replicas = await_start(&s);

        if (s.is_stopping)
            return CTL_OK;
        if (!start_child(&s, replicas))
            return CTL_FAILED;
        if (!watch_child(&s))
            return shut_down(&s);
        stop_child(&s);
    }
}
