#include "setup/secrets.h"

#include <stdlib.h>
#include <string.h>

#include "access/secret.h"
#include "archive/store/key_file.h"
#include "base/hex.h"
#include "base/mem.h"
#include "base/slice.h"
#include "base/typed.h"
#include "setup/pem.h"

const struct secret_kind secret_kinds[SECRET_KINDS] = {
    [LINEAGE_TOKEN] = {BUNDLE_TOKEN, "root token",
                       "\"dkvctl bundle rotate-token\" makes a new one"},
    [LINEAGE_KEY] = {BUNDLE_ARCHIVE_KEY, "archive key",
                     "\"dkvctl bundle rotate-archive-key\" makes a new one"},
    [LINEAGE_CREDENTIALS] = {BUNDLE_ARCHIVE_CREDENTIALS, "credentials file of the archive",
                             "to use it again, add a comment to it and renew the bundles"},
};

/* --- the archive's keys --- */

/* An absent or malformed text has none. */
static struct envelope_keys keys_of(const char *text)
{
    struct envelope_keys keys = {0};

    if (text != NULL && key_file_parse(text, &keys, &(struct dkv_error){0}) != DKV_OK)
        keys.count = 0;
    return keys;
}

static bool has_key(const struct envelope_keys *keys, const uint8_t *key)
{
    for (size_t i = 0; i < keys->count; i++) {
        if (memcmp(keys->items[i], key, ENVELOPE_KEY_BYTES) == 0)
            return true;
    }
    return false;
}

bool secrets_has_current_key(const struct bundle *bundle, const char *text)
{
    struct envelope_keys own = keys_of(bundle->files[BUNDLE_ARCHIVE_KEY]), others = keys_of(text);

    return own.count > 0 && has_key(&others, own.items[0]);
}

bool secrets_add_keys(struct bundle *bundle, const char *text)
{
    const char *before = bundle->files[BUNDLE_ARCHIVE_KEY];
    struct envelope_keys own = keys_of(before), others = keys_of(text);
    char digits[2 * ENVELOPE_KEY_BYTES + 1];
    struct buf all = {0};
    bool has_added = false;

    buf_add_text(&all, before != NULL ? before : "");
    for (size_t i = 0; i < others.count; i++) {
        if (has_key(&own, others.items[i]))
            continue;
        buf_addf(&all, "%s\n", hex_format(others.items[i], ENVELOPE_KEY_BYTES, digits));
        has_added = true;
    }
    if (has_added)
        bundle_set_file(bundle, BUNDLE_ARCHIVE_KEY, buf_to_text(&all));
    buf_fini(&all);
    return has_added;
}

/* --- fingerprints --- */

/* It is empty for an absent or malformed text. */
static struct fingerprint identify(enum lineage_kind kind, const char *text)
{
    struct envelope_keys keys;

    if (text == NULL || (kind == LINEAGE_TOKEN && !access_secret_is(typed_trim(slice_of(text)))))
        return (struct fingerprint){""};
    if (kind != LINEAGE_KEY)
        return fingerprint_of_text(text);
    keys = keys_of(text);
    return keys.count > 0 ? fingerprint_of(keys.items[0], ENVELOPE_KEY_BYTES)
                          : (struct fingerprint){""};
}

static struct fingerprint identify_ca(const X509 *ca)
{
    const ASN1_BIT_STRING *key = X509_get0_pubkey_bitstr(ca);

    return fingerprint_of(ASN1_STRING_get0_data(key), (size_t)ASN1_STRING_length(key));
}

void secrets_record(struct bundle *bundle)
{
    pem_certificates *cas = pem_read_certificates(bundle->files[BUNDLE_CA]);
    char *current = NULL;

    for (unsigned kind = 0; kind < SECRET_KINDS; kind++) {
        struct fingerprint id = identify(kind, bundle->files[secret_kinds[kind].file]);

        if (id.text[0] != '\0')
            lineage_add(&current, LINEAGE_CURRENT, kind, id);
    }
    for (int i = 0; i < sk_X509_num(cas); i++)
        lineage_add(&current, LINEAGE_CURRENT, LINEAGE_CA, identify_ca(sk_X509_value(cas, i)));
    lineage_advance(&bundle->lineage, current);
    free(current);
    pem_free_certificates(cas);
}

