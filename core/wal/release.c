#include "wal/release.h"

#include <string.h>

#include "wal/format.h"
#include "wal/vote.h"

/* Later releases write the number of the newest segment and its checksum here at every start. */
enum { NEWEST_OFFSET = 120, NEWEST_BYTES = 16 };

static bool is_copy_of_0_1(struct fs_file *file, uint64_t offset)
{
    uint8_t head[NEWEST_OFFSET + NEWEST_BYTES];
    size_t len = 0;

    return file->fs->ops->read(file, head, sizeof(head), offset, &len) == DKV_OK &&
           len == sizeof(head) && memcmp(head, "DKVVOTE\n", 8) == 0 &&
           wal__is_blank(head + NEWEST_OFFSET, NEWEST_BYTES);
}

bool wal_was_last_opened_by_0_1(struct fs *fs)
{
    struct fs_file *file;
    bool is_old;

    if (fs->ops->open(fs, WAL__VOTE_PATH, FS_READ, &file) != DKV_OK)
        return false;
    is_old = is_copy_of_0_1(file, 0) && is_copy_of_0_1(file, WAL__BLOCK);
    (void)fs->ops->close(file);
    return is_old;
}
