#include "describe.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <string.h>

#include "files.h"
#include "identity.h"

enum { CHAIN_MAX = 10 };

/* --- one certificate --- */

static void hash_key(const X509 *cert, uint8_t hash_out[DKV_KEY_HASH_BYTES])
{
    (void)X509_pubkey_digest(cert, EVP_sha256(), hash_out, NULL);
}

static void copy_serial(const ASN1_INTEGER *serial, uint8_t serial_out[DKV_SERIAL_BYTES])
{
    const uint8_t *bytes = ASN1_STRING_get0_data(serial);
    size_t len = (size_t)ASN1_STRING_length(serial);
    uint8_t hash[EVP_MAX_MD_SIZE] = {0};

    if (len > DKV_SERIAL_BYTES || ASN1_STRING_type(serial) == V_ASN1_NEG_INTEGER) {
        (void)EVP_Digest(bytes, len, hash, NULL, EVP_sha256(), NULL);
        bytes = hash;
        len = DKV_SERIAL_BYTES;
    }
    memset(serial_out, 0, DKV_SERIAL_BYTES);
    if (len > 0)
        memcpy(serial_out + DKV_SERIAL_BYTES - len, bytes, len);
}

struct dkv_certificate_id describe_id(const STACK_OF(X509) * chain, int depth)
{
    X509 *cert = sk_X509_value(chain, depth);
    struct dkv_certificate_id id = {0};

    if (depth + 1 < sk_X509_num(chain))
        hash_key(sk_X509_value(chain, depth + 1), id.issuer_key);
    else if (X509_self_signed(cert, 0) == 1)
        hash_key(cert, id.issuer_key);
    copy_serial(X509_get0_serialNumber(cert), id.serial);
    return id;
}

void describe_certificate(const STACK_OF(X509) * chain, int depth,
                          struct dkv_certificate *certificate_out)
{
    const X509 *cert = sk_X509_value(chain, depth);
    char issuer[IDENTITY_NAME_SIZE] = "";

    *certificate_out = (struct dkv_certificate){.not_before = files_time(X509_get0_notBefore(cert)),
                                                .not_after = files_time(X509_get0_notAfter(cert)),
                                                .id = describe_id(chain, depth)};
    hash_key(cert, certificate_out->key);
    hash_key(sk_X509_value(chain, sk_X509_num(chain) - 1), certificate_out->root_key);
    identity_label(cert, certificate_out->name);
    identity_common_name(X509_get_issuer_name(cert), issuer);
    memcpy(certificate_out->issuer, issuer, sizeof(certificate_out->issuer) - 1);
}

void describe_refused(const X509 *cert, char *why, size_t size)
{
    char name[IDENTITY_NAME_SIZE], digits[2 * DKV_SERIAL_BYTES + 1];
    uint8_t serial[DKV_SERIAL_BYTES];
    size_t used = strlen(why), len = 0;

    (void)ERR_set_mark();
    identity_label(cert, name);
    (void)ERR_pop_to_mark();
    for (char *at = name; *at != '\0'; at++) {
        if (*at < ' ' || *at > '~')
            *at = '?';
    }
    copy_serial(X509_get0_serialNumber(cert), serial);
    for (size_t i = 0; i < sizeof(serial); i++) {
        if (len > 0 || serial[i] != 0 || i + 1 == sizeof(serial))
            len += (size_t)snprintf(digits + len, sizeof(digits) - len, "%02X", serial[i]);
    }
    (void)snprintf(why + used, size - used, " (%.64s, serial %s)",
                   name[0] != '\0' ? name : "no name", digits);
}

/* --- a keyring --- */

struct listing {
    STACK_OF(X509) * cas; /* all that the files have */
    dkv_certificate_fn *each;
    void *ctx;
};

/* A CA may have been issued again with the same key, and then the later one counts. */
static X509 *find_issuer(const STACK_OF(X509) * cas, X509 *cert)
{
    X509 *found = NULL;

    for (int i = 0; i < sk_X509_num(cas) && X509_self_signed(cert, 0) != 1; i++) {
        X509 *ca = sk_X509_value(cas, i);

        if ((found == NULL ||
             ASN1_TIME_compare(X509_get0_notAfter(ca), X509_get0_notAfter(found)) > 0) &&
            X509_check_issued(ca, cert) == X509_V_OK &&
            X509_verify(cert, X509_get0_pubkey(ca)) == 1)
            found = ca;
    }
    return found;
}

