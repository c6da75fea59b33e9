/* Which changes go because of a compaction or their age.
 *
 * They are hidden from new reads at once. The window drops them later, because reads and watches
 * that have begun may need them for a moment. A SOFT_COMPACT hides nothing here: etcd's API refuses
 * by itself, and the files give up what is older than history.undo. */
#include "history/private.h"

/* A watch may start at the revision of a compaction or a header, so the changes of that one stay. */
static uint64_t before(uint64_t revision)
{
    return max_u64(revision, 1) - 1;
}

uint64_t history__ago_ms(uint64_t now_ms, uint64_t age_ms)
{
    return age_ms == 0 || now_ms <= age_ms ? 0 : now_ms - age_ms;
}

static uint64_t last_older_than(const struct history *h, uint64_t age_ms)
{
    uint64_t time_ms = history__ago_ms(history_now_ms(h), age_ms);

    return time_ms == 0 ? 0 : min_u64(history__revision_before(h, time_ms), h->complete);
}

void history__follow_compactions(struct history *h)
{
    struct history_retention *r = &h->retention;
    uint64_t erased =
        before(atomic_load(&r->undo_ms) == 0 ? history_compacted(h) : r->next_forgotten);

    r->hidden = max_u64(r->hidden, before(r->next_forgotten));
    if (erased <= atomic_load(&r->erased))
        return;
    atomic_store(&r->erased, erased);
    h->unwanted = max_u64(h->unwanted, erased);
    history__advance_sealed(h);
}

/* The age is looked up each time, because a node that catches up gets changes that are too old. */
uint64_t history__last_hidden(const struct history *h)
{
    uint64_t visible = history_visible(h), header = min_u64(history_key_revision(h), visible);
    uint64_t expired =
        max_u64(last_older_than(h, atomic_load(&h->retain_ms)), h->retention.presumed);

    return max_u64(min_u64(h->retention.hidden, visible), min_u64(expired, before(header)));
}

/* Headers leave a revision before it expires, because a client may be about to watch from it. */
static uint64_t hide_expired(struct history *h)
{
    enum { MARGIN_MS = 3000 };
    struct history_retention *r = &h->retention;
    uint64_t retain_ms = atomic_load(&h->retain_ms), header = history_key_revision(h);
    uint64_t expired = min_u64(last_older_than(h, retain_ms), history_visible(h));
    uint64_t expiring = last_older_than(h, retain_ms - min_u64(retain_ms / 2, MARGIN_MS));

    if (expiring >= header && atomic_exchange(&r->outlived, header) != header)
        expired = min_u64(expired, before(header));
    r->hidden = max_u64(r->hidden, expired);
    return expired;
}

void history__end_undo(struct history *h, uint64_t revision)
{
    revision = min_u64(revision, before(history_compacted(h)));
    if (revision <= h->unwanted)
        return;
    h->unwanted = revision;
    history__files_changed(h);
}

bool history__covers(const struct history *h, const struct history_loss *loss)
{
    uint64_t undo_ms = atomic_load(&h->retention.undo_ms);

    return undo_ms != 0 && loss->through > max_u64(h->base, h->retention.hidden) &&
           (loss->time_ms == 0 || loss->time_ms > history__ago_ms(history_now_ms(h), undo_ms));
}

static void expire_loss(struct history *h)
{
    if (h->loss.time_ms == 0)
        h->loss.time_ms = history_now_ms(h);
    if (!history__covers(h, &h->loss))
        h->loss = (struct history_loss){0};
}

void history_expire(struct history *history)
{
    struct history *h = history;
    uint64_t expired, revision;

    history__lock(h);
    expired = hide_expired(h);
    expire_loss(h);
    revision = min_u64(max_u64(expired, h->retention.hidden_before), history_visible(h));
    h->retention.hidden_before = h->retention.hidden;
    FOR_EACH (history_pin, pin, &h->pins, link)
        revision = min_u64(revision, pin->revision);
    if (revision > h->floor || revision > h->unwanted)
        history__raise_floor(h, revision);
    history__end_undo(h, last_older_than(h, atomic_load(&h->retention.undo_ms)));
    history__unlock(h);
}

void history_set_retain_ms(struct history *history, uint64_t retain_ms)
{
    atomic_store(&history->retain_ms, retain_ms);
}

void history_set_undo_ms(struct history *history, uint64_t undo_ms)
{
    atomic_store(&history->retention.undo_ms, undo_ms);
}

bool history_can_keep_undo(const struct history *history)
{
    return atomic_load(&history->log_has_times);
}

bool history_needs_revision(const struct history *history)
{
    uint64_t lost =
        max_u64(atomic_load(&history->retention.outlived), atomic_load(&history->begin));

    return history_key_revision(history) <= lost;
}
