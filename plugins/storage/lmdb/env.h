/* The LMDB environment of one store: its directory, its lock, its state record.
 *
 * Three named databases: two that hold content, of which the state record names the active one (a
 * restore fills the other and then turns the record), and `meta` with that record.  The record
 * {format, applied index, active database} is written by env.c and by nothing else, in the
 * transaction that holds the data it speaks of.  The first long key adds a database for each content
 * (long_key.h), and only that raises the format from 1 to 2.
 *
 * Any thread may call what takes a transaction, as long as one transaction stays on one thread. */
#ifndef LMDB_ENV_H
#define LMDB_ENV_H

#include <lmdb.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>

#include "common/commit_times.h"
#include "common/error.h"
#include "dkv/storage.h"
#include "format/format.h"
#include "pacer.h"

#define ENV_FORMAT    2u
#define ENV_KEY_MAX   5000u
#define ENV_VALUE_MAX ((uint64_t)16 * 1024 * 1024)

#define ENV_META_NAME   "meta"
#define ENV_STATE_KEY   "state"
#define ENV_KNOWN_WORDS ((size_t)1 << 19)

/* The long keys of content i are in database ENV_LONG + i. */
enum { ENV_LONG = 2, ENV_TREES = 4 };

extern const char *const env_content_names[ENV_TREES];

struct env_state {
    uint64_t index;
    unsigned active; /* 0 or 1 */
};

struct env {
    MDB_env *mdb;
    MDB_dbi content[2];
    MDB_dbi meta;
    MDB_dbi catalog;
    const char *path;
    int lock_fd;
    const struct dkv_host *host;
    uint64_t limit;                /* bytes in use from which on no new values are wanted */
    atomic_bool full;              /* they are */
    uint64_t map_reserve;          /* The map has at least so many bytes beyond the limit. */
    _Atomic uint64_t disk_reserve; /* bytes taken behind the end of the file */
    uint64_t disk_reserve_max;     /* to which that grows */
    atomic_bool disk_full;         /* there is less than that */
    _Atomic uint64_t room; /* bytes that commits can still write, on the disk and in the map */
    _Atomic uint64_t file_bytes; /* of pages that were ever in use, as after the last commit */
    _Atomic uint64_t free_bytes; /* of those, on the free list */
    struct commit_times commit_times;
    _Atomic uint64_t commits_begun; /* see view_begin() */

    const uint8_t *base; /* of LMDB's map */
    uint64_t map_bytes;
    uint32_t page_size;
    _Atomic uint64_t pages;       /* no view has a page with this number or a higher one */
    _Atomic uint64_t *free_bits;  /* a bit for each page of the map, as of the last audit */
    _Atomic uint64_t *known_keys; /* see value_key_is_known() */
    atomic_bool is_large;         /* see readahead.h */
    atomic_bool is_damaged;       /* a writer found damage, so nothing is read or written */

    pthread_mutex_t write_lock; /* held from the check before a write to the audit after it */
    bool is_audited;            /* `digest` is that of the newest commit */
    uint64_t digest;
    struct pacer pacer;
};

struct env_config {
    const char *path;
    uint64_t map_size;     /* the limit */
    uint64_t reserve;      /* what may be applied after it is reached */
    uint64_t disk_reserve; /* taken of the disk in advance, at most */
    unsigned max_readers;
    const struct dkv_host *host;
    const _Atomic enum pace *pace; /* see struct pacer */
    bool is_anew;                  /* what is there is damaged and is set aside */
};

enum { LOG_LEVEL_INFO = 1, LOG_LEVEL_WARNING = 2, LOG_LEVEL_ERROR = 3 }; /* of dkv_host.log */

/* The only place where an LMDB (or errno) code becomes a status. */
int lmdb_status(int code);

void host_log(const struct dkv_host *host, int level, const char *fmt, ...) DKV_PRINTF(3, 4);

int env_open(struct env *env, const struct env_config *config, struct env_state *state_out,
             struct dkv_error *err);
void env_close(struct env *env);
/* False unless this is an intact state record of a known format. */
bool env_state_read(struct dkv_slice stored, struct env_state *state_out);
/* Exchanges the open files of two environments, of which nobody has a view. */
void env_exchange(struct env *a, struct env *b);
/* Syncs the directory that both texts name together.  Returns an errno. */
int directory_sync(const char *path, const char *above);

/* What a call that may write pages has given, with errno 0 before it.  LMDB says EIO of a write that was
 * cut short, which a full disk does; of one that failed it passes errno on. */
int env_written(int code);

/* Commits a write transaction durably, for env_write() and for the creation of a store.  With a
 * state the record changes in the same transaction, NULL leaves it as it is.  The transaction is
 * gone afterwards either way.  Returns an LMDB code. */
int env_commit(struct env *env, MDB_txn *txn, const struct env_state *state);

/* Opens the database for the long keys of a content in a write transaction.  Returns an LMDB code. */
int env_long_open(struct env *env, MDB_txn *txn, unsigned content, MDB_dbi *dbi_out);

/* file.c */
int env_file_create_if_missing(const char *path, struct dkv_error *err);
/* Opens `mdb`, with a lower `limit` than configured where address space is short. */
int env_file_map(struct env *env, const struct env_config *config, struct dkv_error *err);
/* Explains EACCES, because LMDB does not say which of its two files it could not open. */
int env_file_refuse_closed(const char *path, struct dkv_error *err);

/* room.c */
uint64_t env_used_bytes(const struct env *env); /* of pages in use, as after the last commit */
/* Finds out whether the limit is reached, or the disk full.  After a commit: what it has freed counts as
 * room. */
void env_measure(struct env *env);
/* So much of the disk is taken in advance, or less if it is a small one.  Before the first measure. */
void env_reserve(struct env *env, const char *path, uint64_t bytes);
/* Doubles the reserve until it has so many bytes or its maximum; env_measure takes the space. */
void env_grow_reserve(struct env *env, uint64_t bytes);
/* Whether so many bytes of values fit, as it was at the last measure, and leave what deletes need. */
bool env_has_room_for(const struct env *env, uint64_t bytes);

#endif
