/* The checksums of state files. They stand where releases up to 0.5 skip them, and a text without
 * any is accepted. One flipped bit is corrected, also within a checksum or its marker.
 *
 * Any thread; pure. */
#ifndef DATADIR_CHECKSUM_H
#define DATADIR_CHECKSUM_H

#include "base/buf.h"

enum checksum_layout {
    CHECKSUM_OF_FILE, /* The first line is a comment that covers the rest. */
    CHECKSUM_OF_LINES /* Each line ends with the count of lines and its own checksum. */
};

/* From the best to the worst. */
enum checksum_result {
    CHECKSUM_INTACT,
    CHECKSUM_ABSENT,
    CHECKSUM_EMPTY,
    CHECKSUM_CORRECTED,
    CHECKSUM_CORRUPTED /* This includes missing lines. */
};

/* Appends the text with its checksums. */
void checksum_add(enum checksum_layout layout, const char *text, struct buf *to);
/* Corrects `stored` in place, and appends its text without the checksums. The corrupted lines, or
 * all of a corrupted file, are left out, so the text has no NUL. */
enum checksum_result checksum_verify(enum checksum_layout layout, struct buf *stored,
                                     struct buf *to);

#endif
