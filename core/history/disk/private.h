/* Private to core/history/disk.  The writer's lock is taken before the window's. */
#ifndef HISTORY_DISK_PRIVATE_H
#define HISTORY_DISK_PRIVATE_H

#include "history/disk/builder.h"
#include "history/disk/disk.h"
#include "history/private.h"

struct history_disk {
    struct history_disk_config config;
    _Atomic uint64_t max_bytes;
    _Atomic uint64_t due_bytes; /* of history.appended_bytes */

    /* The rest is under the writer's lock. */
    struct history_builder *open; /* NULL: there is no open file */
    uint64_t open_epoch;
    uint64_t open_cost; /* what its changes take in the window */
    uint64_t files_bytes;
    uint64_t budget; /* max_bytes, or less on a small disk */
    /* The largest share of the free space in this period, and in the one before. */
    uint64_t peak_bytes, earlier_peak_bytes;
    uint64_t loss_budget; /* at which changes were last dropped; 0: none wait for more space */
    uint64_t period_s;    /* counts the calls of history_disk_maintain, so it needs no clock */
    int failure; /* of a write; nothing more is written until the next history_disk_maintain */
    /* A write up to this revision has filled the disk, which had so much free without it. */
    uint64_t overflow_revision, overflow_free_bytes;
    char state_path[2 * HISTORY_PATH_MAX]; /* all zeros if there is no such file */
    bool has_reported_failure, is_distrusted, is_receiving;
};

void disk__lock(const struct history_disk *d);
void disk__unlock(const struct history_disk *d);

/* All below need the writer's lock. */

/* writer.c */
void disk__follow(struct history_disk *d); /* writes what the window has */
void disk__sync(struct history_disk *d);
void disk__seal(struct history_disk *d);

/* folder.c */
void disk__load(struct history_disk *d);
int disk__make_folder(struct history_disk *d);
/* Takes the reference.  The file replaces those that it overlaps. */
void disk__add(struct history_disk *d, struct history_file *file);
void disk__remove(struct history_disk *d, size_t i);
/* Adds a file with this part of the one at `path`. */
int disk__add_copy(struct history_disk *d, const char *path, const struct history_span *span);
void disk__report_damage(struct history_disk *d, const char *path, int status);

/* budget.c */
uint64_t disk__used_bytes(const struct history_disk *d);
void disk__begin_budget(struct history_disk *d); /* when the files are loaded */
void disk__age_budget(struct history_disk *d);   /* by a second */
void disk__set_budget(struct history_disk *d, bool is_disk_full);
/* The last write that has filled the disk would be repeated, and would do so again. */
bool disk__would_overflow(struct history_disk *d);
uint64_t disk__free_bytes(const struct history_disk *d);
/* The budget costs the changes up to this revision, which has this time, or 0. */
void disk__note_loss(struct history_disk *d, uint64_t through, uint64_t time_ms);

/* state.c */
void disk__load_state(struct history_disk *d);
void disk__store_state(struct history_disk *d); /* The next call repeats what has failed. */

/* gaps.c */
void disk__reopen_gap(struct history_disk *d);
void disk__end_receiving(struct history_disk *d);

/* limits.c */
/* Finds the part of a file that is older than history.retain.  NULL is fine. */
void disk__note_expired(struct history_disk *d, struct history_file *file);
void disk__drop_excess(struct history_disk *d);
void disk__drop_damaged(struct history_disk *d);
void disk__give_up_through(struct history_disk *d, uint64_t revision);
void disk__fail(struct history_disk *d, int status);

#endif
