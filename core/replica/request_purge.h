/* Questions about a purge, and etcd's Defragment, as requests to a replica (request.h). A purge
 * itself begins with an ordinary write of the command PURGE. */
#ifndef REPLICA_REQUEST_PURGE_H
#define REPLICA_REQUEST_PURGE_H

#include "base/buf.h"
#include "replica/request.h"

enum purge_action {
    PURGE_LIST_MEMBERS, /* `data` gets a struct purge_member for each. */
    PURGE_LIST_ARCHIVE, /* It gets each struct purge_objects. DKV_EINVAL: there is no archive. */
    PURGE_DEFRAGMENT    /* rewrites this node's storage, if that frees a quarter of it */
};

/* Append-only: on the wire. */
enum purge_progress {
    PURGE_WAITING = 0,
    PURGE_AT_LOG = 1,
    PURGE_AT_STORAGE = 2,
    PURGE_BLOCKED = 3,
    PURGE_DONE = 4,
    PURGE_DOWN = 5
};

enum { PURGE_ERROR_MAX = 400, PURGE_NAME_MAX = 128, PURGE_FOLDERS_MAX = 10000 };

struct purge_report {
    uint64_t revision; /* of the newest PURGE that the member has applied */
    enum purge_progress progress;
    uint64_t copied_keys, keys;
    char error[PURGE_ERROR_MAX];
};

struct purge_member {
    char name[MEMBER_NAME_MAX];
    struct purge_report report;
};

/* The objects of one base, or of one timeline's log, that may hold purged values. */
struct purge_objects {
    char first[PURGE_NAME_MAX], last[PURGE_NAME_MAX]; /* in the order of names */
    uint64_t count, bytes;
};

/* Whether the archive's bucket keeps the content of deleted objects. */
enum purge_versions { PURGE_VERSIONS_UNKNOWN, PURGE_VERSIONS_NONE, PURGE_VERSIONS_KEPT };

struct request_purge {
    struct request head;
    enum purge_action action;

    /* Out. */
    uint64_t revision;            /* of the newest PURGE that this node has applied; 0: none */
    struct buf data;              /* The caller frees it. */
    enum purge_versions versions; /* of PURGE_LIST_ARCHIVE */
    char why[PURGE_ERROR_MAX];    /* with an error: a sentence for people, or "" */
};

#endif
