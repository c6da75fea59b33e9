/* Looks the name of the server up once more: a server that takes the place of another one may have another
 * address.  That can take long, so it has a thread. */
#ifndef REDIS_LOOKUP_H
#define REDIS_LOOKUP_H

#include <stdbool.h>

#include "address.h"

struct lookup;

/* NULL: no memory. */
struct lookup *lookup_begin(const struct location *location);
bool lookup_is_over(const struct lookup *lookup);
/* Replaces an address that does not work by the next one of the name, so that all get a turn.
 * False: the name has no other. */
bool lookup_follow(const struct lookup *lookup, struct address *address);
/* At any time; NULL does nothing. */
void lookup_end(struct lookup *lookup);

#endif
