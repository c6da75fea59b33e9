/* Hands the memory of a buf to libevent, because a copy of a long one costs its page faults again. */
#ifndef API_BUF_MOVE_H
#define API_BUF_MOVE_H

#include "base/buf.h"

struct evbuffer;

/* Appends `from` as one contiguous part, and empties it.  Creates *to if it is NULL.  Does nothing if
 * `from` is empty. */
void buf_move(struct evbuffer **to, struct buf *from);

#endif
