/* Any bytes as the certificate of a peer, signed by a CA that is trusted: as names that somebody has talked the
 * CA into, or as a whole certificate in DER.  The first byte says which, and for what it is shown.  A peer that
 * gets in does so under a name that is in the certificate, to the last byte; another hears why, in plain
 * text.  What passes the first look at its bytes has no curve of its own, and as it comes, without that signature,
 * it lets nobody in. */
#include <openssl/core_names.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/x509v3.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/assert.h"
#include "base/buf.h"
#include "transport/tls/screen.h"
#include "transport/tls/verify.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define CLUSTER "c1"

static struct keyring keyring = {.cluster = (char *)CLUSTER, .node = (char *)"n1"};
static EVP_PKEY *ca_key;
static X509 *ca;

/* --- certificates --- */

static void name_it(X509_NAME *name, const void *common, size_t len)
{
    (void)X509_NAME_add_entry_by_NID(name, NID_commonName, V_ASN1_UTF8STRING, common, (int)len, -1,
                                     0);
}

static void extend(X509 *cert, int nid, const char *value)
{
    X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, NULL, nid, value);

    dkv_assert(extension != NULL && X509_add_ext(cert, extension, -1) == 1);
    X509_EXTENSION_free(extension);
}

static X509 *new_cert(const void *common, size_t len)
{
    X509 *cert = X509_new();

    (void)X509_set_version(cert, X509_VERSION_3);
    (void)ASN1_INTEGER_set(X509_get_serialNumber(cert), 7);
    (void)X509_gmtime_adj(X509_getm_notBefore(cert), -1000);
    (void)X509_gmtime_adj(X509_getm_notAfter(cert), 1000000);
    (void)X509_set_pubkey(cert, ca_key);
    name_it(X509_get_subject_name(cert), common, len);
    return cert;
}

static void sign(X509 *cert)
{
    (void)X509_set_issuer_name(cert, X509_get_subject_name(ca));
    (void)X509_sign(cert, ca_key, EVP_sha256());
}

static void begin(void)
{
    ca_key = EVP_EC_gen("P-256");
    ca = new_cert("ca", 2);
    extend(ca, NID_basic_constraints, "critical,CA:TRUE");
    sign(ca);
    keyring.own = new_cert("own", 3);
    sign(keyring.own);
    keyring.nodes = keyring.clients = verify_store_new();
    dkv_assert(X509_STORE_add_cert(keyring.nodes, ca) == 1);
}

/* Each name: its kind, its length, its bytes.  The first is the common name. */
static X509 *make_cert(const uint8_t *data, size_t size)
{
    static const int kinds[] = {GEN_URI, GEN_DNS, GEN_URI, GEN_EMAIL};
    GENERAL_NAMES *names = GENERAL_NAMES_new();
    X509 *cert = NULL;

    for (size_t at = 0; at + 2 <= size;) {
        size_t len = data[at + 1] < size - at - 2 ? data[at + 1] : size - at - 2;

        if (cert == NULL) {
            cert = new_cert(data + at + 2, len);
        } else {
            GENERAL_NAME *name = GENERAL_NAME_new();
            ASN1_IA5STRING *text = ASN1_IA5STRING_new();

            (void)ASN1_STRING_set(text, data + at + 2, (int)len);
            GENERAL_NAME_set0_value(name, kinds[data[at] % 4], text);
            (void)sk_GENERAL_NAME_push(names, name);
        }
        at += 2 + len;
    }
    if (cert != NULL) {
        extend(cert, NID_ext_key_usage, "serverAuth,clientAuth");
        (void)X509_add1_ext_i2d(cert, NID_subject_alt_name, names, 0, 0);
        sign(cert);
    }
    GENERAL_NAMES_free(names);
    return cert;
}

/* Alone it is refused, and behind a good one it changes nothing. */
static void check_unsigned(X509 *cert)
{
    STACK_OF(X509) *others = sk_X509_new_null();
    struct identity identity;

    dkv_assert(sk_X509_push(others, cert) == 1);
    dkv_assert(!verify_peer(&keyring, DKV_ROLE_HTTP_SERVER, cert, others, NULL, &identity));
    dkv_assert(verify_peer(&keyring, DKV_ROLE_HTTP_SERVER, keyring.own, others, NULL, &identity));
    sk_X509_free(others);
}

static X509 *read_cert(const uint8_t *data, size_t size)
{
    X509 *cert = d2i_X509(NULL, &data, (long)size);

    if (cert != NULL) {
        check_unsigned(cert);
        sign(cert);
    }
    return cert;
}

/* --- what is in it, in the plainest words --- */

static bool is_text(const ASN1_STRING *text, const char *wanted)
{
    return (size_t)ASN1_STRING_length(text) == strlen(wanted) &&
           memcmp(ASN1_STRING_get0_data(text), wanted, strlen(wanted)) == 0;
}

static bool is_dkv(const ASN1_STRING *uri)
{
    return ASN1_STRING_length(uri) >= 6 &&
           strncasecmp((const char *)ASN1_STRING_get0_data(uri), "dkv://", 6) == 0;
}