bool secrets_is_retired(const struct bundle *bundle, enum lineage_kind kind, const char *text)
{
    return lineage_has(bundle->lineage, LINEAGE_RETIRED, kind, identify(kind, text));
}

bool secrets_apply_edit(struct bundle *bundle, enum lineage_kind kind, const char *text)
{
    struct fingerprint id = identify(kind, text);

    if (id.text[0] == '\0' || lineage_has(bundle->lineage, LINEAGE_RETIRED, kind, id)) {
        if (kind == LINEAGE_KEY)
            (void)secrets_add_keys(bundle, text);
        return false;
    }
    bundle_set_file(bundle, secret_kinds[kind].file, text);
    secrets_record(bundle);
    return true;
}

/* Releases up to 0.5 recorded no retired secret, but changed secrets only in a renewal.  So a
 * directory that has issued the certificate of `now` has had its secrets too. */
static bool descends_from(const struct bundle *next, const struct bundle *now)
{
    pem_certificates *chain = pem_read_certificates(now->files[BUNDLE_CERTIFICATE]);
    const ASN1_INTEGER *number =
        sk_X509_num(chain) > 0 ? X509_get0_serialNumber(sk_X509_value(chain, 0)) : NULL;
    struct buf serial = {0};
    bool has_issued;

    for (int i = 0; number != NULL && i < ASN1_STRING_length(number); i++)
        buf_addf(&serial, "%02X", ASN1_STRING_get0_data(number)[i]);
    has_issued = lineage_has(next->lineage, LINEAGE_ISSUED, LINEAGE_CERTIFICATE,
                             fingerprint_of_text(buf_to_text(&serial)));
    buf_fini(&serial);
    pem_free_certificates(chain);
    /* A rebuilt directory has the nodes' certificates, but no index of them. */
    return has_issued || (number != NULL &&
                          text_is(next->files[BUNDLE_CERTIFICATE], now->files[BUNDLE_CERTIFICATE]));
}

/* --- merging --- */

enum order { ORDER_OLDER, ORDER_SAME_OR_NEWER, ORDER_PRESUMED_NEWER };

static enum order compare(const struct bundle *next, const struct bundle *now,
                          enum lineage_kind kind)
{
    struct fingerprint offered = identify(kind, next->files[secret_kinds[kind].file]);
    struct fingerprint present = lineage_first(now->lineage, LINEAGE_CURRENT, kind);

    if (offered.text[0] == '\0' || present.text[0] == '\0' || text_is(offered.text, present.text))
        return ORDER_SAME_OR_NEWER;
    if (lineage_has(now->lineage, LINEAGE_RETIRED, kind, offered))
        return ORDER_OLDER;
    if (lineage_has(next->lineage, LINEAGE_RETIRED, kind, present))
        return ORDER_SAME_OR_NEWER;
    /* A rotation keeps the old key, so only the newer file has both. */
    if (kind == LINEAGE_KEY) {
        bool has_present = secrets_has_current_key(now, next->files[BUNDLE_ARCHIVE_KEY]);

        if (has_present != secrets_has_current_key(next, now->files[BUNDLE_ARCHIVE_KEY]))
            return has_present ? ORDER_SAME_OR_NEWER : ORDER_OLDER;
    }
    /* A rotation that is on record has renewed no certificate. */
    if (descends_from(next, now))
        return lineage_has_retired(now->lineage, kind) ? ORDER_PRESUMED_NEWER : ORDER_SAME_OR_NEWER;
    if (now->cluster != NULL && secrets_compare_cas(next, now) == KIN_AFTER_MISSED_ROTATION)
        return ORDER_PRESUMED_NEWER;
    if (next->lineage == NULL)
        return next->serial > now->serial ? ORDER_PRESUMED_NEWER : ORDER_OLDER;
    /* A secret with a predecessor was made after 0.5, so its retirement would be on record. */
    return lineage_has_retired(next->lineage, kind) ? ORDER_PRESUMED_NEWER : ORDER_OLDER;
}

static void take_secret(struct bundle *next, const struct bundle *now, enum bundle_file file)
{
    char *older = next->files[file];

    next->files[file] = xstrdup(now->files[file]);
    if (file == BUNDLE_ARCHIVE_KEY)
        (void)secrets_add_keys(next, older);
    free(older);
}

