/* The random identity of a cluster.  Two clusters that were founded from the same configuration
 * have the same cluster id and the same node ids, and differ only in this.  A plain value. */
#ifndef BASE_CLUSTER_IDENTITY_H
#define BASE_CLUSTER_IDENTITY_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/codec.h"

enum { CLUSTER_IDENTITY_TEXT_SIZE = 33 };

/* All zero: there is none. */
struct cluster_identity {
    uint8_t id[16];
    uint64_t created_us; /* since 1970; it grows with each --recover-alone, whatever clocks say */
    bool is_adopted;     /* the cluster had data before it got an identity */
};

bool cluster_identity_is_set(const struct cluster_identity *identity);
bool cluster_identity_equal(const struct cluster_identity *a, const struct cluster_identity *b);
/* A total order on different identities, so that two clusters agree which of them is older.  A
 * cluster without an identity is the oldest, and one that adopted it comes next. */
bool cluster_identity_is_older(const struct cluster_identity *a, const struct cluster_identity *b);

/* Hexadecimal digits, or "none". */
void cluster_identity_format(const struct cluster_identity *identity,
                             char text_out[CLUSTER_IDENTITY_TEXT_SIZE]);

void cluster_identity_encode(struct buf *to, const struct cluster_identity *identity);
void cluster_identity_decode(struct decoder *d, struct cluster_identity *identity_out);

#endif