/* The chain is not verified, because an expired or revoked certificate must be listed too. */
static void list_certificate(const struct listing *listing, int kind, X509 *cert)
{
    STACK_OF(X509) *chain = sk_X509_new_null();
    struct dkv_certificate described;

    while (cert != NULL && sk_X509_num(chain) < CHAIN_MAX && sk_X509_push(chain, cert) > 0)
        cert = find_issuer(listing->cas, cert);
    for (int i = 0; i < sk_X509_num(chain) && (i == 0 || kind == DKV_CERTIFICATE_OWN); i++) {
        describe_certificate(chain, i, &described);
        listing->each(listing->ctx, i == 0 ? kind : DKV_CERTIFICATE_ISSUER, &described);
    }
    sk_X509_free(chain);
}

/* A CA may lift a hold, so only the list itself enforces that. */
static bool is_final(const X509_REVOKED *entry)
{
    ASN1_ENUMERATED *code = X509_REVOKED_get_ext_d2i(entry, NID_crl_reason, NULL, NULL);
    long reason = ASN1_ENUMERATED_get(code);

    ASN1_ENUMERATED_free(code);
    return reason != CRL_REASON_CERTIFICATE_HOLD && reason != CRL_REASON_REMOVE_FROM_CRL;
}

static bool is_indirect(const X509_CRL *list)
{
    ISSUING_DIST_POINT *point =
        X509_CRL_get_ext_d2i(list, NID_issuing_distribution_point, NULL, NULL);
    bool has_other_issuers = point != NULL && point->indirectCRL > 0;

    ISSUING_DIST_POINT_free(point);
    return has_other_issuers;
}

static const X509 *find_signer(const STACK_OF(X509) * cas, X509_CRL *list)
{
    for (int i = 0; i < sk_X509_num(cas); i++) {
        const X509 *ca = sk_X509_value(cas, i);

        if (X509_NAME_cmp(X509_CRL_get_issuer(list), X509_get_subject_name(ca)) == 0 &&
            X509_CRL_verify(list, X509_get0_pubkey(ca)) == 1)
            return ca;
    }
    return NULL;
}

static void list_revoked(const struct listing *listing, X509_CRL *list)
{
    const STACK_OF(X509_REVOKED) *entries = X509_CRL_get_REVOKED(list);
    const X509 *ca = find_signer(listing->cas, list);
    struct dkv_certificate revoked = {0};

    if (ca == NULL || is_indirect(list))
        return;
    hash_key(ca, revoked.id.issuer_key);
    for (int i = 0; i < sk_X509_REVOKED_num(entries); i++) {
        const X509_REVOKED *entry = sk_X509_REVOKED_value(entries, i);

        copy_serial(X509_REVOKED_get0_serialNumber(entry), revoked.id.serial);
        if (is_final(entry))
            listing->each(listing->ctx, DKV_CERTIFICATE_REVOKED, &revoked);
    }
}

void describe_keyring(const struct keyring *keyring, dkv_certificate_fn *each, void *ctx)
{
    STACK_OF(X509) *nodes = X509_STORE_get1_all_certs(keyring->nodes);
    STACK_OF(X509) *clients = X509_STORE_get1_all_certs(keyring->clients);
    struct listing listing = {sk_X509_new_null(), each, ctx};

    (void)X509_add_certs(listing.cas, nodes, X509_ADD_FLAG_DEFAULT);
    (void)X509_add_certs(listing.cas, clients, X509_ADD_FLAG_DEFAULT);
    (void)X509_add_certs(listing.cas, keyring->others, X509_ADD_FLAG_DEFAULT);
    list_certificate(&listing, DKV_CERTIFICATE_OWN, keyring->own);
    for (int i = 0; i < sk_X509_num(nodes); i++)
        list_certificate(&listing, DKV_CERTIFICATE_NODE_CA, sk_X509_value(nodes, i));
    for (int i = 0; i < sk_X509_num(clients); i++)
        list_certificate(&listing, DKV_CERTIFICATE_CLIENT_CA, sk_X509_value(clients, i));
    for (int i = 0; i < sk_X509_CRL_num(keyring->lists); i++)
        list_revoked(&listing, sk_X509_CRL_value(keyring->lists, i));
    sk_X509_free(listing.cas);
    sk_X509_pop_free(nodes, X509_free);
    sk_X509_pop_free(clients, X509_free);
    ERR_clear_error();
}
