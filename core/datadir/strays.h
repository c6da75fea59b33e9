/* Names the files that keep a directory from being a node's. Any thread. */
#ifndef DATADIR_STRAYS_H
#define DATADIR_STRAYS_H

#include <stddef.h>

/* It starts zeroed. */
struct datadir_strays {
    size_t count;
    char first[40]; /* in byte order, so that the text does not depend on the file system */
    char text[96];  /* such as: the hidden file ".gitkeep" and 2 more */
};

void datadir_strays_add(struct datadir_strays *strays, const char *name);

#endif
