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
    /* Since 1970.  0: the cluster had data before it got an identity.  A fork keeps it. */
    uint64_t founded_us;
    uint64_t forked_us; /* by --recover-alone; it only grows, whatever clocks say.  0: never */
};

bool cluster_identity_is_set(const struct cluster_identity *identity);
bool cluster_identity_equal(const struct cluster_identity *a, const struct cluster_identity *b);
/* It was given to an existing cluster, so a member with data may not know it yet. */
bool cluster_identity_is_adopted(const struct cluster_identity *identity);
/* A total order on different identities, so that two clusters agree which of them is older.  A
 * cluster without an identity is the oldest.  A fork comes right after its origin. */
bool cluster_identity_is_older(const struct cluster_identity *a, const struct cluster_identity *b);

/* Hexadecimal digits, or "none". */
void cluster_identity_format(const struct cluster_identity *identity,
                             char text_out[CLUSTER_IDENTITY_TEXT_SIZE]);

void cluster_identity_encode(struct buf *to, const struct cluster_identity *identity);
void cluster_identity_decode(struct decoder *d, struct cluster_identity *identity_out);

#endif