/* The last CN counts, as UTF-8.  A BMPString may end with a NUL. */
static bool has_common(const X509 *cert, const char *name)
{
    const X509_NAME *subject = X509_get_subject_name(cert);
    const ASN1_STRING *last = NULL;
    unsigned char *text = NULL;
    int len;
    bool is_same;

    for (int at = -1; (at = X509_NAME_get_index_by_NID(subject, NID_commonName, at)) >= 0;)
        last = X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at));
    len = last == NULL ? 0 : ASN1_STRING_to_UTF8(&text, last);
    is_same = len > 0 && strcmp((const char *)text, name) == 0 &&
              (size_t)len <= strlen(name) + (ASN1_STRING_type(last) == V_ASN1_BMPSTRING);
    OPENSSL_free(text);
    return is_same;
}

/* By its only dkv:// URI; without one by a DNS name, and who is no node also by the common name. */
static bool has_name(const X509 *cert, const char *kind, const char *name)
{
    GENERAL_NAMES *names = X509_get_ext_d2i(cert, NID_subject_alt_name, NULL, NULL);
    char uri[600];
    unsigned uris = 0, fits = 0, dns = 0;
    bool is_node = strcmp(kind, "node") == 0;

    snprintf(uri, sizeof(uri), "%s/%s/%s", CLUSTER, kind, name);
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
        const GENERAL_NAME *one = sk_GENERAL_NAME_value(names, i);
        const ASN1_STRING *text = one->d.ia5;

        if (one->type == GEN_URI && is_dkv(text)) {
            uris++;
            fits += (size_t)ASN1_STRING_length(text) == strlen(uri) + 6 &&
                    memcmp(ASN1_STRING_get0_data(text) + 6, uri, strlen(uri)) == 0;
        }
        dns += one->type == GEN_DNS && is_text(text, name);
    }
    GENERAL_NAMES_free(names);
    if (uris == 1 && (fits == 1 || is_node))
        return fits == 1;
    return uris <= 1 && (dns > 0 || (!is_node && has_common(cert, name)));
}

/* --- */

static void check_words(const char *text)
{
    for (const char *at = text; *at != '\0'; at++)
        dkv_assert(*at >= ' ' && *at <= '~');
}

static void check_role(X509 *cert, int role, const char *wanted)
{
    const char *kind = role == DKV_ROLE_HTTP_SERVER ? "client" : "node";
    struct identity identity;

    if (verify_peer(&keyring, role, cert, NULL, wanted, &identity)) {
        dkv_assert(wanted == NULL || strcmp(identity.name, wanted) == 0);
        dkv_assert(identity.name[0] != '\0' || role == DKV_ROLE_HTTP_SERVER);
        dkv_assert(identity.name[0] == '\0' || has_name(cert, kind, identity.name));
    } else {
        dkv_assert(identity.name[0] == '\0' && identity.why[0] != '\0');
    }
    /* As in etcd, a client's CN may have any characters. */
    if (role != DKV_ROLE_HTTP_SERVER || !has_common(cert, identity.name))
        check_words(identity.name);
    check_words(identity.why);
}

static void add_length(struct buf *to, size_t len)
{
    for (int shift = 16; shift >= 0; shift -= 8)
        buf_add_u8(to, (uint8_t)(len >> shift));
}

/* As the whole message of a handshake, and as the only certificate in it.  False if OpenSSL would never see that. */
static bool check_screen(const uint8_t *data, size_t size)
{
    struct buf message = {0};
    X509 *cert = NULL;
    int is_own = 0;
    bool passes;

    (void)screen_certificates(data, size, size % 2 == 0);
    add_length(&message, size + 3);
    add_length(&message, size);
    buf_add(&message, data, size);
    passes = screen_certificates(message.data, message.len, false) == NULL;
    if (passes)
        cert = d2i_X509(NULL, &data, (long)size);
    if (cert != NULL && X509_get0_pubkey(cert) != NULL)
        (void)EVP_PKEY_get_int_param(X509_get0_pubkey(cert),
                                     OSSL_PKEY_PARAM_EC_DECODED_FROM_EXPLICIT_PARAMS, &is_own);
    dkv_assert(!is_own);
    X509_free(cert);
    buf_fini(&message);
    return passes;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct {
        int role;
        const char *wanted;
    } uses[] = {
        {DKV_ROLE_PEER_SERVER, NULL}, {DKV_ROLE_PEER_CLIENT, "n2"}, {DKV_ROLE_HTTP_SERVER, NULL}};
    X509 *cert;
    size_t use;

    if (ca == NULL)
        begin();
    if (size == 0)
        return 0;
    if (data[0] % 2 == 0)
        cert = make_cert(data + 1, size - 1);
    else
        cert = check_screen(data + 1, size - 1) ? read_cert(data + 1, size - 1) : NULL;
    use = data[0] / 2 % (sizeof(uses) / sizeof(uses[0]));
    if (cert != NULL)
        check_role(cert, uses[use].role, uses[use].wanted);
    X509_free(cert);
    ERR_clear_error();
    return 0;
}
