#include "trust/trust.h"

#include <pthread.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/mem.h"
#include "trust/lines.h"

struct trust {
    atomic_uint epoch;
    pthread_mutex_t lock; /* guards the rest */
    struct revoked revoked;
    /* The file and the record hold subsets of `revoked`, so their counts tell what they lack. */
    size_t stored, recorded;
    struct clients clients;
    struct trust_rows own, peers;
    struct trust_voters voters;
};

struct trust *trust_new(void)
{
    struct trust *trust = xcalloc(1, sizeof(*trust));

    pthread_mutex_init(&trust->lock, NULL);
    return trust;
}

void trust_free(struct trust **trust)
{
    struct trust *t = *trust;

    if (t == NULL)
        return;
    *trust = NULL;
    pthread_mutex_destroy(&t->lock);
    free(t->revoked.ids);
    free(t->clients.entries);
    free(t->own.rows);
    free(t->peers.rows);
    free(t);
}

static void lock(struct trust *trust)
{
    pthread_mutex_lock(&trust->lock);
}

/* A renewal counts too: a connection that still uses the older certificate then takes it back. */
static void unlock(struct trust *trust)
{
    atomic_store(&trust->epoch, (unsigned)(trust->revoked.count + trust->clients.renewals));
    pthread_mutex_unlock(&trust->lock);
}

const atomic_uint *trust_epoch(const struct trust *trust)
{
    return &trust->epoch;
}

/* --- changes --- */

int trust_revoke(struct trust *trust, const struct revoked *more, size_t count_max,
                 size_t *added_out)
{
    bool fits;

    dkv_assert(count_max <= REVOKED_MAX);
    lock(trust);
    *added_out = revoked_count_missing(&trust->revoked, more);
    fits = *added_out == 0 || trust->revoked.count + *added_out <= count_max;
    for (size_t i = 0; fits && i < more->count; i++)
        (void)revoked_add(&trust->revoked, &more->ids[i]);
    unlock(trust);
    return fits ? DKV_OK : DKV_ETOOBIG;
}

void trust_note_client(struct trust *trust, const struct dkv_certificate *certificate,
                       int64_t now_s)
{
    struct dkv_certificate copy = *certificate;

    lines_sanitize(&copy);
    lock(trust);
    clients_note(&trust->clients, &copy, &trust->revoked, now_s < 0 ? 0 : now_s);
    unlock(trust);
}

static void replace_rows(struct trust *trust, struct trust_rows *list, struct trust_rows rows)
{
    lock(trust);
    free(list->rows);
    *list = rows;
    unlock(trust);
}

void trust_set_own(struct trust *trust, struct trust_rows rows)
{
    replace_rows(trust, &trust->own, rows);
}

void trust_set_peers(struct trust *trust, struct trust_rows rows)
{
    replace_rows(trust, &trust->peers, rows);
}

void trust_set_voters(struct trust *trust, const struct trust_voters *voters)
{
    dkv_assert(voters->connected <= voters->count && voters->count <= MEMBERS_MAX);
    lock(trust);
    trust->voters = *voters;
    unlock(trust);
}

/* --- copies --- */

static struct trust_status status_of(const struct trust *trust)
{
    size_t count = trust->revoked.count;

    return (struct trust_status){
        .position = {count, trust->clients.sequence, trust->clients.events},
        .is_stored = trust->stored >= count,
        .is_recorded = trust->recorded >= count};
}

struct trust_position trust_export(struct trust *trust, struct trust_position since, struct buf *to)
{
    struct trust_position now;

    lock(trust);
    now = status_of(trust).position;
    for (size_t i = 0; since.revoked < now.revoked && i < now.revoked; i++)
        lines_add_revoked(to, &trust->revoked.ids[i]);
    for (size_t i = 0; since.sequence < now.sequence && i < trust->clients.count; i++) {
        if (trust->clients.entries[i].sequence > since.sequence)
            lines_add_client(to, &trust->clients.entries[i]);
    }
    unlock(trust);
    return now;
}

size_t trust_import(struct trust *trust, struct dkv_slice lines, int64_t now_s)
{
    struct client_entry entry;
    enum line_kind kind;
    size_t skipped = 0;

    while ((kind = lines_next(&lines, &entry)) != LINE_END) {
        lock(trust);
        if (kind == LINE_CLIENT)
            clients_merge(&trust->clients, &entry, &trust->revoked, now_s);
        else if (kind != LINE_REVOKED || !revoked_add(&trust->revoked, &entry.certificate.id))
            skipped++;
        unlock(trust);
    }
    return skipped;
}

