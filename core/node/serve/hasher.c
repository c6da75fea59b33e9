#include "node/serve/hasher.h"

#include <event2/event.h>
#include <semaphore.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/mailbox.h"
#include "base/mem.h"
#include "base/thread.h"

struct hasher {
    struct thread thread;
    sem_t has_work;
    struct service_hash *job;
    struct mailbox results;
    struct list result;
    struct event *event;
};

static void run(void *ctx)
{
    struct hasher *h = ctx;

    for (;;) {
        if (sem_wait(&h->has_work) != 0)
            continue;
        if (thread_should_stop(&h->thread))
            return;
        h->job->is_derived =
            access_password_derive(h->job->input.password, h->job->input.salt, h->job->secret);
        mailbox_post(&h->results, &h->result);
    }
}

static void on_result(evutil_socket_t fd, short what, void *arg)
{
    struct hasher *h = arg;
    struct service_hash *job = h->job;
    struct list mail;

    (void)fd;
    (void)what;
    list_init(&mail);
    if (mailbox_drain(&h->results, &mail)) {
        (void)list_pop(&mail);
        h->job = NULL;
        job->done(job);
    }
    mailbox_rearm(&h->results);
}

static void free_hasher(struct hasher *h)
{
    event_free(h->event);
    mailbox_close(&h->results);
    (void)sem_destroy(&h->has_work);
    free(h);
}

struct hasher *hasher_open(struct event_base *base)
{
    struct hasher *h = xcalloc(1, sizeof(*h));
    struct dkv_error err = {0};

    if (mailbox_open(&h->results, &err) != DKV_OK) {
        free(h);
        return NULL;
    }
    (void)sem_init(&h->has_work, 0, 0);
    h->event = event_new(base, mailbox_fd(&h->results), EV_READ | EV_PERSIST, on_result, h);
    dkv_assert(h->event != NULL);
    if (event_add(h->event, NULL) == 0 &&
        thread_start(&h->thread, "dkv-passwords", NULL, run, h, &err) == DKV_OK)
        return h;
    free_hasher(h);
    return NULL;
}

void hasher_submit(struct hasher *hasher, struct service_hash *hash)
{
    dkv_assert(hasher->job == NULL);
    hasher->job = hash;
    (void)sem_post(&hasher->has_work);
}

void hasher_close(struct hasher **hasher)
{
    struct hasher *h = *hasher;

    if (h == NULL)
        return;
    *hasher = NULL;
    thread_request_stop(&h->thread);
    (void)sem_post(&h->has_work);
    thread_join(&h->thread);
    free_hasher(h);
}
