/* A flush takes a read barrier, which covers all acknowledged writes, and waits until the archive
 * reaches its index, and a new verdict of this node says so. A follower asks the leader to hurry,
 * and so outlasts a change of leader. */
#include "replica/archive/state.h"

#include <stdio.h>

#include "base/assert.h"
#include "base/refusals.h"
#include "replica/client/api.h"
#include "replica/publish.h"

enum { FLUSHES_MAX = 1024 };

static void answer(struct request_flush *flush, int status)
{
    struct archive_state *a = flush->replica->archive;

    dkv_assert(a->flushes_count > 0);
    a->flushes_count--;
    flush->revision = a->progress.revision;
    request_answer(&flush->head, status);
}

static void on_barrier(struct request *request)
{
    struct request_flush *flush = container_of(request, struct request_flush, barrier.head);
    struct replica *r = flush->replica;

    if (r->config.archive.store == NULL) {
        answer(flush, DKV_EINVAL);
    } else if (request->status != DKV_OK) {
        answer(flush, request->status);
    } else if (r->archive->flushes_count > FLUSHES_MAX) {
        LOG_OVERLOADED("waiting flushes of the archive (fixed)", "the limit is reached",
                       LOG_U64("limit", FLUSHES_MAX), LOG_END);
        answer(flush, DKV_ENOMEM);
    } else {
        flush->round = r->archive->inquiry.round;
        list_push(&r->archive->flushes, &flush->head.link);
        /* The leader may have done an earlier flush that asked for the same. */
        replica__republish(r, FRAME_FLUSH);
        archive__wake(r);
    }
}

void archive__ask_flush(struct replica *r, struct request *request)
{
    struct request_flush *flush = container_of(request, struct request_flush, head);

    r->archive->flushes_count++;
    flush->replica = r;
    flush->why[0] = '\0';
    flush->head.deadline_us = r->now_us + r->config.limits.request_timeout_us;
    flush->wait_until_us = r->now_us + flush->wait_us;
    flush->barrier =
        (struct request_barrier){.head = {.kind = REQUEST_BARRIER, .done = on_barrier}};
    replica__ask_barrier(r, &flush->barrier);
}

raft_index flush__index(const struct replica *r)
{
    const struct archive_state *a = r->archive;
    raft_index index = r->now_us < a->writer.flush_until_us ? a->writer.flush_index : 0;

    FOR_EACH (request_flush, flush, &a->flushes, head.link) {
        index = max_u64(index, flush->barrier.index);
    }
    return index > a->progress.index ? index : 0;
}

static bool has_passed(const struct archive_inquiry *q, const struct request_flush *flush)
{
    return q->passed_round > flush->round && q->passed_index >= flush->barrier.index;
}

bool flush__awaits_verdict(const struct replica *r)
{
    const struct archive_state *a = r->archive;

    FOR_EACH (request_flush, flush, &a->flushes, head.link) {
        if (a->progress.index >= flush->barrier.index && !has_passed(&a->inquiry, flush))
            return true;
    }
    return false;
}

bool flush__takes_over(const struct replica *r)
{
    const struct archive_state *a = r->archive;

    for (struct list *at = a->flushes.next; at != &a->flushes; at = at->next) {
        if (container_of(at, struct request_flush, head.link)->takes_over)
            return true;
    }
    return r->now_us < a->writer.claim.takeover_until_us;
}

/* A repeated flush needs a new upload and verdict, so on a slow bucket only waiting succeeds. */
static bool may_wait(const struct replica *r, const struct request_flush *flush)
{
    if (r->now_us < flush->head.deadline_us)
        return true;
    return r->now_us < flush->wait_until_us && r->leader != 0 && !r->is_stopping &&
           archive__error(r)[0] == '\0';
}

static int outcome(const struct replica *r, const struct request_flush *flush)
{
    if (has_passed(&r->archive->inquiry, flush) && !position__is_behind(r, flush->barrier.index))
        return DKV_OK;
    if (atomic_load(&r->archive->is_cancelled))
        return DKV_ECANCELED;
    return may_wait(r, flush) ? DKV_PENDING : DKV_EUNAVAIL;
}

void flush__turn(struct replica *r)
{
    FOR_EACH (request_flush, flush, &r->archive->flushes, head.link) {
        int status = outcome(r, flush);

        if (status == DKV_PENDING)
            continue;
        if (status == DKV_EUNAVAIL) {
            const char *error = archive__error(r);

            (void)snprintf(flush->why, sizeof(flush->why), "%s",
                           error[0] != '\0' ? error
                                            : "the upload is still under way, or being read back");
        }
        list_remove(&flush->head.link);
        answer(flush, status);
    }
}