struct secrets_merge secrets_merge(struct bundle *next, const struct bundle *now)
{
    struct secrets_merge merge = {0};

    for (unsigned kind = 0; kind < SECRET_KINDS; kind++) {
        enum order order = compare(next, now, kind);

        merge.is_outdated[kind] = order == ORDER_OLDER;
        merge.is_unproven[kind] = order == ORDER_PRESUMED_NEWER;
    }
    secrets_record(next);
    for (unsigned kind = 0; kind < SECRET_KINDS; kind++) {
        if (merge.is_outdated[kind] && now->files[secret_kinds[kind].file] != NULL)
            take_secret(next, now, secret_kinds[kind].file);
    }
    merge.lacked_keys = secrets_add_keys(next, now->files[BUNDLE_ARCHIVE_KEY]);
    secrets_record(next);
    lineage_inherit(&next->lineage, now->lineage);
    return merge;
}

/* --- the CAs --- */

static int position_of(const pem_certificates *all, const X509 *wanted)
{
    for (int i = 0; i < sk_X509_num(all); i++) {
        if (X509_cmp(sk_X509_value(all, i), wanted) == 0)
            return i;
    }
    return -1;
}

static bool knows(const struct bundle *bundle, enum lineage_kind kind, struct fingerprint id)
{
    return lineage_has(bundle->lineage, LINEAGE_CURRENT, kind, id) ||
           lineage_has(bundle->lineage, LINEAGE_RETIRED, kind, id);
}

/* The archive's secrets do not count, because a clone has those of its original. */
static bool is_related(const struct bundle *next, const struct bundle *now)
{
    struct lineage_entry entry;

    for (const char *at = next->lineage; lineage_next(&at, &entry);) {
        if ((entry.kind == LINEAGE_TOKEN || entry.kind == LINEAGE_CA) &&
            knows(now, entry.kind, entry.id))
            return true;
    }
    return knows(now, LINEAGE_TOKEN, identify(LINEAGE_TOKEN, next->files[BUNDLE_TOKEN]));
}

static enum kinship compare_disjoint(const struct bundle *next, const X509 *next_oldest,
                                     const struct bundle *now, const X509 *now_newest)
{
    if (descends_from(next, now))
        return KIN_AFTER_MISSED_ROTATION;
    if (!is_related(next, now))
        return KIN_NONE;
    if (lineage_has_retired(next->lineage, LINEAGE_CA))
        return KIN_AFTER_MISSED_ROTATION;
    if (lineage_has_retired(now->lineage, LINEAGE_CA) && next->lineage != NULL)
        return KIN_OUTDATED;
    /* Only the dates are left of a rotation by 0.5 whose directory has lost its index. */
    return ASN1_TIME_compare(X509_get0_notBefore(next_oldest), X509_get0_notBefore(now_newest)) > 0
               ? KIN_AFTER_MISSED_ROTATION
               : KIN_OUTDATED;
}

/* The newest CA comes first, so a rotation adds at the front and drops at the end. */
static enum kinship compare_cas(const struct bundle *next, const pem_certificates *offered,
                                const struct bundle *now, const pem_certificates *present)
{
    int count = sk_X509_num(offered), at = position_of(offered, sk_X509_value(present, 0));

    if (at >= 0) {
        while (at < count && position_of(present, sk_X509_value(offered, at)) >= 0)
            at++;
        return at == count ? KIN_SUCCESSOR : KIN_OUTDATED;
    }
    if (knows(now, LINEAGE_CA, identify_ca(sk_X509_value(offered, count - 1))))
        return KIN_OUTDATED;
    return compare_disjoint(next, sk_X509_value(offered, count - 1), now,
                            sk_X509_value(present, 0));
}

/* The CAs identify a cluster, because two runs of `dkvctl init` may use the same names. */
enum kinship secrets_compare_cas(const struct bundle *next, const struct bundle *now)
{
    pem_certificates *offered = pem_read_certificates(next->files[BUNDLE_CA]);
    pem_certificates *present = pem_read_certificates(now->files[BUNDLE_CA]);
    enum kinship kinship = KIN_NONE;

    if (text_is(next->cluster, now->cluster) && sk_X509_num(offered) > 0 &&
        sk_X509_num(present) > 0)
        kinship = compare_cas(next, offered, now, present);
    pem_free_certificates(offered);
    pem_free_certificates(present);
    return kinship;
}
