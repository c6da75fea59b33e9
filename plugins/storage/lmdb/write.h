/* The one way to change the file: a write transaction that is verified before, guarded while it
 * runs and audited after its commit.  Any thread may call it; writers take turns. */
#ifndef LMDB_WRITE_H
#define LMDB_WRITE_H

#include "env.h"
#include "order.h"

struct write {
    unsigned content;
    bool clears;     /* removes every row of the content */
    bool appends;    /* Keys past the end fill their pages.  There are only puts. */
    bool is_unpaced; /* The host's thread waits for it, and is not interrupted. */
    const struct generation *generation; /* its newest value of each key is written; or NULL */
    const struct dkv_slice *last_key;    /* Greater keys are left out, unless it is NULL. */
    const struct env_state *state;       /* NULL leaves the state record as it is */
};

/* Returns an LMDB code.  With 0 the write is durable. */
int env_write(struct env *env, const struct write *write);

#endif
