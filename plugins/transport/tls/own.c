#include "own.h"

#include <openssl/x509v3.h>

#include "files.h"
#include "screen.h"
#include "verify.h"

enum { SECURITY_BITS_MIN = 112 }; /* RSA with 2048 bits */
enum { CHAIN_MAX = 10 };

/* --- the key --- */

/* A CA may share its key with the leaf, so a certificate that is no CA goes first. */
static int find_leaf(const STACK_OF(X509) * certs, const EVP_PKEY *key)
{
    int found = -1;

    for (int i = 0; i < sk_X509_num(certs); i++) {
        X509 *cert = sk_X509_value(certs, i);

        if (X509_check_private_key(cert, key) != 1)
            continue;
        if (X509_check_ca(cert) == 0)
            return i;
        found = found < 0 ? i : found;
    }
    return found;
}

static int check_key(const EVP_PKEY *key, const char *path, struct dkv_error *err)
{
    char curve[64];
    int nid;

    if (EVP_PKEY_get_security_bits(key) < SECURITY_BITS_MIN)
        return error_set(
            err, DKV_EINVAL,
            "key = %s: a key of %d bits is too weak; take P-256, or RSA with 2048 bits "
            "or more",
            path, EVP_PKEY_get_bits(key));
    if (!EVP_PKEY_is_a(key, "EC") || EVP_PKEY_get_group_name(key, curve, sizeof(curve), NULL) != 1)
        return DKV_OK;
    nid = OBJ_sn2nid(curve);
    if (nid == NID_X9_62_prime256v1 || nid == NID_secp384r1 || nid == NID_secp521r1)
        return DKV_OK;
    return error_set(err, DKV_EINVAL,
                     "key = %s: the curve %s is not supported; use P-256, P-384 or P-521", path,
                     curve);
}

int own_read(struct keyring *keyring, const struct tls_options *o, struct dkv_error *err)
{
    int leaf, status = files_certs("cert", o->cert, &keyring->others, err);

    if (status == DKV_OK)
        status = files_key("key", o->key, &keyring->key, err);
    if (status != DKV_OK)
        return status;
    leaf = find_leaf(keyring->others, keyring->key);
    if (leaf < 0)
        return error_set(err, DKV_EUNAVAIL,
                         "key = %s does not fit cert = %s; is one of them old, or another file?",
                         o->key, o->cert);
    keyring->own = sk_X509_delete(keyring->others, leaf);
    return check_key(keyring->key, o->key, err);
}

/* --- the chain --- */

/* The index of the issuer of `cert`, from `first` on, or -1.  Of several versions of a CA, such as
 * cross-signed ones, one that has not expired goes first. */
static int find_issuer(const STACK_OF(X509) * cas, int first, X509 *cert)
{
    int found = -1;

    for (int i = first; i < sk_X509_num(cas); i++) {
        X509 *ca = sk_X509_value(cas, i);

        if (X509_check_issued(ca, cert) != X509_V_OK ||
            X509_verify(cert, X509_get0_pubkey(ca)) != 1)
            continue;
        if (ASN1_TIME_cmp_time_t(X509_get0_notAfter(ca), time(NULL)) > 0)
            return i;
        found = found < 0 ? i : found;
    }
    return found;
}

static bool is_root(X509 *cert)
{
    return X509_self_signed(cert, 0) == 1;
}

/* Clients have the root already.  OpenSSL refuses to send a certificate with a weak signature, which
 * does not matter for one that is only trusted. */
static bool is_worth_sending(X509 *ca)
{
    int bits = 0;

    return !is_root(ca) && X509_get_signature_info(ca, NULL, NULL, &bits, NULL) == 1 &&
           bits >= SECURITY_BITS_MIN;
}

/* Gives the issuer of `cert`: one of others from `first` on, which is taken out there, or else an
 * intermediate CA of `trusted`.  NULL if there is none. */
static X509 *take_issuer(STACK_OF(X509) * others, int first, const STACK_OF(X509) * trusted,
                         X509 *cert)
{
    int at = find_issuer(others, first, cert);
    X509 *issuer;

    if (at >= 0)
        return sk_X509_delete(others, at);
    at = find_issuer(trusted, 0, cert);
    issuer = at < 0 ? NULL : sk_X509_value(trusted, at);
    return issuer != NULL && is_worth_sending(issuer) && X509_up_ref(issuer) == 1 ? issuer : NULL;
}

/* Strict clients need each certificate to be followed by its issuer.  Those that are not on this
 * path stay behind it, because a client may trust another root. */
static int sort_chain(struct keyring *keyring, struct dkv_error *err)
{
    STACK_OF(X509) *trusted = X509_STORE_get1_all_certs(keyring->nodes);
    X509 *cert = keyring->own;
    int status = DKV_OK;

    for (int i = 0; i < CHAIN_MAX && !is_root(cert); i++) {
        cert = take_issuer(keyring->others, i, trusted, cert);
        if (cert == NULL)
            break;
        if (sk_X509_insert(keyring->others, cert, i) <= 0) {
            X509_free(cert);
            status = error_set(err, DKV_ENOMEM, "out of memory");
            break;
        }
    }
    sk_X509_pop_free(trusted, X509_free);
    return status;
}

