#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/fd_remove.h"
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

struct removal {
    struct env_job job;
    char path[32];
    bool is_done;
};

static void remove_file(struct env_job *job)
{
    (void)fd_remove_gradually(AT_FDCWD, container_of(job, struct removal, job)->path);
}

static void on_removed(struct env_job *job)
{
    container_of(job, struct removal, job)->is_done = true;
}

/* ENV_QUEUE_COUNT stands for the Raft thread. */
static void check_removal(struct env *env, enum env_queue queue)
{
    enum { SIZE = 260 << 20 };
    struct removal removal = {.job = {.work = remove_file, .done = on_removed},
                              .path = "/tmp/dkv-removal-XXXXXX"};
    int fd = mkstemp(removal.path), observer = open(removal.path, O_PATH);
    bool has_leases = fcntl(fd, F_SETLEASE, F_WRLCK) == 0;
    struct stat st;

    assert_int_equal(ftruncate(fd, SIZE), 0);
    close(fd);
    if (queue == ENV_QUEUE_COUNT) {
        remove_file(&removal.job);
    } else {
        env->ops->submit(env, queue, &removal.job);
        while (!removal.is_done)
            (void)job_thread_complete(daemon_env_mailbox(env));
    }
    assert_int_equal(fstat(observer, &st), 0);
    close(observer);
    assert_int_equal(st.st_nlink, 0);
    assert_int_equal(st.st_size < SIZE, has_leases && queue == ENV_QUEUE_SNAPSHOTS);
}

static void only_the_snapshot_thread_removes_gradually(void **state)
{
    struct dkv_error err;
    struct env *env;

    (void)state;
    assert_int_equal(daemon_env_open(NULL, &env, &err), DKV_OK);
    for (enum env_queue queue = 0; queue <= ENV_QUEUE_COUNT; queue++)
        check_removal(env, queue);
    daemon_env_close(&env);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(only_the_snapshot_thread_removes_gradually),
                                       cmocka_unit_test(test_each_job_is_done_or_dropped_once)};

    return cmocka_run_group_tests_name("daemon_env", tests, NULL, NULL);
}
