/* The writer of the history's files.  It follows the window, keeps the files within their limits,
 * and fills gaps with files of peers.
 *
 * It has no thread.  Whoever needs something done does it under the writer's lock, so a storage that
 * waits for a sync depends on no other loop.  Calls block unless they say otherwise.  No error of
 * the disk stops the node: the history gets a gap, or becomes shorter. */
#ifndef HISTORY_DISK_DISK_H
#define HISTORY_DISK_DISK_H

#include "base/buf.h"
#include "base/fs.h"
#include "history/files.h"

struct history_disk;

struct history_disk_config {
    struct history *history; /* borrowed, as is the next; the machine has not fed it yet */
    struct fs *fs;
    uint64_t owner;          /* the incarnation of the data directory */
    uint64_t max_bytes;      /* 0: no files */
    bool syncs_each_batch;   /* while history.undo is set; for a storage that may commit at once */
    void (*lock)(void *ctx); /* not the window's; both NULL if there is only one thread */
    void (*unlock)(void *ctx);
    uint64_t (*free_bytes)(void *ctx); /* of the disk, or UINT64_MAX; optional */
    void *ctx;
};

/* Finds the files, and seals the one that the last process left open. */
struct history_disk *history_disk_open(const struct history_disk_config *config);
/* Syncs first. */
void history_disk_close(struct history_disk **disk);
/* Does not block; the next history_disk_maintain applies it. */
void history_disk_set_max_bytes(struct history_disk *disk, uint64_t max_bytes);

/* At a start: whether the storage has changes that are newer than all files, and belong in them. */
bool history_disk_is_behind(struct history_disk *disk);
/* At a start: removes the changes of the entries after this index, which may not come again. */
void history_disk_truncate(struct history_disk *disk, uint64_t index);
/* At a start: hides what is older than history.retain by this clock, until the cluster's time is
 * known.  It deletes nothing, because the clock may be wrong. */
void history_disk_presume_time(struct history_disk *disk, uint64_t now_ms);
/* Removes all files durably, and makes no more: their source has diverged.  NULL is fine. */
void history_disk_distrust(struct history_disk *disk);

/* --- following the window --- */

/* The changes in (after, through] of the content with this base. */
struct history_span {
    uint64_t base, after, through;
};

/* Whether enough waits for history_disk_follow.  It does not block. */
bool history_disk_is_due(const struct history_disk *disk);
/* Writes the window's new changes.  True if the files have a gap, and then it gives the newest. */
bool history_disk_follow(struct history_disk *disk, struct history_span *gap_out);
/* Makes every change durable that the storage has been given.  NULL is fine. */
void history_disk_sync(struct history_disk *disk);
/* About once a second: syncs, and removes what is damaged, compacted or beyond the limits.  A full
 * disk gets all the space back. */
void history_disk_maintain(struct history_disk *disk, bool is_disk_full);
/* The storage lacks space, so the next history_disk_maintain goes by what is free then. */
void history_disk_forget_peak(struct history_disk *disk);
/* After the PURGE of this revision: durably removes all that has an earlier change. */
int history_disk_purge(struct history_disk *disk, uint64_t revision, struct dkv_error *err);
/* Whether the files' disk has next to nothing free. */
bool history_disk_is_tight(const struct history_disk *disk);

/* --- gaps --- */

/* Raises the floor above a gap, if it is still there. */
void history_disk_give_up(struct history_disk *disk, const struct history_span *gap);

/* Wants all that was given up again, as a start does, unless it was meant to be deleted. */
void history_disk_reopen_gap(struct history_disk *disk);

/* A part of a file on its way between nodes.  The index does not travel. */
struct history_chunk {
    struct history_span file;
    uint64_t offset, total;
    struct buf bytes;
};

/* Reads up to `max` bytes from chunk->offset on, of the file with the last revision of a peer's gap.
 * DKV_ENOENT: this node does not have it; DKV_EUNAVAIL: it may have it later. */
int history_disk_export(struct history_disk *disk, const struct history_span *gap, size_t max,
                        struct history_chunk *chunk);
/* Takes the chunks of a file in order.  DKV_PENDING until the last one has shortened the gap.
 * DKV_EUNAVAIL: this node cannot store the file now, which says nothing about the sender.
 * DKV_ECANCELED: the earlier chunks or the gap are gone. */
int history_disk_import(struct history_disk *disk, const struct history_chunk *chunk);

#endif
