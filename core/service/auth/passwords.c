/* A hash takes some 50 ms, so a few clients can fill the queue.  Logins from sources with fewer recent
 * attempts therefore go first, and push the others out of a full queue.  An attempt counts from its
 * arrival until a right password, because most of a flood is never hashed.  The logins of a source
 * that is slowed (access/logins.h) stay in the queue until they are due.
 *
 * A flood must also leave the CPU to other requests, so refusals wait for the next sweep.
 *
 * etcd's clients log in for each connection and stream, so right passwords are cached.  The cache is
 * asked only when a job's turn has come: otherwise a full queue would test guesses for free. */
#include "service/auth/passwords.h"

#include <string.h>

#include "base/mem.h"
#include "base/refusals.h"
#include "base/siphash.h"
#include "service/private.h"

enum {
    QUEUE_MAX = 256,
    REFUSED_MAX = 1024,
    SOURCES = 1 << 16,
    HALF_LIFE_US = 60 * 1000 * 1000,
    DELAY_MAX_US = 4000 * 1000,
    CACHED = 256
};

struct cached_secret {
    uint64_t tag[2];
    char secret[ACCESS_SECRET_LEN + 1]; /* empty: the slot is free */
};

struct passwords {
    struct service *service;
    struct service_password *waiting[QUEUE_MAX]; /* the oldest first */
    size_t count;
    struct list refused; /* operations */
    size_t refused_count;
    struct service_password *running;
    struct service_hash hash;
    uint64_t key[2];
    uint16_t by_address[SOURCES], by_pair[SOURCES]; /* attempts */
    uint64_t half_lives;
    struct cached_secret cache[CACHED];
};

static struct passwords *passwords_of(struct service *service)
{
    if (service->passwords == NULL) {
        struct passwords *p = xcalloc(1, sizeof(*p));

        service__random(service, p->key, sizeof(p->key));
        p->service = service;
        list_init(&p->refused);
        service->passwords = p;
    }
    return service->passwords;
}

void passwords__make_salt(const struct service *service, char salt_out[ACCESS_SALT_LEN + 1])
{
    service__random(service, salt_out, ACCESS_SALT_LEN);
    access_salt_encode(salt_out);
}

/* --- the order --- */

static struct access_logins *logins_of(const struct passwords *p)
{
    return access_guard_meters(p->service->backend->guard).logins;
}

static unsigned penalty_of(const struct passwords *p, const struct service_password *job)
{
    if (job->user == NULL)
        return 0;
    return (job->source.is_known ? 0u : p->by_address[job->source.address % SOURCES]) +
           p->by_pair[job->source.pair % SOURCES];
}

static void count_attempt(struct passwords *p, const struct access_login *source)
{
    uint64_t half_lives = service__now_us(p->service) / HALF_LIFE_US;
    uint64_t shift = min_u64(half_lives - p->half_lives, 16);

    p->half_lives = half_lives;
    for (size_t i = 0; shift > 0 && i < SOURCES; i++) {
        p->by_address[i] = (uint16_t)(p->by_address[i] >> shift);
        p->by_pair[i] = (uint16_t)(p->by_pair[i] >> shift);
    }
    if (p->by_address[source->address % SOURCES] < UINT16_MAX)
        p->by_address[source->address % SOURCES]++;
    if (p->by_pair[source->pair % SOURCES] < UINT16_MAX)
        p->by_pair[source->pair % SOURCES]++;
}

static void forget_attempts(struct passwords *p, const struct access_login *source)
{
    uint16_t *of_address = &p->by_address[source->address % SOURCES];
    uint16_t *of_pair = &p->by_pair[source->pair % SOURCES];

    *of_address = (uint16_t)(*of_address - min_u64(*of_address, *of_pair));
    *of_pair = 0;
}

/* SIZE_MAX if no job may run. */
static size_t find_best(const struct passwords *p)
{
    uint64_t now_us = service__now_us(p->service);
    size_t best = SIZE_MAX;

    for (size_t i = 0; i < p->count; i++) {
        if (p->waiting[i]->source.due_us > now_us)
            continue;
        if (best == SIZE_MAX || penalty_of(p, p->waiting[i]) < penalty_of(p, p->waiting[best]))
            best = i;
    }
    return best;
}

static size_t find_worst(const struct passwords *p)
{
    size_t worst = 0;

    for (size_t i = 1; i < p->count; i++) {
        if (penalty_of(p, p->waiting[i]) >= penalty_of(p, p->waiting[worst]))
            worst = i;
    }
    return worst;
}

static struct service_password *take(struct passwords *p, size_t index)
{
    struct service_password *job = p->waiting[index];

    dkv_assert(index < p->count);
    p->count--;
    for (size_t i = index; i < p->count; i++)
        p->waiting[i] = p->waiting[i + 1];
    return job;
}

void passwords__record(struct service *service, const struct service_password *job, bool is_right)
{
    struct passwords *p = service->passwords;

    access_logins_record(logins_of(p), &job->source, is_right, service__now_us(service));
    if (is_right) {
        struct cached_secret *slot = &p->cache[job->tag[0] % CACHED];

        memcpy(slot->tag, job->tag, sizeof(slot->tag));
        memcpy(slot->secret, job->secret, sizeof(slot->secret));
        forget_attempts(p, &job->source);
    }
}

/* --- hashing --- */

static int check_still_wanted(const struct service_password *job)
{
    if (job->op->service->is_draining)
        return DKV_ECANCELED;
    if (!job->op->front_end->is_connected(job->op))
        return SERVICE_EGONE;
    if (job->user == NULL || !service_op_is_overdue(job->op))
        return DKV_OK;
    LOG_OVERLOADED("password checks (one at a time)", "a login has waited for http.request_timeout",
                   LOG_STR("client", job->op->front_end->peer(job->op)), LOG_END);
    return SERVICE_EPASSWORDS_BUSY;
}

