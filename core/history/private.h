/* Private to core/history: the window, its files and its times, which share one lock. */
#ifndef HISTORY_PRIVATE_H
#define HISTORY_PRIVATE_H

#include "base/array.h"
#include "base/minmax.h"
#include "history/counts/blocks.h"
#include "history/files.h"
#include "kv/log_time.h"

/* One file fills while another is sealed, and the rest absorbs a slow disk. */
enum { HISTORY_FILES_PER_WINDOW = 3 };

/* The revisions are the last whose changes are meant. All but the atomics are under the lock. */
struct history_retention {
    uint64_t hidden;           /* from new reads, although window or files may still have them */
    uint64_t hidden_before;    /* at the last history_expire */
    uint64_t presumed;         /* to have expired; see history_disk_presume_time */
    _Atomic uint64_t erased;   /* from the oldest file too, which is otherwise removed whole */
    _Atomic uint64_t outlived; /* It was key_revision when history.retain was about to end. */
    uint64_t next_forgotten;   /* of struct kv_state */
    _Atomic uint64_t undo_ms;
};

/* The newest changes that were dropped while history.undo covered them. */
struct history_loss {
    enum history_shortage shortage;
    uint64_t through;
    uint64_t time_ms; /* 0 until it is known */
};

struct history {
    struct history_config config;
    struct fs *fs;
    void (*sync_files)(void *ctx); /* before the storage gets a batch; optional */
    void *sync_ctx;
    _Atomic uint64_t visible, version, compacted;
    _Atomic uint64_t reset_floor, retain_ms, key_revision;
    _Atomic uint64_t begin;          /* Window and files have all changes after it. */
    _Atomic uint64_t appended_bytes; /* since the start, as the window counts them */
    _Atomic uint64_t corrupted;      /* a revision that the writer must repair; 0: none */
    atomic_bool awaits_files, log_has_times;
    _Atomic unsigned open_files;         /* of all readers */
    _Atomic uint64_t now_ms, founded_ms; /* of history_set_time */

    /* The rest is under the lock, as is config.max_bytes. */
    uint64_t floor, epoch;
    bool is_open;
    struct segment **segments; /* the oldest first; none is empty */
    size_t count;
    uint32_t capacity;
    size_t bytes;
    uint64_t changes;
    struct blocks blocks; /* at `visible` */
    struct list pins;
    struct history_retention retention;
    struct list dropped;      /* segments, which history__unlock releases */
    uint64_t base, next_base; /* of struct kv_state */
    uint64_t next_time_ms, next_key_revision;
    uint64_t complete; /* The last change; a start from this content has its floor here. */

    /* Only the writer changes this array, so it may read it without the lock. */
    struct history_file **files; /* the oldest first; they may leave gaps, but do not overlap */
    size_t files_count;
    uint64_t unwanted; /* No file is needed for the changes up to here. */
    uint64_t sealed;   /* The window's changes up to here are in files, or are unwanted. */
    /* The writer seals a file after so many of the window's bytes.  0: it is not writing, and the
     * window does not wait for it. */
    uint64_t file_bytes;
    bool fills_gaps;
    struct history_loss loss;
    uint64_t disk_bytes, disk_bytes_max, fetched_bytes, damaged_files;

    struct kv_periods periods; /* of the window's changes, and of some before them */
    struct kv_period expired;  /* the last one that was found too old outside of those */
    struct kv_period seen;     /* `visible` at some time, while the log has no times */
};

/* Of two times that may be unknown. */
static inline uint64_t history__earlier(uint64_t a_ms, uint64_t b_ms)
{
    return a_ms == 0 || b_ms == 0 ? max_u64(a_ms, b_ms) : min_u64(a_ms, b_ms);
}

void history__lock(const struct history *h);
void history__unlock(struct history *h);

struct history_file *history__file_ref(struct history_file *file);
void history__file_unref(struct history_file *file); /* NULL is fine */

/* All below need the lock. */

/* history.c */
/* After a change of the files or of their limits: moves `sealed`, trims the window, wakes readers. */
void history__files_changed(struct history *h);
void history__raise_window_floor(struct history *h, uint64_t revision);
void history__raise_floor(struct history *h, uint64_t revision); /* of window and files */
void history__fill_run(const struct history *h, uint64_t after, uint64_t until,
                       struct history_run *run);
/* Moves blocks from a revision on to `visible`.  False: the window lacks the changes, or they are too
 * many, and the blocks are of no use. */
bool history__update_blocks(const struct history *h, struct blocks *blocks, uint64_t after,
                            size_t changes_max);

/* retention.c */
uint64_t history__ago_ms(uint64_t now_ms, uint64_t age_ms); /* 0 if either is; it needs no lock */
/* The changes up to this revision are older than history.undo. */
void history__end_undo(struct history *h, uint64_t revision);
void history__follow_compactions(struct history *h); /* when `visible` has moved */
uint64_t history__last_hidden(const struct history *h);
/* Whether history.undo still asks for these changes. */
bool history__covers(const struct history *h, const struct history_loss *loss);

/* files.c */
/* The first intact file of this content that ends after the revision, or NULL.  Borrowed. */
struct history_file *history__next_file(const struct history *h, uint64_t revision);
/* How far back the files reach from a revision without a gap. */
uint64_t history__files_begin(const struct history *h, uint64_t revision);
void history__advance_sealed(struct history *h);
void history__get_reach(const struct history *h, struct history_reach *reach_out);

/* window_times.c */
void history__reset_times(struct history *h);
void history__trim_times(struct history *h);
/* Adds the window's periods in (to->after, through]. */
void history__copy_times(const struct history *h, struct kv_periods *to, uint64_t through);
/* The earliest known time of a state from the revision `oldest` on, or 0. */
uint64_t history__earliest_ms(const struct history *h, uint64_t oldest);
/* The last revision whose changes are known to be older than the time; 0: none. */
uint64_t history__revision_before(const struct history *h, uint64_t time_ms);

#endif
