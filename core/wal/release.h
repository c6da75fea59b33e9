/* Which release has last used the log of a data directory.  Blocking; changes nothing. */
#ifndef WAL_RELEASE_H
#define WAL_RELEASE_H

#include <stdbool.h>

#include "base/fs.h"

/* False too if the vote file cannot be read. */
bool wal_was_last_opened_by_0_1(struct fs *fs);

#endif