static void drop_unwanted(struct passwords *p)
{
    for (size_t i = 0; i < p->count;) {
        int status = check_still_wanted(p->waiting[i]);

        if (status == DKV_OK)
            i++;
        else
            service__finish(take(p, i)->op, status);
    }
}

static void derive(struct env_job *job)
{
    struct service_hash *hash = container_of(job, struct service_hash, job);

    hash->is_derived = access_password_derive(hash->input.password, hash->input.salt, hash->secret);
}

static void on_hashed(struct env_job *job);

/* DKV_PENDING: the backend has the job. */
static int start(struct passwords *p, struct service_password *job)
{
    struct service_backend *backend = p->service->backend;
    const struct cached_secret *slot;

    p->hash = (struct service_hash){.job = {.work = derive, .done = on_hashed}};
    memcpy(p->hash.input.password, job->password, strnlen(job->password, ACCESS_PASSWORD_MAX));
    memcpy(p->hash.input.salt, job->salt, sizeof(job->salt));
    siphash13_wide(&p->hash.input, sizeof(p->hash.input), p->key, job->tag);
    slot = &p->cache[job->tag[0] % CACHED];
    if (slot->secret[0] != '\0' && memcmp(slot->tag, job->tag, sizeof(job->tag)) == 0) {
        memcpy(job->secret, slot->secret, sizeof(job->secret));
        return DKV_OK;
    }
    if (backend->hash == NULL || !backend->hash(backend, &p->hash))
        return SERVICE_EPASSWORDS_BUSY;
    return DKV_PENDING;
}

static void finish_running(struct passwords *p, int status)
{
    struct service_op *op = p->running->op;

    explicit_bzero(&p->hash, sizeof(p->hash));
    p->running = NULL;
    service__finish(op, status);
}

static void refuse(struct passwords *p, struct service_password *job);

/* Returns true if the job has been put off or refused, because its source is slowed. */
static bool hold_back(struct passwords *p, size_t index)
{
    struct service_backend *backend = p->service->backend;
    struct service_password *job = p->waiting[index];
    uint64_t wait_max_us = min_u64(DELAY_MAX_US, backend->request_timeout_us / 5 * 4);

    if (job->user == NULL || job->source.due_us != 0)
        return false;
    if (!access_logins_reserve(logins_of(p), &job->source, service__now_us(p->service),
                               wait_max_us)) {
        refuse(p, take(p, index));
        return true;
    }
    if (job->source.due_us != 0)
        backend->sweep_wanted(backend);
    return job->source.due_us != 0;
}

static void run_next(struct passwords *p)
{
    size_t best;

    while (p->running == NULL && (best = find_best(p)) != SIZE_MAX) {
        int status;

        if (hold_back(p, best))
            continue;
        p->running = take(p, best);
        status = start(p, p->running);
        if (status != DKV_PENDING)
            finish_running(p, status);
    }
}

static void on_hashed(struct env_job *job)
{
    struct passwords *p = container_of(job, struct passwords, hash.job);

    memcpy(p->running->secret, p->hash.secret, sizeof(p->hash.secret));
    finish_running(p, p->hash.is_derived ? DKV_OK : SERVICE_ENO_BCRYPT);
    drop_unwanted(p);
    run_next(p);
}

/* --- overflow --- */

static void refuse(struct passwords *p, struct service_password *job)
{
    LOG_OVERLOADED("waiting password checks (a quarter of http.max_requests_in_flight, up to 256)",
                   "the limit is reached", LOG_U64("limit", p->count), LOG_END);
    if (!job->may_linger || p->refused_count == REFUSED_MAX || p->service->is_draining) {
        service__finish(job->op, SERVICE_EPASSWORDS_BUSY);
        return;
    }
    list_push(&p->refused, &job->op->link);
    if (p->refused_count++ == 0)
        p->service->backend->sweep_wanted(p->service->backend);
}

static void send_refusals(struct passwords *p)
{
    struct list *node;

    while ((node = list_pop(&p->refused)) != NULL) {
        p->refused_count--;
        service__finish(container_of(node, struct service_op, link), SERVICE_EPASSWORDS_BUSY);
    }
}

bool passwords__sweep(struct service *service)
{
    struct passwords *p = service->passwords;

    if (p == NULL)
        return false;
    send_refusals(p);
    drop_unwanted(p);
    run_next(p);
    return p->count + p->refused_count > 0;
}

void passwords__derive(struct service_op *op, struct service_password *job, service_done_fn *done)
{
    struct passwords *p = passwords_of(op->service);

    dkv_assert(p->count < QUEUE_MAX);
    service__begin(op, done);
    job->op = op;
    if (job->user != NULL) {
        job->source = access_logins_identify(logins_of(p), op->front_end->peer(op), job->user);
        count_attempt(p, &job->source);
    }
    p->waiting[p->count++] = job;
    run_next(p);
    /* Logins need no token, so they must not use up the clients' share of requests in flight. */
    if (p->count == QUEUE_MAX || p->count > op->service->backend->reads_max / 2)
        refuse(p, take(p, find_worst(p)));
}

void passwords__cancel(struct service *service)
{
    struct passwords *p = service->passwords;

    if (p == NULL)
        return;
    dkv_assert(service->is_draining);
    send_refusals(p);
    drop_unwanted(p);
    if (p->running != NULL)
        finish_running(p, DKV_ECANCELED);
}

void passwords__free(struct service *service)
{
    mem_free_secret(service->passwords, sizeof(struct passwords));
}
