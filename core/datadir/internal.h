/* Private to core/datadir. */
#ifndef DATADIR_INTERNAL_H
#define DATADIR_INTERNAL_H

#include "datadir/datadir.h"

/* DKV_ETOOBIG: the file has more than fits; DKV_ECORRUPT: it has a zero byte. */
int datadir__read_text(struct fs *fs, const char *name, char *to, size_t size);
/* Durably, or not at all. */
int datadir__write_text(struct fs *fs, const char *name, const char *text);

/* EXISTS and REJOIN have no place for a checksum. But their ids are hashes or random, so one that
 * differs from the expected id in a single byte is a corrupted copy of it. */
static inline bool datadir__is_corrupted_copy(const void *found, const void *expected, size_t len)
{
    size_t differences = 0;

    for (size_t i = 0; i < len; i++)
        differences += ((const uint8_t *)found)[i] != ((const uint8_t *)expected)[i];
    return differences == 1;
}

#endif
