/* `dkvd --check-recovery DIR`: what a start would make of a data directory.  Reads only;
 * a process of its own, and no dkvd may run on the directory meanwhile. */
#ifndef TOOLS_CHECK_RECOVERY_H
#define TOOLS_CHECK_RECOVERY_H

#include <stdio.h>

#include "admission/identity.h"
#include "replica/snapshot/folder.h"
#include "wal/wal.h"

/* Prints the verdict; gives the exit code that a start would end with, 0 if it would go on. */
int check_recovery(const char *data_dir, FILE *to);

/* What is in a data directory, but for the storage: only the configuration and its plugin know that. */
struct found_data {
    struct identity who;
    struct wal_recovery log; /* wal_recovery_fini, also after an error */
    struct snapshot_found snapshots;
};

struct buf;
/* Appends lines for people to `report`: what there is, or why it cannot be read. */
int found_data_read(struct fs *fs, const char *data_dir, const struct datadir_identity *dir,
                    struct found_data *found_out, struct buf *report);

#endif
