#include "node/daemon_env.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/fd_remove.h"
#include "base/job_thread.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/rng.h"

struct daemon_env {
    struct env base;
    struct mailbox finished;
    struct job_thread queues[ENV_QUEUE_COUNT];
    struct env_job setup;
    struct rng rng; /* raft thread */
};

static const char *const queue_names[ENV_QUEUE_COUNT] = {
    [ENV_QUEUE_LOG] = "dkv-log",
    [ENV_QUEUE_BACKGROUND] = "dkv-background",
    [ENV_QUEUE_SNAPSHOTS] = "dkv-snapshots",
    [ENV_QUEUE_NAMES] = "dkv-names",
    [ENV_QUEUE_HISTORY] = "dkv-history",
    [ENV_QUEUE_ARCHIVE] = "dkv-archive",
};

static struct daemon_env *daemon_of(struct env *env)
{
    return container_of(env, struct daemon_env, base);
}

static uint64_t now_us(struct env *env)
{
    (void)env;
    return clock_now_us();
}

static uint64_t next_random(struct env *env)
{
    return rng_next(&daemon_of(env)->rng);
}

static void submit(struct env *env, enum env_queue queue, struct env_job *job)
{
    job_thread_submit(&daemon_of(env)->queues[queue], job);
}

static void fail_stop(struct env *env, int exit_code, const char *why)
{
    (void)env;
    log_fatal("node", "node.fail_stop", "the node cannot go on and stops", LOG_STR("err", why),
              LOG_I64("exit_code", exit_code), LOG_END);
    log_flush(1000);
    _exit(exit_code);
}

static const struct env_ops daemon_ops = {
    .now_us = now_us, .random = next_random, .submit = submit, .fail_stop = fail_stop};

static void allow_pauses(struct env_job *job)
{
    (void)job;
    fd_remove_allow_pauses();
}

static void do_nothing(struct env_job *job)
{
    (void)job;
}

int daemon_env_open(struct fs *fs, struct env **env_out, struct dkv_error *err)
{
    struct daemon_env *env = xcalloc(1, sizeof(*env));
    uint64_t seed;
    int status, started = 0;

    env->base = (struct env){.ops = &daemon_ops, .fs = fs};
    if (getrandom(&seed, sizeof(seed), 0) != (ssize_t)sizeof(seed)) {
        status = dkv_error_set(err, DKV_EIO, "getrandom: %s", strerror(errno));
        goto fail_env;
    }
    rng_init(&env->rng, seed);
    status = mailbox_open(&env->finished, err);
    if (status != DKV_OK)
        goto fail_env;
    for (; started < ENV_QUEUE_COUNT; started++) {
        status = job_thread_start(&env->queues[started], queue_names[started], &env->finished, err);
        if (status != DKV_OK)
            goto fail_queues;
    }
    /* Other threads remove large files too, but writes or heartbeats wait for them. */
    env->setup = (struct env_job){.work = allow_pauses, .done = do_nothing};
    submit(&env->base, ENV_QUEUE_SNAPSHOTS, &env->setup);
    *env_out = &env->base;
    return DKV_OK;

fail_queues:
    while (started-- > 0)
        job_thread_stop(&env->queues[started]);
    mailbox_close(&env->finished);
fail_env:
    free(env);
    return status;
}

void daemon_env_close(struct env **env)
{
    struct daemon_env *e;

    if (*env == NULL)
        return;
    e = daemon_of(*env);
    *env = NULL;
    for (int i = 0; i < ENV_QUEUE_COUNT; i++)
        job_thread_stop(&e->queues[i]);
    job_thread_drop(&e->finished);
    mailbox_close(&e->finished);
    free(e);
}

struct mailbox *daemon_env_mailbox(struct env *env)
{
    return &daemon_of(env)->finished;
}
