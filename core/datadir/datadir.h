/* The data directory: who it belongs to, and that nobody else uses it.
 *
 *   FORMAT   "dkv data 1" or 2: the newest layout this directory needs
 *   NODE     name, incarnation, cluster, members, whether there is a log: "key = value" lines
 *   PEERS    the other members, a line for each: id, incarnation, limits, what it had acknowledged
 *   LOCK     held while a daemon runs
 *   wal/ snap/ store/<plugin>/
 *
 * Opened at the start of the process; datadir_write_peers runs inside an env job. */
#ifndef DATADIR_DATADIR_H
#define DATADIR_DATADIR_H

#include <stdbool.h>
#include <stdint.h>

#include "base/fs.h"
#include "base/limits.h"

/* In a container, `dkvd --setup` writes this file before the first start. */
#define DATADIR_SETUP_RECORD "SETUP"
/* dkv-pod writes this one before the first start, and while the node runs. */
#define DATADIR_ARCHIVE_KEYS "ARCHIVE_KEYS"

#define DATADIR_NAME_MAX         64
#define DATADIR_MEMBERS_TEXT_MAX MEMBERS_TEXT_MAX

struct datadir_identity {
    char node_name[DATADIR_NAME_MAX];
    char cluster_name[DATADIR_NAME_MAX];
    uint8_t cluster_id[16];
    uint64_t incarnation; /* random; another one for a directory that was emptied */
    bool has_log;         /* the first start has made vote file and log */
    /* "name=host:port" each, and "#id" in hexadecimal behind it where the id is not made from the name: those with
     * which this node began.  "" if and only if it is joining. */
    char members[DATADIR_MEMBERS_TEXT_MAX];
    bool is_joining;  /* no cluster has it yet */
    bool has_company; /* it began alone, and is not alone any more */
    uint64_t
        joined_index; /* of the entry that made it a member; 0: it was one from the beginning */
    /* dkvd --recover-alone: the next start goes on without the other members, in this term.  0: no, or it has. */
    uint64_t alone_term;
};

struct datadir_peer {
    uint64_t id, incarnation;
    uint32_t key_max, value_max; /* 0: it has not sent them yet */
    /* It had acknowledged, in this term, its log up to this entry; 0: not known. */
    uint64_t acked_term, acked_log_term, acked_index;
    unsigned entry_version; /* of its last hello; 0: not known */
};

struct datadir;

/* Creates the directory (0700) if absent, locks it, and reads or makes its identity.  `identity`
 * says what to write into a new directory; on return it holds what the directory says.  Errors, whose
 * text says what to do: STATUS_EFOREIGN (another node's or cluster's), DKV_ENOTSUP (a newer format),
 * DKV_EUNAVAIL (another dkvd runs on it), DKV_ECORRUPT (NODE makes no sense), DKV_EPERM, DKV_EINVAL (a
 * file system that loses data, or no directory), or a status of files. */
int datadir_open(const char *path, bool allow_any_fs, struct datadir_identity *identity,
                 struct datadir **dir_out, struct dkv_error *err);
void datadir_close(struct datadir **dir);
/* Whether datadir_open could use this directory, or make it; changes nothing.  The same errors, as far as they can be
 * known without opening anything in it. */
int datadir_check(const char *path, bool allow_any_fs, struct dkv_error *err);
bool datadir_is_locked(const char *path); /* A dkvd runs on it. */

/* The part of datadir_open that reads or makes the files of the directory, which is there.  `path` is for
 * texts. */
int datadir_identify(struct fs *fs, const char *path, struct datadir_identity *identity,
                     struct dkv_error *err);

/* What a start would find, without changing or locking anything; errors as datadir_open. */
int datadir_inspect(const char *path, struct fs *fs, struct datadir_identity *identity_out,
                    struct dkv_error *err);

/* Reads NODE; locks nothing.  DKV_ECORRUPT if it makes no sense. */
int datadir_read_identity(struct fs *fs, struct datadir_identity *identity_out);
/* Replaces NODE durably. */
int datadir_write_identity(struct fs *fs, const struct datadir_identity *identity);

/* The name of the node that a data directory belongs to; false if there is none, or it cannot be read. */
bool datadir_find_name(const char *path, char *name_out, size_t size);

/* The log was opened: from now on a start without one is refused.  Once is enough. */
int datadir_note_log(struct datadir *dir, struct datadir_identity *identity);

/* The node was in no cluster and had no entry: all that it made is removed, but for its name and its
 * incarnation. */
int datadir_forget_cluster(struct datadir *dir, struct datadir_identity *identity);

struct fs *datadir_fs(struct datadir *dir); /* borrowed; its root is the directory */
const char *datadir_path(const struct datadir *dir);

/* Peers as far as known; count_out <= MEMBERS_MAX.  The list is partial if corrupted lines were
 * left out.  DKV_ECORRUPT: no line is intact. */
int datadir_read_peers(struct fs *fs, struct datadir_peer *peers_out, uint32_t *count_out,
                       bool *is_partial_out, struct dkv_error *err);
/* Replaces PEERS durably. */
int datadir_write_peers(struct fs *fs, const struct datadir_peer *peers, uint32_t count);

#endif
