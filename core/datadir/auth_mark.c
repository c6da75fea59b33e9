#include "datadir/auth_mark.h"

#include "datadir/internal.h"

#define FILE_NAME "AUTH"

enum { RETRY_US = 1000 * 1000 };

void auth_mark_read(struct auth_mark *mark, struct fs *fs)
{
    char text[2];

    mark->is_set =
        fs != NULL && datadir__read_text(fs, FILE_NAME, text, sizeof(text)) != DKV_ENOENT;
}

static void toggle(struct env_job *job)
{
    struct auth_mark *mark = container_of(job, struct auth_mark, job);
    struct fs *fs = mark->env->fs;

    mark->status =
        mark->is_set ? fs->ops->remove(fs, FILE_NAME) : datadir__write_text(fs, FILE_NAME, "");
}

static void on_toggled(struct env_job *job)
{
    struct auth_mark *mark = container_of(job, struct auth_mark, job);

    mark->is_busy = false;
    if (mark->status == DKV_OK || (mark->is_set && mark->status == DKV_ENOENT))
        mark->is_set = !mark->is_set;
    else
        mark->retry_us = mark->env->ops->now_us(mark->env) + RETRY_US;
}

void auth_mark_store(struct auth_mark *mark, struct env *env, bool is_set)
{
    if (mark->is_busy || mark->is_set == is_set || env->fs == NULL ||
        env->ops->now_us(env) < mark->retry_us)
        return;
    mark->env = env;
    mark->is_busy = true;
    mark->job = (struct env_job){.work = toggle, .done = on_toggled};
    env->ops->submit(env, ENV_QUEUE_BACKGROUND, &mark->job);
}
