#include "trust/clients.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/mem.h"

/* Open connections are noted every 20 s, so a certificate that is unused for QUIET_S has none. */
enum { SEEN_STEP_S = 60, QUIET_S = 300 };

static int64_t later(int64_t one, int64_t other)
{
    return one > other ? one : other;
}

static int64_t earlier(int64_t one, int64_t other)
{
    return one < other ? one : other;
}

static struct client_entry *find(const struct clients *clients,
                                 const struct dkv_certificate *certificate)
{
    for (size_t i = 0; i < clients->count; i++) {
        if (certificate_is_same(&clients->entries[i].certificate, certificate))
            return &clients->entries[i];
    }
    return NULL;
}

/* The lowest rank is evicted first: unused certificates by age, then those that last longest. */
static int64_t rank(const struct client_entry *entry, const struct revoked *revoked, int64_t now_s)
{
    const struct dkv_certificate *certificate = &entry->certificate;

    if (client_is_renewed(entry) || certificate->not_after <= now_s ||
        revoked_has(revoked, &certificate->id))
        return INT64_MIN + entry->seen_s;
    return -certificate->not_after;
}

static struct client_entry *find_space(struct clients *clients, const struct client_entry *entry,
                                       const struct revoked *revoked, int64_t now_s)
{
    struct client_entry *evicted = NULL;
    int64_t lowest = rank(entry, revoked, now_s);

    if (clients->entries == NULL)
        clients->entries = xcalloc(CLIENTS_MAX, sizeof(*entry));
    if (clients->count < CLIENTS_MAX)
        return &clients->entries[clients->count++];
    for (size_t i = 0; i < clients->count; i++) {
        int64_t its = rank(&clients->entries[i], revoked, now_s);

        if (its < lowest) {
            lowest = its;
            evicted = &clients->entries[i];
        }
    }
    return evicted;
}

static void raise_times(struct clients *clients, struct client_entry *entry, int64_t seen_s,
                        int64_t renewed_s)
{
    bool was_renewed = client_is_renewed(entry);

    if (seen_s <= entry->seen_s && renewed_s <= entry->renewed_s)
        return;
    entry->seen_s = later(entry->seen_s, seen_s);
    entry->renewed_s = later(entry->renewed_s, renewed_s);
    entry->sequence = ++clients->sequence;
    clients->events += client_is_renewed(entry) != was_renewed;
    clients->renewals += client_is_renewed(entry) && !was_renewed;
}

void clients_merge(struct clients *clients, const struct client_entry *other,
                   const struct revoked *revoked, int64_t now_s)
{
    struct client_entry *entry = find(clients, &other->certificate);

    dkv_assert(other->seen_s >= 0 && other->certificate.not_after >= 0);
    if (entry != NULL) {
        if (other->seen_s > entry->seen_s)
            entry->heard_s = now_s;
        raise_times(clients, entry, other->seen_s, other->renewed_s);
        return;
    }
    entry = find_space(clients, other, revoked, now_s);
    if (entry == NULL)
        return;
    *entry = *other;
    entry->heard_s = earlier(other->seen_s, now_s);
    entry->sequence = ++clients->sequence;
    clients->events++;
}

/* Several processes may share a name.  An older certificate that was used again after the newer one
 * appeared therefore counts as renewed only once it has fallen quiet. */
static void mark_renewed(struct clients *clients, const struct dkv_certificate *newer,
                         int64_t now_s)
{
    bool is_first_use = find(clients, newer) == NULL;

    for (size_t i = 0; i < clients->count && newer->name[0] != '\0'; i++) {
        struct client_entry *entry = &clients->entries[i];
        const struct dkv_certificate *older = &entry->certificate;

        if (strcmp(older->name, newer->name) != 0 || certificate_is_same(older, newer) ||
            client_is_renewed(entry) ||
            (older->not_before > newer->not_before && older->not_after >= newer->not_after))
            continue;
        entry->heard_s = earlier(entry->heard_s, now_s);
        if (is_first_use || now_s >= entry->heard_s + QUIET_S)
            raise_times(clients, entry, 0, later(now_s, entry->seen_s + 1));
    }
}

void clients_note(struct clients *clients, const struct dkv_certificate *certificate,
                  const struct revoked *revoked, int64_t now_s)
{
    struct client_entry *entry = find(clients, certificate);

    mark_renewed(clients, certificate, now_s);
    if (entry == NULL) {
        clients_merge(clients, &(struct client_entry){.certificate = *certificate, .seen_s = now_s},
                      revoked, now_s);
    } else if (client_is_renewed(entry) || llabs(now_s - entry->heard_s) >= SEEN_STEP_S) {
        entry->heard_s = now_s;
        raise_times(clients, entry, later(now_s, later(entry->renewed_s, entry->seen_s + 1)), 0);
    }
}
