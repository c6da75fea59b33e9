/* Room on the disk. A delete frees space only after a flush and a compaction have written more.
 * So the store reports a full disk while there is still headroom, and holds a part of that in a
 * file, where other programs cannot take it. Any thread that may block. */
#ifndef ROCKSDB_RESERVE_H
#define ROCKSDB_RESERVE_H

#include <pthread.h>
#include <stdatomic.h>

#include "folder.h"

struct reserve {
    pthread_mutex_t lock;
    int fd;                      /* -1 before reserve_open */
    uint64_t disk_bytes;         /* UINT64_MAX if the file system does not say */
    _Atomic uint64_t data_bytes; /* set by the owner; the headroom grows with it */
    _Atomic uint64_t held_bytes, free_bytes;
    atomic_bool is_full;
};

/* Keeps what an earlier run held. */
int reserve_open(struct reserve *reserve, const struct folder *folder, struct dkv_error *err);
void reserve_close(struct reserve *reserve);

/* Measures the disk. If it is full and RocksDB has files to write, the reserve is released. */
void reserve_update(struct reserve *reserve, bool is_writing);
/* Tries to create a file of this size. Unlike the free space, that also shows a quota. */
bool reserve_probe(const struct folder *folder, uint64_t bytes);

#endif