void trust_export_record(struct trust *trust, struct buf *to)
{
    (void)trust_export(trust, (struct trust_position){.sequence = UINT64_MAX}, to);
}

void trust_import_record(struct trust *trust, struct dkv_slice lines)
{
    struct revoked record = {0};
    struct client_entry entry;
    enum line_kind kind;

    while ((kind = lines_next(&lines, &entry)) != LINE_END) {
        if (kind == LINE_REVOKED)
            (void)revoked_add(&record, &entry.certificate.id);
    }
    lock(trust);
    trust->recorded = 0;
    for (size_t i = 0; i < record.count; i++)
        trust->recorded += revoked_add(&trust->revoked, &record.ids[i]);
    unlock(trust);
    free(record.ids);
}

void trust_set_stored(struct trust *trust, size_t revoked)
{
    lock(trust);
    dkv_assert(revoked <= trust->revoked.count);
    trust->stored = revoked;
    unlock(trust);
}

/* --- questions --- */

bool trust_is_revoked(struct trust *trust, const struct dkv_certificate_id *id)
{
    bool is_revoked;

    lock(trust);
    is_revoked = revoked_has(&trust->revoked, id);
    unlock(trust);
    return is_revoked;
}

bool trust_would_end_quorum(struct trust *trust, const struct revoked *more)
{
    const struct trust_voters *voters = &trust->voters;
    size_t before = 0, after = 0, quorum;

    lock(trust);
    quorum = voters->count / 2 + 1;
    for (size_t i = 0; i < voters->connected; i++) {
        if (!revoked_has(&trust->revoked, &voters->ids[i])) {
            before++;
            after += !revoked_has(more, &voters->ids[i]);
        }
    }
    /* The CAs above the other voters are not known, and are most likely those above this node. */
    for (size_t i = 0; i < trust->own.count; i++) {
        const struct trust_row *row = &trust->own.rows[i];

        if (row->kind == TRUST_ISSUER && (row->uses & TRUST_USE_PEER) != 0 &&
            revoked_has(more, &row->certificate.id))
            after = 0;
    }
    unlock(trust);
    return before >= quorum && after < quorum;
}

struct trust_status trust_get_status(struct trust *trust)
{
    struct trust_status status;

    lock(trust);
    status = status_of(trust);
    unlock(trust);
    return status;
}

struct revoked trust_list_revoked(struct trust *trust, struct trust_status *status_out)
{
    struct revoked copy = {0};

    lock(trust);
    for (size_t i = 0; i < trust->revoked.count; i++)
        (void)revoked_add(&copy, &trust->revoked.ids[i]);
    *status_out = status_of(trust);
    unlock(trust);
    return copy;
}

struct trust_rows trust_report(struct trust *trust, int64_t now_s)
{
    struct trust_rows all = {0};

    lock(trust);
    all.rows = xcalloc(trust->own.count + trust->peers.count + trust->clients.count + 1,
                       sizeof(*all.rows));
    for (size_t i = 0; i < trust->own.count; i++)
        all.rows[all.count++] = trust->own.rows[i];
    for (size_t i = 0; i < trust->peers.count; i++)
        all.rows[all.count++] = trust->peers.rows[i];
    for (size_t i = 0; i < trust->clients.count; i++) {
        const struct client_entry *entry = &trust->clients.entries[i];

        all.rows[all.count++] =
            (struct trust_row){.certificate = entry->certificate,
                               .kind = TRUST_CLIENT,
                               .seen_s = entry->seen_s <= now_s ? entry->seen_s : entry->heard_s,
                               .state = client_is_renewed(entry) ? TRUST_RENEWED : TRUST_OK};
    }
    trust_rows_judge(&all, &trust->revoked, now_s);
    unlock(trust);
    return all;
}

struct dkv_certificate_id trust_peer_id(struct trust *trust)
{
    struct dkv_certificate_id id = {0};

    lock(trust);
    for (size_t i = 0; i < trust->own.count; i++) {
        const struct trust_row *row = &trust->own.rows[i];

        if (row->kind == TRUST_OWN && (row->uses & TRUST_USE_PEER) != 0)
            id = row->certificate.id;
    }
    unlock(trust);
    return id;
}
