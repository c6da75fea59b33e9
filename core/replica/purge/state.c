/* The life cycle of the add-on, and its requests. */
#include "replica/purge/state.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/mem.h"
#include "base/refusals.h"

enum { TICK_US = 100 * 1000, REQUESTS_MAX = 64 };

static void purge__open(struct replica *r)
{
    struct purge_state *p = r->purge = xcalloc(1, sizeof(*p));

    p->phase = PHASE_DONE;
    list_init(&p->asked);
    list_init(&p->defragments_waiting);
    list_init(&p->defragments_served);
    list_init(&p->listing.waiting);
    list_init(&p->listing.served);
}

static void purge__recover(struct replica *r, raft_index last)
{
    (void)last;
    if (!r->config.is_volatile)
        r->purge->revision = purge__read_record(r->env->fs);
}

void purge__answer_all(struct replica *r, struct list *requests, int status, const char *why)
{
    struct list due, *node;

    list_init(&due);
    list_splice(&due, requests);
    while ((node = list_pop(&due)) != NULL) {
        struct request_purge *request = container_of(node, struct request_purge, head.link);

        r->purge->requests_count--;
        request->revision = r->state.purged;
        (void)snprintf(request->why, sizeof(request->why), "%.399s", why);
        request_answer(&request->head, status);
    }
}

static void purge__cancel(struct replica *r)
{
    struct purge_state *p = r->purge;

    p->is_cancelled = true;
    purge__answer_all(r, &p->asked, DKV_ECANCELED, "");
    purge__answer_all(r, &p->defragments_waiting, DKV_ECANCELED, "");
    purge__answer_all(r, &p->defragments_served, DKV_ECANCELED, "");
    purge__answer_all(r, &p->listing.waiting, DKV_ECANCELED, "");
    purge__answer_all(r, &p->listing.served, DKV_ECANCELED, "");
}

static void purge__close(struct replica *r)
{
    dkv_assert(r->purge->requests_count == 0);
    buf_fini(&r->purge->listing.folders);
    free(r->purge);
    r->purge = NULL;
}

static void purge__check(const struct replica *r)
{
    const struct purge_state *p = r->purge;

    dkv_assert(p->phase != PHASE_DONE || (!p->is_active && p->error[0] == '\0'));
    dkv_assert(!p->files.job.is_busy || p->is_active);
}

static void purge__ask(struct replica *r, struct request *request)
{
    r->purge->requests_count++;
    list_push(&r->purge->asked, &request->link);
    r->purge->tick_us = 0;
    r->needs_turn = true;
}

static void take_request(struct replica *r, struct request_purge *request)
{
    struct purge_state *p = r->purge;
    struct list one;

    list_init(&one);
    list_push(&one, &request->head.link);
    if (request->action == PURGE_LIST_MEMBERS) {
        purge__list_members(r, &request->data);
        purge__answer_all(r, &one, r->lacks_content ? SERVICE_EREBUILDING : DKV_OK, "");
    } else if (p->requests_count > REQUESTS_MAX) {
        LOG_OVERLOADED("waiting requests of purges and defragmentations (fixed)",
                       "the limit is reached", LOG_U64("limit", REQUESTS_MAX), LOG_END);
        purge__answer_all(r, &one, DKV_ENOMEM, "");
    } else {
        list_splice(request->action == PURGE_DEFRAGMENT ? &p->defragments_waiting
                                                        : &p->listing.waiting,
                    &one);
    }
}

static void purge__turn(struct replica *r)
{
    struct purge_state *p = r->purge;
    struct list *node;

    if (r->now_us < p->tick_us || r->is_failed)
        return;
    p->tick_us = r->now_us + TICK_US;
    if (p->is_cancelled || r->is_stopping) {
        purge__cancel(r);
        return;
    }
    while ((node = list_pop(&p->asked)) != NULL)
        take_request(r, container_of(node, struct request_purge, head.link));
    purge__defragment(r);
    purge__list_archive(r);
    purge__advance(r);
    purge__exchange_reports(r);
}

static const char *why_pending(const struct purge_state *p)
{
    if (p->error[0] != '\0' || p->phase == PHASE_DONE)
        return p->error;
    if (!p->is_active)
        return "it waits for its turn";
    return p->phase < PHASE_STORAGE ? "it is purging its log" : "it is rewriting its storage";
}

static void purge__view(const struct replica *r, struct node_view *view)
{
    (void)snprintf(view->purge_pending, sizeof(view->purge_pending), "%s", why_pending(r->purge));
}

static bool purge__rewrites_files(const struct replica *r)
{
    return r->purge->is_active || (r->purge->rewrite.phase != REWRITE_IDLE &&
                                   atomic_load(&r->purge->rewrite.work.copied) > 0);
}

const struct replica_addon purge__addon = {
    .open = purge__open,
    .recover = purge__recover,
    .cancel = purge__cancel,
    .close = purge__close,
    .check = purge__check,
    .end_turn = purge__turn,
    .request_kind = REQUEST_PURGE,
    .ask = purge__ask,
    .view = purge__view,
    .answers[ADDON_REWRITES_FILES] = purge__rewrites_files,
    /* A rewrite would wait for the view of a scrub, or cancel it. */
    .answers[ADDON_WAITS_FOR_VIEW] = purge__rewrites_files,
};
