/* The history window as a part of the node: its lock, and waking the threads that follow it. */
#include "node/node_private.h"
#include "replica/history/history.h"

static void lock(void *ctx)
{
    (void)pthread_mutex_lock(ctx);
}

static void unlock(void *ctx)
{
    (void)pthread_mutex_unlock(ctx);
}

void node__open_history(struct node *n, struct kv_history_hooks *hooks_out)
{
    const struct history_config config = {.max_bytes = n->settings->history.max_size,
                                          .lock = lock,
                                          .unlock = unlock,
                                          .ctx = &n->history_lock};

    (void)pthread_mutex_init(&n->history_lock, NULL);
    n->history = history_new(&config);
    history_hooks(n->history, hooks_out);
}

void node__close_history(struct node *n)
{
    if (n->history == NULL)
        return;
    history_free(&n->history);
    (void)pthread_mutex_destroy(&n->history_lock);
}

/* The applier wakes the Raft thread after each job anyway, so the window itself wakes nobody. */
void node__wake_followers(struct node *n)
{
    uint64_t version = history_version(n->history);

    if (version == n->history_version)
        return;
    n->history_version = version;
    for (size_t i = 0; i < n->workers_count; i++)
        worker_history_moved(n->workers[i]);
}