/* After sort_chain().  NULL if the chain does not have it. */
static X509 *issuer_in_chain(const struct keyring *keyring)
{
    return find_issuer(keyring->others, 0, keyring->own) == 0 ? sk_X509_value(keyring->others, 0)
                                                              : NULL;
}

static bool stands_alone(const struct keyring *keyring)
{
    return !is_root(keyring->own) && issuer_in_chain(keyring) == NULL;
}

bool own_lacks_intermediate(const struct keyring *keyring)
{
    return !keyring->is_signed_by_ca && stands_alone(keyring) &&
           X509_get_ext_by_NID(keyring->own, NID_info_access, -1) >= 0;
}

/* --- the roles --- */

/* The clock may not be set yet, or a renewal may have replaced only some of the files. */
static int refuse_chain(const char *path, const struct identity *identity, struct dkv_error *err)
{
    return error_set(
        err, identity->chain_error == X509_V_ERR_INVALID_PURPOSE ? DKV_EINVAL : DKV_EUNAVAIL,
        "cert = %s: %s", path, identity->why);
}

/* Peers must accept it in both directions, and it must name this node. */
static int check_for_peers(struct keyring *keyring, const char *path, struct dkv_error *err)
{
    static const int purposes[] = {X509_PURPOSE_SSL_SERVER, X509_PURPOSE_SSL_CLIENT};
    uint32_t usage = X509_get_extended_key_usage(keyring->own);
    struct identity identity;

    if ((usage & XKU_SSL_SERVER) != 0 && (usage & XKU_SSL_CLIENT) == 0)
        return error_set(
            err, DKV_EINVAL,
            "cert = %s: its extendedKeyUsage lacks clientAuth, which peers need; it can "
            "serve clients from a section that only http.transport names",
            path);
    for (size_t i = 0; i < sizeof(purposes) / sizeof(purposes[0]); i++)
        if (!verify_chain(keyring->nodes, purposes[i], keyring->own, keyring->others,
                          &keyring->expires, &identity))
            return refuse_chain(path, &identity, err);
    if (!identity_of_node(keyring->own, keyring->cluster, keyring->node_domain, keyring->node,
                          &identity))
        return error_set(err, DKV_EINVAL, "cert = %s: %s", path, identity.why);
    keyring->is_signed_by_ca = true;
    return DKV_OK;
}

/* Clients have their own roots, so only the leaf and its issuer are certain to be on their path. */
static int check_without_root(struct keyring *keyring, const char *path, struct dkv_error *err)
{
    X509 *const certs[] = {keyring->own, issuer_in_chain(keyring)};
    struct identity identity;

    keyring->expires = INT64_MAX;
    for (int depth = 0; depth < 2 && certs[depth] != NULL; depth++) {
        int64_t end = files_time(X509_get0_notAfter(certs[depth]));

        if (!verify_for_https(certs[depth], depth, &identity))
            return refuse_chain(path, &identity, err);
        keyring->expires = end < keyring->expires ? end : keyring->expires;
    }
    return DKV_OK;
}

/* `ca` need not have signed the certificate.  If it has, its dates and revocations count. */
static int check_for_clients(struct keyring *keyring, const struct tls_options *o,
                             struct dkv_error *err)
{
    bool signs_clients = o->client_certs != CLIENT_CERTS_OFF && o->client_ca == NULL;
    int status = check_without_root(keyring, o->cert, err);
    struct identity identity;

    if (status != DKV_OK || o->ca == NULL)
        return status;
    keyring->is_signed_by_ca = verify_chain(keyring->nodes, X509_PURPOSE_SSL_SERVER, keyring->own,
                                            keyring->others, &keyring->expires, &identity);
    if (keyring->is_signed_by_ca || identity.chain_error == X509_V_ERR_UNABLE_TO_GET_CRL)
        return DKV_OK;
    if (identity.chain_error != X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY)
        return refuse_chain(o->cert, &identity, err);
    /* Here `ca` can only be meant as the root of this certificate. */
    if (!signs_clients && stands_alone(keyring))
        return error_set(err, DKV_EUNAVAIL,
                         "cert = %s: it is not signed by a CA in ca or in this file; append its "
                         "intermediate CA, or unset ca, which HTTPS alone does not need",
                         o->cert);
    return DKV_OK;
}

int own_check(struct keyring *keyring, const struct tls_options *o, struct dkv_error *err)
{
    int status = sort_chain(keyring, err);
    const char *why;

    if (status != DKV_OK)
        return status;
    why = screen_own(keyring->own, keyring->others);
    if (why != NULL)
        return error_set(err, DKV_EINVAL, "cert = %s: %s", o->cert, why);
    if ((X509_get_key_usage(keyring->own) & KU_DIGITAL_SIGNATURE) == 0)
        return error_set(err, DKV_EINVAL,
                         "cert = %s: its keyUsage lacks digitalSignature, which every allowed "
                         "cipher needs",
                         o->cert);
    /* What is good enough for peers is good enough for clients. */
    if (keyring_serves(keyring, DKV_ROLE_PEER_SERVER))
        return check_for_peers(keyring, o->cert, err);
    return check_for_clients(keyring, o, err);
}
