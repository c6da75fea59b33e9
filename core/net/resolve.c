#include "net/resolve.h"

#include <netdb.h>
#include <stdlib.h>

#include "base/address.h"
#include "base/error.h"
#include "base/mem.h"

struct resolve {
    struct env_job job;
    resolve_fn *done;
    void *ctx;
    struct address address;
    struct addrinfo *found; /* NULL: failed */
    struct dkv_error err;
};

static void work(struct env_job *job)
{
    struct resolve *r = container_of(job, struct resolve, job);

    (void)address_resolve(&r->address, false, &r->found, &r->err);
}

static void finish(struct resolve *r)
{
    if (r->done != NULL)
        r->done(r->ctx, r->found, r->err.text);
    else if (r->found != NULL)
        freeaddrinfo(r->found);
    free(r);
}

static void job_done(struct env_job *job)
{
    finish(container_of(job, struct resolve, job));
}

static void job_dropped(struct env_job *job)
{
    resolve_disown(container_of(job, struct resolve, job));
    job_done(job);
}

struct resolve *resolve_start(struct env *env, const char *host_port, resolve_fn *done, void *ctx)
{
    struct resolve *r = xcalloc(1, sizeof(*r));
    const char *wrong = address_parse(host_port, &r->address);

    r->done = done;
    r->ctx = ctx;
    if (wrong != NULL || address_resolve(&r->address, true, &r->found, &r->err) == DKV_OK) {
        if (wrong != NULL)
            (void)dkv_error_set(&r->err, DKV_EINVAL, "\"%s\" %s", host_port, wrong);
        finish(r);
        return NULL;
    }
    r->job = (struct env_job){.work = work, .done = job_done, .drop = job_dropped};
    env->ops->submit(env, ENV_QUEUE_NAMES, &r->job);
    return r;
}

void resolve_disown(struct resolve *resolve)
{
    resolve->done = NULL;
}
