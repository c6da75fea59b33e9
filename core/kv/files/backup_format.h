/* Private to kv/backup_*.c: the constants of the file that kv/files/backup.h describes. */
#ifndef KV_FILES_BACKUP_FORMAT_H
#define KV_FILES_BACKUP_FORMAT_H

#include "base/xxh3.h"
#include "kv/files/backup.h"

#define BACKUP__MAGIC "DKVBACK\n"
#define BACKUP__HEAD  0x44414548u /* "HEAD" */
#define BACKUP__CHUNK 0x4b4e4843u /* "CHNK" */
#define BACKUP__END   0x0a444e45u /* "END\n" */

enum {
    BACKUP__MAGIC_BYTES = 16,
    BACKUP__BLOCK_HEADER = 12,
    BACKUP__CHECKSUM_BYTES = 8,
    BACKUP__CHUNK_TARGET = 256 << 10,
    BACKUP__BLOCK_MAX = 16 << 20 /* a full chunk and one record of the largest value */
};

/* Lengths have a check of their own, so that a damaged one does not look like a truncated file. */
static inline uint32_t backup__check(const void *data, size_t len)
{
    return (uint32_t)XXH3_64bits(data, len);
}

#endif
