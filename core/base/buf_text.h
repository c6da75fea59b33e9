/* A buffer's bytes as a C string. */
#ifndef BASE_BUF_TEXT_H
#define BASE_BUF_TEXT_H

#include "base/buf.h"

/* Puts a NUL behind the bytes.  The caller may take the result, and free it instead of the buffer. */
static inline char *buf_to_text(struct buf *b)
{
    *buf_reserve(b, 1) = '\0';
    return (char *)b->data;
}

#endif
