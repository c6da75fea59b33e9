/* What a cluster records of itself in the context of Raft's configuration.  From there it reaches
 * snapshots and the base of the log, and is known at a start before any storage is open.
 * docs/internals/formats.md has the encoding. */
#ifndef REPLICA_IDENTITY_RECORD_H
#define REPLICA_IDENTITY_RECORD_H

#include "replica/identity/identity.h"
#include "replica/identity/origin.h"

enum { FORMER_MEMBERS_MAX = 64 };

/* The older cluster because of which this one refuses clients. */
struct fence {
    bool is_set;
    struct cluster_identity rival;
    char node[MEMBER_NAME_MAX]; /* of that cluster, which was met */
};

struct cluster_record {
    struct cluster_identity identity;
    /* An earlier entry with this identity is committed.  Until then a new leader may replace it. */
    bool is_confirmed;
    bool is_from_backup; /* Nothing is served before the first restore. */
    struct cluster_origin origin;
    uint32_t fences_lifted;
    struct fence fence;
    uint32_t former_count;
    struct former_member former[FORMER_MEMBERS_MAX]; /* the oldest first */
};

/* No more than RAFT_CONTEXT_MAX bytes: the oldest former members are left out if need be. */
void cluster_record_encode(struct buf *to, const struct cluster_record *record);
/* No bytes give a record without an identity.  False if the bytes are malformed. */
bool cluster_record_decode(const uint8_t *data, size_t len, struct cluster_record *record_out);

/* Replaces a former member of that name, and the oldest one if the list is full. */
void cluster_record_add_former(struct cluster_record *record, const char *name, const char *address,
                               bool is_called);

#endif
