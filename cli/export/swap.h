/* Replaces the files of a directory in one step, and can take that back, also after a kill.
 *
 * The directory itself stays, so that mounts and watchers of it see the change.  As in a volume of
 * Kubernetes, each of its entries NAME is a link to ..data/NAME, and ..data is a link to the folder
 * of the present version.  A new version is built in a private work directory, whose lock makes
 * exports take turns.  A function that returns an exit code has said why it failed. */
#ifndef CLI_EXPORT_SWAP_H
#define CLI_EXPORT_SWAP_H

#include <limits.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"

enum { SWAP_VERSION_SIZE = 32 };

/* A descriptor is -1 unless it is open. */
struct swap {
    char path[PATH_MAX]; /* absolute, and without links */
    uint64_t patience_us;
    bool is_new;                     /* This export has made the directory. */
    char version[SWAP_VERSION_SIZE]; /* the name of `present` */
    int directory;
    int present; /* the version that is to be replaced, if there is one */
    int work;    /* open while it is locked */
    int fresh;   /* the new version */
};

/* Whether the swap needs this name in the directory. */
bool swap_reserves(struct dkv_slice name);
/* Waits for a running export, but no longer than `patience_us` for its check, and takes back what a
 * killed one has left unchecked.  Close the swap even if this fails. */
int swap_open(struct swap *swap, const char *path, uint64_t patience_us);
/* Whether the directory has exactly the links to the entries of `present`. */
bool swap_is_linked(const struct swap *swap);
/* Takes the lock, and makes `fresh` with the permissions of the directory.  It refuses a directory
 * that has anything but the files of an export. */
int swap_begin(struct swap *swap);
/* Puts `fresh`, which is complete and durable, in place.  It stays there only after swap_confirm. */
int swap_install(struct swap *swap);
int swap_confirm(struct swap *swap);
/* Takes back an install whose check has failed.  Afterwards the swap can only be closed. */
int swap_take_back(struct swap *swap);
/* Removes the old version and the work directory, and warns if it cannot.  It may be called again. */
void swap_close(struct swap *swap);

#endif
