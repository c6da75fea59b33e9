/* A storage decorator that lets every key have a lease.
 *
 * The key of an attachment (kv/lease.h) is ten bytes longer than the user's, and may exceed the limit
 * of a storage that holds the user's key.  Such a record is stored under a hash, with the user's key
 * appended to its value.  Scans and snapshots show the original, so digests, snapshot files and backups
 * are the same on every storage.  A scan gives a lease's hashed attachments first, in the order of
 * their hashes, and can continue after each.  get() does not find them; nothing reads one by its key.
 *
 * Threads and errors are those of dkv/storage.h. */
#ifndef NODE_STORAGE_LONG_KEYS_H
#define NODE_STORAGE_LONG_KEYS_H

#include "dkv/storage.h"

/* Whether the store needs the decorator, and has room for its records. */
bool long_keys_suits(const struct dkv_store *store);

/* Borrows such a store.  The result has no close(): free() it after the inner store is closed. */
struct dkv_store *long_keys_wrap(struct dkv_store *inner);

#endif
