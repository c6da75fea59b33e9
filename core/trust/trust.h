/* What a node knows about certificates: which are revoked, which its clients use, and which its
 * transports and peers have.  It does no I/O; node/peers/node_trust.c stores and replicates it.
 *
 * Any thread.  Each call holds one lock, for work in memory only. */
#ifndef TRUST_TRUST_H
#define TRUST_TRUST_H

#include <stdatomic.h>

#include "base/buf.h"
#include "base/limits.h"
#include "trust/report.h"

struct trust;

/* How far a copy has come.  Each number only rises, and all zeros stand for an empty copy. */
struct trust_position {
    size_t revoked;
    uint64_t sequence, events; /* as in struct clients */
};

struct trust_status {
    struct trust_position position;
    bool is_stored;   /* the file has all revocations */
    bool is_recorded; /* the replicated record has them, and with it each new backup */
};

struct trust_voters {
    size_t count, connected;
    struct dkv_certificate_id ids[MEMBERS_MAX]; /* of the connected ones, including this node */
};

struct trust *trust_new(void);
void trust_free(struct trust **trust);

/* Adds all, or none with DKV_ETOOBIG if there would be more than `count_max`. */
int trust_revoke(struct trust *trust, const struct revoked *more, size_t count_max,
                 size_t *added_out);
bool trust_is_revoked(struct trust *trust, const struct dkv_certificate_id *id);
void trust_note_client(struct trust *trust, const struct dkv_certificate *certificate,
                       int64_t now_s);
/* Changes when open connections must be judged again.  It is read without the lock. */
const atomic_uint *trust_epoch(const struct trust *trust);

/* Each takes the rows. */
void trust_set_own(struct trust *trust, struct trust_rows rows);
void trust_set_peers(struct trust *trust, struct trust_rows rows);

void trust_set_voters(struct trust *trust, const struct trust_voters *voters);
/* Whether the connected voters are a majority now, and would be none after these revocations. */
bool trust_would_end_quorum(struct trust *trust, const struct revoked *more);

/* Appends the lines that a copy at `since` lacks, and returns its position with them. */
struct trust_position trust_export(struct trust *trust, struct trust_position since,
                                   struct buf *to);
/* Returns the number of lines that are unreadable, or for which there is no space. */
size_t trust_import(struct trust *trust, struct dkv_slice lines, int64_t now_s);
void trust_export_record(struct trust *trust, struct buf *to);
/* The replicated record has this value now. */
void trust_import_record(struct trust *trust, struct dkv_slice lines);
void trust_set_stored(struct trust *trust, size_t revoked);

struct trust_status trust_get_status(struct trust *trust);
/* Gives a copy, and the status of the same moment. */
struct revoked trust_list_revoked(struct trust *trust, struct trust_status *status_out);
/* Gives the judged rows. */
struct trust_rows trust_report(struct trust *trust, int64_t now_s);
/* The id of the certificate with which this node calls its peers; zeros if it has none. */
struct dkv_certificate_id trust_peer_id(struct trust *trust);

#endif
