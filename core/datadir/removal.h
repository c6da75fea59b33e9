/* The data of a removed member that joins again. The file REJOIN says that it must be set aside, and
 * the folder removed/ keeps the last such copy. All calls block, and may be repeated after a crash. */
#ifndef DATADIR_REMOVAL_H
#define DATADIR_REMOVAL_H

#include "datadir/datadir.h"

#define REMOVAL_FOLDER "removed"

/* A node that was removed while it ran stays away so long, so that there is time to stop it. */
enum { REMOVAL_DELAY_S = 30 };
/* This time marks a single node without data that resets itself, and may then bootstrap. */
enum { REMOVAL_TIME_RESET = 1 };

struct removal_mark {
    uint8_t cluster_id[16];
    uint64_t incarnation; /* of the removed member; 0: there is no mark */
    uint64_t time_s;      /* 0: it was down at the time */
};

/* A missing file gives an empty mark. DKV_ECORRUPT: it cannot be parsed. */
int removal_mark_read(struct fs *fs, struct removal_mark *mark_out);
/* The log must be closed. */
int removal_mark_write(struct fs *fs, const struct removal_mark *mark);
int removal_mark_clear(struct fs *fs);
bool removal_is_recent(const char *data_dir, uint64_t now_s);

/* Leaves a directory that is joining, under the new incarnation, and updates `identity`. */
int removal_set_aside(struct datadir *dir, const struct removal_mark *mark, uint64_t incarnation,
                      struct datadir_identity *identity);
/* The copy need not exist. */
uint64_t removal_copy_bytes(const struct datadir *dir);
int removal_delete_copy(struct datadir *dir);

uint64_t removal_tree_bytes(const char *path);
/* Deletes a directory with all that is in it, and follows no link. */
int removal_delete_tree(const char *path);

#endif
