#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/job_thread.h"
#include "node/daemon_env.h"

struct counted {
    struct env_job job;
    unsigned ends;
};

static void work(struct env_job *job)
{
    (void)job;
}

static void end(struct env_job *job)
{
    container_of(job, struct counted, job)->ends++;
}

/* Some are done, some are finished, and some have not begun when the node stops. */
static void test_each_job_is_done_or_dropped_once(void **state)
{
    enum { JOBS = 2000 };
    static struct counted jobs[JOBS];
    struct dkv_error err;
    struct env *env;

    (void)state;
    assert_int_equal(daemon_env_open(NULL, &env, &err), DKV_OK);
    for (int i = 0; i < JOBS; i++) {
        jobs[i].job = (struct env_job){.work = work, .done = end, .drop = end};
        env->ops->submit(env, (enum env_queue)(i % ENV_QUEUE_COUNT), &jobs[i].job);
        if (i == JOBS / 2)
            (void)job_thread_complete(daemon_env_mailbox(env));
    }
    daemon_env_close(&env);
    for (int i = 0; i < JOBS; i++)
        assert_int_equal(jobs[i].ends, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_each_job_is_done_or_dropped_once)};

    return cmocka_run_group_tests_name("daemon_env", tests, NULL, NULL);
}
