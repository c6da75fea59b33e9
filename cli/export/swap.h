/* Replaces a directory in one step, and can take that back, also after a kill.
 *
 * The new one is built in a private work directory beside it, whose lock makes exports take turns.
 * A function that returns an exit code has said why it failed. */
#ifndef CLI_EXPORT_SWAP_H
#define CLI_EXPORT_SWAP_H

#include <limits.h>
#include <stdbool.h>

/* A descriptor is -1 unless it is open. */
struct swap {
    char path[PATH_MAX]; /* absolute, and without links */
    char work_path[PATH_MAX + 16];
    const char *name, *work_name; /* the last parts of these paths */
    int parent;
    int present; /* the directory that is to be replaced, if it exists */
    int work;    /* open while it is locked */
    int fresh;   /* the new directory */
};

/* Waits for a running export, and takes back what a killed one has left unchecked.  Close the swap
 * even if this fails. */
int swap_open(struct swap *swap, const char *path);
/* Takes the lock, and makes `fresh` with the permissions of `present`.  It refuses a directory that
 * has anything but the files of an export. */
int swap_begin(struct swap *swap);
/* Puts `fresh`, which is complete and durable, in place.  With `needs_check` it stays there only
 * after swap_confirm. */
int swap_install(struct swap *swap, bool needs_check);
int swap_confirm(struct swap *swap);
/* Takes back an install whose check has failed.  Afterwards the swap can only be closed. */
int swap_take_back(struct swap *swap);
/* Removes the work directory, and warns if it cannot.  It may be called again. */
void swap_close(struct swap *swap);

#endif
