/* The history window: the recent changes of this node's state machine, in memory.
 *
 * It has every change after `floor`.  Reads may use each revision from `floor` to `visible`, and
 * changes after `visible` may be on their way into the storage.  The machine feeds the window on its
 * home thread, and any thread may read it.  It is pure, so its owner supplies the lock. */
#ifndef HISTORY_HISTORY_H
#define HISTORY_HISTORY_H

#include "base/list.h"
#include "base/status.h"
#include "kv/changes.h"

struct history;
struct kv_history_hooks;

/* --- for the owner --- */

struct history_config {
    size_t max_bytes;
    void (*lock)(void *ctx); /* both NULL if there is only one thread */
    void (*unlock)(void *ctx);
    void *ctx;
};

/* Gives an empty window, which is closed until the machine has loaded its state. */
struct history *history_new(const struct history_config *config);
/* No pin may be left. */
void history_free(struct history **history);
void history_hooks(struct history *history, struct kv_history_hooks *hooks_out);
void history_set_max_bytes(struct history *history, size_t max_bytes);
/* The cluster's present time, and that of its founding, since 1970; 0: unknown.  One thread calls
 * this, at least every 100 ms. */
void history_set_time(struct history *history, uint64_t now_ms, uint64_t founded_ms);
/* history_expire gives up the changes that are older than this, in window and files; 0: none. */
void history_set_retain_ms(struct history *history, uint64_t retain_ms);
void history_expire(struct history *history);
/* The files keep changes for so long through a SOFT_COMPACT.  Set it before the machine is opened. */
void history_set_undo_ms(struct history *history, uint64_t undo_ms);
/* All members read SOFT_COMPACT.  No lock. */
bool history_can_keep_undo(const struct history *history);
/* The changes of history_key_revision are missing or expiring, which watches need.  No lock. */
bool history_needs_revision(const struct history *history);
/* A restore has made this revision, so no member has a change before it.  NULL is fine. */
void history_note_restore(struct history *history, uint64_t revision);
/* The window is full of changes that no sealed file has, so the next batch should wait.  No lock. */
bool history_awaits_files(const struct history *history);

/* --- where it stands --- */

struct history_status {
    uint64_t floor, visible;
    uint64_t epoch; /* rises when the window is closed or reset */
    bool is_open;   /* false while a snapshot replaces the storage's content */
    size_t bytes;   /* with the overhead of allocator and indexes */
    size_t max_bytes;
    uint64_t changes;
};

struct history_status history_get_status(struct history *history);
/* These take no lock.  The version rises when `visible` moves, and with the epoch. */
uint64_t history_now_ms(const struct history *history);
uint64_t history_visible(const struct history *history);
uint64_t history_version(const struct history *history);
uint64_t history_compacted(const struct history *history);   /* by the last COMPACT; 0: none */
uint64_t history_reset_floor(const struct history *history); /* where the last reset put it */
/* That of struct kv_state, or else `visible`.  It moves before `visible`, and never falls. */
uint64_t history_key_revision(const struct history *history);

/* --- following the changes --- */

enum { HISTORY_RUN_MAX = 64 };

/* Consecutive blobs (kv/changes.h).  The first may begin with changes that the reader has seen. */
struct history_run {
    struct blob *blobs[HISTORY_RUN_MAX];
    size_t count;
    uint64_t through; /* the reader's next position; never below the one that it gave */
    bool has_more;    /* `visible` is beyond it */
};

/* Gives the next blobs with visible changes after a revision, which may be in the future.
 * DKV_OK or HISTORY_ECOMPACTED.  Release the run before the thread does anything else, because its
 * blobs do not count against the limit once they have left the window. */
int history_read(struct history *history, uint64_t after, struct history_run *run_out);
void history_run_release(struct history_run *run);

/* --- keeping a revision readable --- */

/* While a pin needs its oldest changes, the window grows to twice its limit.  Caller-owned. */
struct history_pin {
    struct list link;
    uint64_t revision;
};

/* Pins a revision, or `visible` if that is lower; pin->revision says which. */
void history_pin(struct history *history, struct history_pin *pin, uint64_t revision);
void history_unpin(struct history *history, struct history_pin *pin);

#endif
