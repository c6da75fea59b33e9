/* A set of revoked certificates.  It only grows, so the union of two sets is always right, in
 * whatever order nodes, files and backups bring them.  Zero-initialised is empty. */
#ifndef TRUST_REVOKED_H
#define TRUST_REVOKED_H

#include <stdbool.h>
#include <string.h>

#include "dkv/certificate.h"

/* As text they fit into a value of 1 MiB. */
enum { REVOKED_MAX = 8192 };

struct revoked {
    struct dkv_certificate_id *ids; /* sorted; the owner frees them */
    size_t count;
};

static inline bool certificate_is_same(const struct dkv_certificate *one,
                                       const struct dkv_certificate *other)
{
    return memcmp(&one->id, &other->id, sizeof(one->id)) == 0;
}

bool revoked_has(const struct revoked *set, const struct dkv_certificate_id *id);
/* False if the set lacks it and is full. */
bool revoked_add(struct revoked *set, const struct dkv_certificate_id *id);
size_t revoked_count_missing(const struct revoked *set, const struct revoked *others);

#endif
