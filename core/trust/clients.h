/* The certificates with which clients have connected to any node.
 *
 * Both times of an entry only rise, so nodes agree once they have merged each other's entries.  A
 * change sets one time above the other even if the clock is behind.  A clock that was ahead leaves
 * them in the future, so durations are measured from heard_s.  Zero-initialised is empty. */
#ifndef TRUST_CLIENTS_H
#define TRUST_CLIENTS_H

#include "trust/revoked.h"

enum { CLIENTS_MAX = 1024 };

struct client_entry {
    struct dkv_certificate certificate;
    int64_t seen_s;
    int64_t renewed_s; /* when its name came with a newer certificate; 0: never */
    int64_t heard_s;   /* when seen_s rose last, by this node's clock; it is not passed on */
    uint64_t sequence; /* of its last change on this node */
};

struct clients {
    struct client_entry *entries; /* the owner frees them */
    size_t count;
    uint64_t sequence; /* counts all changes */
    uint64_t events;   /* counts those that are more than a later seen_s */
    uint64_t renewals;
};

static inline bool client_is_renewed(const struct client_entry *entry)
{
    return entry->renewed_s > entry->seen_s;
}

/* A client uses this certificate now.  A full list keeps those in use that expire first. */
void clients_note(struct clients *clients, const struct dkv_certificate *certificate,
                  const struct revoked *revoked, int64_t now_s);
void clients_merge(struct clients *clients, const struct client_entry *other,
                   const struct revoked *revoked, int64_t now_s);

#endif
