#include "trust/report.h"

#include <stdio.h>
#include <stdlib.h>

#include "access/timestamp.h"
#include "base/mem.h"
#include "trust/lines.h"

enum { DAY_S = 86400, NOTICE_MAX_S = 180 * DAY_S, EXPIRED_NOTICE_MAX_S = 7 * DAY_S };
enum { SENTENCE_SIZE = 512 };
/* A plugin before ABI 1.3 tells only the date, and not the lifetime. */
enum { OLD_PLUGIN_NOTICE_S = 14 * 24 * 3600 };

void trust_rows_add(struct trust_rows *list, enum trust_kind kind,
                    const struct dkv_certificate *certificate, unsigned uses)
{
    struct trust_row row = {.certificate = *certificate, .kind = kind, .uses = uses};

    for (size_t i = 0; i < list->count; i++) {
        if (list->rows[i].kind == kind &&
            certificate_is_same(&list->rows[i].certificate, certificate)) {
            list->rows[i].uses |= uses;
            return;
        }
    }
    if (list->count >= TRUST_ROWS_MAX)
        return;
    lines_sanitize(&row.certificate);
    list->rows = xreallocarray(list->rows, list->count + 1, sizeof(row));
    list->rows[list->count++] = row;
}

/* --- states --- */

static int64_t notice_s(const struct dkv_certificate *certificate, int64_t most_s)
{
    int64_t quarter_s = (certificate->not_after - certificate->not_before) / 4;

    return quarter_s < most_s ? quarter_s : most_s;
}

/* The rows are sorted, so of a CA that was issued again with the same key this is the later one. */
static struct trust_row *find_ca(const struct trust_rows *list, const uint8_t *key)
{
    struct trust_row *found = NULL;

    for (size_t i = 0; i < list->count && list->rows[i].kind == TRUST_CA; i++) {
        if (memcmp(list->rows[i].certificate.key, key, DKV_KEY_HASH_BYTES) == 0)
            found = &list->rows[i];
    }
    return found;
}

static enum trust_state state_of(const struct trust_rows *list, const struct trust_row *row,
                                 const struct revoked *revoked, int64_t now_s)
{
    const struct dkv_certificate *certificate = &row->certificate;
    int64_t left_s = certificate->not_after - now_s;

    if (revoked_has(revoked, &certificate->id))
        return TRUST_REVOKED;
    if (row->state == TRUST_RENEWED)
        return TRUST_RENEWED;
    if (row->kind == TRUST_CLIENT && find_ca(list, certificate->root_key) == NULL)
        return TRUST_UNTRUSTED;
    if (left_s <= 0)
        return TRUST_EXPIRED;
    return left_s <= notice_s(certificate, NOTICE_MAX_S) ? TRUST_EXPIRES_SOON : TRUST_OK;
}

/* A client that has stayed away since its expiry may never return, so its warning ends. */
static bool is_in_use(const struct trust_row *row, int64_t now_s)
{
    if (row->kind != TRUST_CLIENT)
        return row->kind != TRUST_CA;
    return row->state <= TRUST_EXPIRED &&
           now_s - row->certificate.not_after < notice_s(&row->certificate, EXPIRED_NOTICE_MAX_S);
}

/* A CA that nobody uses may expire.  What ends with its CA cannot be renewed, so only the CA warns. */
static void find_action(const struct trust_rows *list, struct trust_row *row)
{
    struct trust_row *ca = find_ca(list, row->certificate.root_key);

    row->needs_action = row->state != TRUST_OK;
    if (ca == NULL || ca->state == TRUST_OK)
        return;
    ca->needs_action = true;
    if (row->state != TRUST_REVOKED && row->certificate.not_after >= ca->certificate.not_after)
        row->needs_action = false;
}

static int compare_rows(const void *one, const void *other)
{
    const struct trust_row *a = one, *b = other;

    if (a->kind != b->kind)
        return a->kind < b->kind ? -1 : 1;
    if (a->certificate.not_after != b->certificate.not_after)
        return a->certificate.not_after < b->certificate.not_after ? -1 : 1;
    return strcmp(a->certificate.name, b->certificate.name);
}

void trust_rows_judge(struct trust_rows *list, const struct revoked *revoked, int64_t now_s)
{
    if (list->count > 0)
        qsort(list->rows, list->count, sizeof(*list->rows), compare_rows);
    for (size_t i = 0; i < list->count; i++) {
        struct trust_row *row = &list->rows[i];

        row->state = state_of(list, row, revoked, now_s);
        if (is_in_use(row, now_s))
            find_action(list, row);
    }
}

/* --- warnings --- */

bool trust_rows_expire_soon(const struct trust_rows *list, int64_t expires_s, int64_t now_s)
{
    bool is_listed = false;

    for (size_t i = 0; i < list->count; i++) {
        const struct trust_row *row = &list->rows[i];

        if (row->kind != TRUST_OWN && row->kind != TRUST_ISSUER)
            continue;
        if (row->state == TRUST_EXPIRES_SOON || row->state == TRUST_EXPIRED)
            return true;
        is_listed |= row->certificate.not_after == expires_s;
    }
    return !is_listed && expires_s != 0 && expires_s - now_s < OLD_PLUGIN_NOTICE_S;
}

static void format_warning(const struct trust_row *row, const char *node,
                           char sentence_out[SENTENCE_SIZE])
{
    static const struct {
        const char *subject, *remedy;
    } words[] = {
        [TRUST_CA] = {"The CA", "rotate it, as with \"dkvctl bundle rotate-ca\""},
        [TRUST_ISSUER] = {"The intermediate CA", "renew the certificates below it"},
        [TRUST_OWN] = {"The certificate of node", "renew it"},
        [TRUST_PEER] = {"The certificate of node", "renew it"},
        [TRUST_CLIENT] = {TRUST_CLIENT_SUBJECT, "give it a new one, or revoke it"},
    };
    const char *verb = row->state == TRUST_EXPIRED ? "expired at " : "expires at ";
    char date[ACCESS_TIME_SIZE] = "";

    if (row->state == TRUST_REVOKED)
        verb = "was revoked";
    else
        access_time_format(row->certificate.not_after, date);
    (void)snprintf(sentence_out, SENTENCE_SIZE, "%s \"%s\" %s%s; %s.", words[row->kind].subject,
                   row->kind == TRUST_OWN ? node : row->certificate.name, verb, date,
                   words[row->kind].remedy);
}

void trust_rows_warn(const struct trust_rows *list, const char *node,
                     void (*each)(void *ctx, const char *sentence), void *ctx)
{
    char sentence[SENTENCE_SIZE];
    size_t count = 0;

    for (size_t i = 0; i < list->count; i++) {
        if (list->rows[i].needs_action && count++ < TRUST_WARNINGS_MAX) {
            format_warning(&list->rows[i], node, sentence);
            each(ctx, sentence);
        }
    }
    if (count > TRUST_WARNINGS_MAX)
        each(ctx, "More certificates expire soon; \"dkvctl certificates\" lists them.");
}
