/* What the simulator's host keeps of its storage when its process ends in the middle of its work. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "replicas.h"
#include "world.h"

static void ignore(struct apply_job *job)
{
    (void)job;
}

/* Leaves a write that is applied but not synced, a second one that waits, and a sync behind it. */
static struct host *leave_work(struct replicas *all)
{
    static struct client_write applied, waiting;
    static struct apply_job sync;
    struct host *host = &all->nodes[replicas_leader(all)];

    replicas_write(all, 0, &applied, "applied", "value");
    replicas_settle(all);
    assert_answer(&applied, DKV_OK);
    assert_true(host->synced->index < host->store->index);
    host->is_storage_slow = true;
    replicas_write(all, 0, &waiting, "waiting", "value");
    replicas_run(all, T_US);
    assert_false(list_is_empty(&host->applies));
    sync = (struct apply_job){.kind = APPLY_SYNC, .done = ignore};
    host_apply(host, &sync);
    return host;
}

static void test_a_kill_keeps_what_was_applied_and_syncs_nothing(void **state)
{
    struct replicas *all = *state;
    struct host *host = leave_work(all);
    raft_index applied = host->store->index, synced = host->synced->index;

    node_halt(all->world->nodes[0], END_KILL, FS_MEM_KEEP_ALL, 0);
    assert_int_equal(host->store->index, applied);
    assert_int_equal(host->synced->index, synced);
}

static void test_a_power_cut_loses_what_was_not_synced(void **state)
{
    struct replicas *all = *state;
    struct host *host = leave_work(all);
    raft_index synced = host->synced->index;

    replicas_power_cut(all, 0, FS_MEM_LOSE_ALL, 1);
    assert_int_equal(host->store->index, synced);
    assert_int_equal(host->synced->index, synced);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        ONE_DURABLE(test_a_kill_keeps_what_was_applied_and_syncs_nothing),
        ONE_DURABLE(test_a_power_cut_loses_what_was_not_synced),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
