/* The store's directory. All calls may block.
 *
 *   db.N/       a complete database; the highest number is the content
 *   replaced.N  marks db.N from before a restore's rename until it is removed. Without the marker,
 *               two databases mean that one is an operator's copy, and the folder does not open.
 *   new/        one that is being filled, and counts only once it is renamed
 *   damaged/    what DKV_OPEN_ANEW has set aside
 *   reserve     see reserve.h */
#ifndef ROCKSDB_FOLDER_H
#define ROCKSDB_FOLDER_H

#include <limits.h>

#include "dkv/plugin.h"

enum { FOLDER_NEW = 0 /* the number that stands for new/ */, FOLDER_PATH_MAX = PATH_MAX - 64 };
#define FOLDER_NONE UINT64_MAX /* the number of a database in memory */

struct folder {
    const char *path;
    const struct dkv_host *host;
    int fd;          /* holds the lock; -1 before folder_open */
    uint64_t newest; /* 0: there is no database */
};

/* Creates and locks it, and removes what a crash has left. Close it after a failure too. */
int folder_open(struct folder *folder, struct dkv_error *err);
void folder_close(struct folder *folder);
/* Only sets `newest`. It takes no lock and changes nothing, so the folder needs no closing. */
int folder_inspect(struct folder *folder, struct dkv_error *err);

void folder_name(const struct folder *folder, uint64_t number, char path_out[PATH_MAX]);
void folder_remove(const struct folder *folder, uint64_t number);
/* Makes new/ the newest database, durably. */
int folder_publish(struct folder *folder, struct dkv_error *err);

/* Leaves the folder without a database. */
int folder_set_aside(struct folder *folder, struct dkv_error *err);
/* Removes damaged/ if the disk could not hold as much again, unless it was protected. */
void folder_make_room(const struct folder *folder);
/* Protects the newest database for when it is set aside, and what is aside already. */
void folder_protect(const struct folder *folder);

/* Removes damaged/ durably. DKV_PENDING: a replaced database is still there. */
int folder_purge(const struct folder *folder, struct dkv_error *err);

#endif
