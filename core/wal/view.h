/* A segment as a start reads it: from the front of both zones, as far as it is asked for, because most
 * of the file may never have been written.
 *
 * Past the page cache: after a failed sync that has what the disk will never get.  Blocking. */
#ifndef WAL_VIEW_H
#define WAL_VIEW_H

#include "wal/format.h"

struct wal__view {
    struct fs_file *file;
    uint8_t *bytes; /* as many as the file has; those not asked for are not read */
    uint64_t size;
    uint64_t zone_end, data_end; /* up to where each zone was read */
    bool is_unreadable;          /* the disk does not give all of it: no torn write does that */
};

/* Gives a view, closed by wal__view_close, with the superheaders in it. */
int wal__view_open(struct fs *fs, const char *path, struct wal__view *view_out);
/* Whether the place of a header still has this fingerprint, or lies beyond the file. */
bool wal__view_is_untouched(struct wal__view *view, uint64_t offset, uint32_t residue);
void wal__view_close(struct wal__view *view);
/* These bytes, borrowed until the view is closed; NULL if the file is shorter.  Bytes that cannot be
 * read become something that no checksum fits. */
const uint8_t *wal__view_at(struct wal__view *view, uint64_t offset, uint64_t len);

/* Reads that part of a file into bytes, block by block, with the same filling for blocks that cannot be read.
 * False if there was one. */
bool wal__read_blocks(struct fs_file *file, uint8_t *bytes, uint64_t from, uint64_t to);

#endif
