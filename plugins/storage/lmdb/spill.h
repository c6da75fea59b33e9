/* Writes the pages of a large transaction in small steps, ahead of its commit.
 *
 * LMDB would keep up to 512 MiB of them on the heap and send them to the disk in one burst, behind
 * which the Raft log's syncs would wait.  No root leads to a spilled page before the commit, so a
 * crash or an abort leaves the file as valid as before.  The calls return LMDB codes, and belong to
 * the transaction's thread. */
#ifndef LMDB_SPILL_H
#define LMDB_SPILL_H

#include <lmdb.h>
#include <stdint.h>

struct spill {
    MDB_txn *txn;        /* The caller sets this, and zeroes the rest. */
    MDB_cursor *scratch; /* NULL before the first step */
    uint64_t dirty_bytes, spilled_bytes;
};

/* Call before a change that dirties about so many bytes.  It may wait for the disk. */
int spill_before_change(struct spill *spill, uint64_t bytes);
/* Must precede the commit.  An abort needs no call. */
int spill_finish(struct spill *spill);
/* Call before the commit or abort of any write transaction. */
void spill_forget(MDB_txn *txn);

#endif
