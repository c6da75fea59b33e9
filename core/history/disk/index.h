/* Collects a row for each change of a file, and sorts them when the file is sealed. */
#ifndef HISTORY_DISK_INDEX_H
#define HISTORY_DISK_INDEX_H

#include "history/disk/format.h"

/* It starts zeroed. */
struct history_index {
    struct buf rows;  /* each with its key behind it */
    struct buf items; /* that point to them */
    size_t count;
};

/* Copies the row.  Revisions must not fall. */
void history_index_add(struct history_index *index, const struct history_row *row);
void history_index_sort(struct history_index *index);
/* The key is borrowed from the index. */
struct history_row history_index_row(const struct history_index *index, size_t i);
void history_index_fini(struct history_index *index);

#endif
