#include "history/times.h"

#include <stdlib.h>

#include "base/mem.h"
#include "history/private.h"

/* The revisions (periods.after, through], from a file or from the window. */
struct piece {
    struct history_file *file; /* with a reference, or NULL */
    struct kv_periods periods;
    uint64_t through;
    uint64_t first_ms, later_ms; /* the earliest known times of this piece, and of all after it */
};

struct history_times {
    struct history_reader *reader;
    struct history_reach reach;
    uint64_t founded_ms;
    bool is_clock_behind;
    ARRAY(struct piece) pieces; /* consecutive, from reach.oldest on */
    struct piece *loaded;       /* the one file whose periods are in memory */
};

/* A file is preferred, because only it has the times that release 0.4 has noted. */
static struct piece piece_after(const struct history *h, uint64_t revision)
{
    struct history_file *file = history__next_file(h, revision);
    struct piece piece = {.periods.after = revision};

    if (file != NULL && file->after <= revision) {
        piece.file = history__file_ref(file);
        piece.through = file->through;
        piece.first_ms = file->from_ms;
        return piece;
    }
    piece.through = file != NULL ? file->after : UINT64_MAX;
    /* A reader may have found a file damaged since the reach was taken. */
    if (revision < h->floor)
        kv_periods_add(&piece.periods, (struct kv_period){revision, h->floor, 0}, piece.through);
    if (revision <= h->complete)
        history__copy_times(h, &piece.periods, piece.through);
    piece.first_ms = kv_periods_first_ms(&piece.periods, 0);
    return piece;
}

struct history_times *history_times_open(struct history *history, struct history_reader *reader)
{
    struct history_times *t = xcalloc(1, sizeof(*t));
    const struct kv_period *newest;
    uint64_t later_ms = 0;

    t->reader = reader;
    t->founded_ms = atomic_load(&history->founded_ms);
    history__lock(history);
    history__get_reach(history, &t->reach);
    for (uint64_t revision = t->reach.oldest; revision != UINT64_MAX;) {
        struct piece piece = piece_after(history, revision);

        ARRAY_PUSH(&t->pieces, piece);
        revision = piece.through;
    }
    newest = kv_periods_at(&history->periods, UINT64_MAX);
    t->is_clock_behind =
        newest != NULL && kv_time_steps_back(newest->time_ms, history_now_ms(history));
    history__unlock(history);
    for (size_t i = t->pieces.count; i-- > 0;) {
        struct piece *piece = &t->pieces.at[i];

        piece->later_ms = later_ms;
        kv_periods_correct(&piece->periods, later_ms);
        later_ms = history__earlier(later_ms, piece->first_ms);
    }
    return t;
}

static void unload(struct piece *piece)
{
    free(piece->periods.list.at);
    piece->periods = (struct kv_periods){.after = piece->periods.after};
}

void history_times_close(struct history_times **times)
{
    struct history_times *t = *times;

    for (size_t i = 0; i < t->pieces.count; i++) {
        unload(&t->pieces.at[i]);
        history__file_unref(t->pieces.at[i].file);
    }
    free(t->pieces.at);
    free(t);
    *times = NULL;
}

static int load(struct history_times *t, struct piece *piece)
{
    int status;

    if (piece->file == NULL || piece == t->loaded)
        return DKV_OK;
    if (t->loaded != NULL)
        unload(t->loaded);
    unload(piece);
    status = history_reader_periods(t->reader, piece->file, &piece->periods);
    kv_periods_correct(&piece->periods, piece->later_ms);
    t->loaded = status == DKV_OK ? piece : NULL;
    return status;
}

/* The first period that ends after the revision.  DKV_ENOENT: nothing has changed since. */
static int find_next(struct history_times *t, uint64_t revision, struct kv_period *period_out)
{
    for (size_t i = 0; i < t->pieces.count; i++) {
        struct piece *piece = &t->pieces.at[i];
        size_t next;

        if (piece->through <= revision)
            continue;
        if (load(t, piece) != DKV_OK)
            return HISTORY_EFETCHING;
        next = kv_periods_find(&piece->periods, max_u64(revision, piece->periods.after));
        if (next < piece->periods.list.count) {
            *period_out = piece->periods.list.at[next];
            return DKV_OK;
        }
    }
    return DKV_ENOENT;
}

uint64_t history_time_of(struct history_times *times, uint64_t revision)
{
    struct kv_period period;

    if (revision == 0 || find_next(times, revision - 1, &period) != DKV_OK)
        return 0;
    return period.after < revision ? period.time_ms : 0;
}

/* The last period by a time.  Its time is 0 if there is none. */
static int find_last(struct history_times *t, uint64_t time_ms, struct kv_period *period_out)
{
    for (size_t i = t->pieces.count; i-- > 0;) {
        struct piece *piece = &t->pieces.at[i];
        const struct kv_period *period;

        if (piece->first_ms == 0 || piece->first_ms > time_ms)
            continue;
        if (load(t, piece) != DKV_OK)
            return HISTORY_EFETCHING;
        period = kv_periods_at(&piece->periods, time_ms);
        if (period != NULL) {
            *period_out = *period;
            return DKV_OK;
        }
    }
    *period_out = (struct kv_period){t->reach.oldest, t->reach.oldest, 0};
    if (t->reach.oldest == 0 && t->founded_ms <= time_ms)
        period_out->time_ms = t->founded_ms;
    return t->reach.floor < t->reach.oldest ? HISTORY_EFETCHING : DKV_OK;
}

int history_moment_at(struct history_times *times, uint64_t time_ms,
                      struct history_moment *moment_out)
{
    struct kv_period last, next;
    int status = find_last(times, time_ms, &last);

    if (status == DKV_OK)
        status = find_next(times, last.through, &next);
    if (status != DKV_OK && status != DKV_ENOENT)
        return status;
    *moment_out = (struct history_moment){.revision = last.through};
    /* The time that is shown for a change can always be read. */
    if (status == DKV_OK && (last.time_ms == 0 || last.time_ms != time_ms))
        moment_out->is_ambiguous = next.time_ms == 0 || times->is_clock_behind;
    return last.time_ms != 0 || moment_out->is_ambiguous ? DKV_OK : HISTORY_ECOMPACTED;
}
