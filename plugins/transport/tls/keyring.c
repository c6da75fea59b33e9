#include "keyring.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "files.h"
#include "identity.h"
#include "screen.h"
#include "verify.h"

enum { SECURITY_BITS_MIN = 112 }; /* RSA with 2048 bits */
/* The names of CAs in a handshake count for SCREEN_BYTES_MAX of a node that receives them. */
enum { NAMES_BYTES_MAX = SCREEN_BYTES_MAX / 2 };

/* A plugin that was built with OpenSSL 3.0 also runs with 3.2, which knows this bit. */
#ifndef SSL_OP_NO_RX_CERTIFICATE_COMPRESSION
#define SSL_OP_NO_RX_CERTIFICATE_COMPRESSION SSL_OP_BIT(33)
#endif

static const char tls13_suites[] =
    "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256";
static const char tls12_suites[] =
    "ECDHE-ECDSA-AES128-GCM-SHA256:ECDHE-RSA-AES128-GCM-SHA256:ECDHE-ECDSA-AES256-GCM-SHA384:"
    "ECDHE-RSA-AES256-GCM-SHA384:ECDHE-ECDSA-CHACHA20-POLY1305:ECDHE-RSA-CHACHA20-POLY1305";

/* The machine's own configuration of OpenSSL may prefer others, with which a handshake takes six times as
 * long, and a client could choose them to keep the node busy.  The first line is for OpenSSL 3.5, which
 * has a group that a quantum computer will not break either. */
static const char *const groups[] = {"X25519MLKEM768:X25519:P-256", "X25519:P-256"};

/* As ALPN has it: a length, and the name. */
static const unsigned char protocol_of_nodes[] = "\5dkv/1", protocol_of_clients[] = "\10http/1.1";

static bool is_server(int role)
{
    return role == DKV_ROLE_PEER_SERVER || role == DKV_ROLE_HTTP_SERVER;
}

static bool is_between_nodes(int role)
{
    return role == DKV_ROLE_PEER_SERVER || role == DKV_ROLE_PEER_CLIENT;
}

/* --- what both sides speak --- */

static const unsigned char *protocol_of(int role, unsigned *len_out)
{
    *len_out =
        is_between_nodes(role) ? sizeof(protocol_of_nodes) - 1 : sizeof(protocol_of_clients) - 1;
    return is_between_nodes(role) ? protocol_of_nodes : protocol_of_clients;
}

/* Not called for a client that offers nothing, so that one is let in. */
static int choose_protocol(SSL *ssl, const unsigned char **out, unsigned char *out_len,
                           const unsigned char *in, unsigned in_len, void *arg)
{
    unsigned len;
    const unsigned char *ours = protocol_of((int)(intptr_t)arg, &len);
    unsigned char *chosen;

    (void)ssl;
    if (SSL_select_next_proto(&chosen, out_len, ours, len, in, in_len) != OPENSSL_NPN_NEGOTIATED)
        return SSL_TLSEXT_ERR_ALERT_FATAL;
    *out = chosen;
    return SSL_TLSEXT_ERR_OK;
}

static int verify_mode(int role, int64_t client_certs)
{
    int must = SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT;

    if (role != DKV_ROLE_HTTP_SERVER || client_certs == CLIENT_CERTS_REQUIRED)
        return must;
    return client_certs == CLIENT_CERTS_OPTIONAL ? SSL_VERIFY_PEER : SSL_VERIFY_NONE;
}

static void set_sessions(SSL_CTX *context, int mode)
{
    /* Who comes back with a ticket shows no certificate, and would get past a revocation. */
    if (mode != SSL_VERIFY_NONE) {
        (void)SSL_CTX_set_options(context, SSL_OP_NO_TICKET);
    }
    /* OpenSSL would make two tickets.  One is enough, because ours can be used more than once. */
    (void)SSL_CTX_set_num_tickets(context, mode == SSL_VERIFY_NONE ? 1 : 0);
    (void)SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
}

static bool set_groups(SSL_CTX *context)
{
    for (size_t i = 0; i < sizeof(groups) / sizeof(groups[0]); i++)
        if (SSL_CTX_set1_groups_list(context, groups[i]) == 1) {
            ERR_clear_error();
            return true;
        }
    return false;
}

static bool set_protocol(SSL_CTX *context, int role)
{
    unsigned len;
    const unsigned char *protocol = protocol_of(role, &len);

    if (is_server(role))
        SSL_CTX_set_alpn_select_cb(context, choose_protocol, (void *)(intptr_t)role);
    else if (SSL_CTX_set_alpn_protos(context, protocol, len) != 0)
        return false;
    SSL_CTX_set_security_level(context, 2);
    (void)SSL_CTX_set_max_cert_list(context, SCREEN_BYTES_MAX);
    /* screen.h must see them. */
    (void)SSL_CTX_set_options(context, SSL_OP_NO_RX_CERTIFICATE_COMPRESSION);
    /* Else OpenSSL skips early data up to a number of bytes, which empty records never reach. */
    (void)SSL_CTX_set_recv_max_early_data(context, 0);
    (void)SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION |
                                           SSL_OP_CIPHER_SERVER_PREFERENCE |
                                           SSL_OP_PRIORITIZE_CHACHA | SSL_OP_IGNORE_UNEXPECTED_EOF);
    return SSL_CTX_set_min_proto_version(context, is_between_nodes(role) ? TLS1_3_VERSION
                                                                         : TLS1_2_VERSION) == 1 &&
           set_groups(context) && SSL_CTX_set_ciphersuites(context, tls13_suites) == 1 &&
           SSL_CTX_set_cipher_list(context, tls12_suites) == 1;
}

/* A client with several certificates chooses by these names.  Without any it may show each. */
static void name_trusted(SSL_CTX *context, X509_STORE *store)
{
    STACK_OF(X509) *all = X509_STORE_get1_all_certs(store);
    long bytes = 0;

    for (int i = 0; i < sk_X509_num(all); i++)
        bytes += 2 + i2d_X509_NAME(X509_get_subject_name(sk_X509_value(all, i)), NULL);
    for (int i = 0; i < sk_X509_num(all) && bytes <= NAMES_BYTES_MAX; i++)
        (void)SSL_CTX_add_client_CA(context, sk_X509_value(all, i));
    sk_X509_pop_free(all, X509_free);
}

static SSL_CTX *make_context(const struct keyring *keyring, int role)
{
    SSL_CTX *context = SSL_CTX_new(is_server(role) ? TLS_server_method() : TLS_client_method());
    X509_STORE *store = role == DKV_ROLE_HTTP_SERVER ? keyring->clients : keyring->nodes;
    int mode = verify_mode(role, keyring->client_certs);

    if (context == NULL)
        return NULL;
    (void)SSL_CTX_set_mode(context, SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER | SSL_MODE_RELEASE_BUFFERS);
    SSL_CTX_set_verify(context, mode, NULL);
    SSL_CTX_set_cert_verify_callback(context, verify_in_handshake, NULL);
    set_sessions(context, mode);
    SSL_CTX_set1_cert_store(context, store);
    if (is_server(role) && mode != SSL_VERIFY_NONE)
        name_trusted(context, store);
    if (set_protocol(context, role) &&
        SSL_CTX_use_cert_and_key(context, keyring->own, keyring->key, keyring->others, 1) == 1)
        return context;
    SSL_CTX_free(context);
    return NULL;
}

static int make_contexts(struct keyring *keyring, const struct tls_options *o,
                         struct dkv_error *err)
{
    for (int role = DKV_ROLE_PEER_CLIENT; role <= DKV_ROLE_HTTP_SERVER; role++) {
        keyring->contexts[role - 1] = make_context(keyring, role);
        if (keyring->contexts[role - 1] == NULL) {
            const char *why = ERR_reason_error_string(ERR_peek_last_error());

            return tls_fail(err, DKV_EINVAL, "cert = %s: OpenSSL cannot use it: %s", o->cert,
                            why == NULL ? "unknown reason" : why);
        }
    }
    return DKV_OK;
}

/* --- the files --- */

static int check_key(const struct keyring *keyring, const struct tls_options *o,
                     struct dkv_error *err)
{
    if (X509_check_private_key(keyring->own, keyring->key) != 1)
        return tls_fail(err, DKV_EINVAL,
                        "key = %s does not fit cert = %s; is one of them old, or another file?",
                        o->key, o->cert);
    if (EVP_PKEY_get_security_bits(keyring->key) < SECURITY_BITS_MIN)
        return tls_fail(err, DKV_EINVAL,
                        "key = %s: a key of %d bits is too weak; take P-256, or RSA with 2048 bits "
                        "or more",
                        o->key, EVP_PKEY_get_bits(keyring->key));
    return DKV_OK;
}

/* Would another node accept us?  Both as who connects and as who is connected to. */
static int check_ourselves(struct keyring *keyring, const char *path, struct dkv_error *err)
{
    static const int purposes[] = {X509_PURPOSE_SSL_SERVER, X509_PURPOSE_SSL_CLIENT};
    const char *why = screen_own(keyring->own, keyring->others);
    struct identity identity;

    if (why != NULL)
        return tls_fail(err, DKV_EINVAL, "cert = %s: other nodes would refuse it: %s", path, why);
    for (size_t i = 0; i < sizeof(purposes) / sizeof(purposes[0]); i++)
        if (!verify_chain(keyring->nodes, purposes[i], keyring->own, keyring->others,
                          &keyring->expires, &identity))
            return tls_fail(err, DKV_EINVAL, "cert = %s: %s", path, identity.why);
    if (!identity_of_node(keyring->own, keyring->cluster, keyring->node, &identity))
        return tls_fail(err, DKV_EINVAL, "cert = %s: %s", path, identity.why);
    return DKV_OK;
}

/* A list for one of the CAs at least: with another list nobody at all would be let in. */
static bool has_list(X509_STORE *store)
{
    const STACK_OF(X509_OBJECT) *all = X509_STORE_get0_objects(store);

    for (int i = 0; i < sk_X509_OBJECT_num(all); i++) {
        const X509_CRL *list = X509_OBJECT_get0_X509_CRL(sk_X509_OBJECT_value(all, i));

        for (int j = 0; list != NULL && j < sk_X509_OBJECT_num(all); j++) {
            const X509 *ca = X509_OBJECT_get0_X509(sk_X509_OBJECT_value(all, j));

            if (ca != NULL &&
                X509_NAME_cmp(X509_CRL_get_issuer(list), X509_get_subject_name(ca)) == 0)
                return true;
        }
    }
    return false;
}

static int read_lists(struct keyring *keyring, const struct tls_options *o, struct dkv_error *err)
{
    int status = files_revoked("crl", o->crl, keyring->nodes, &keyring->crl_next, err);

    if (status == DKV_OK)
        status = files_revoked("crl", o->crl, keyring->clients, &keyring->crl_next, err);
    if (status != DKV_OK)
        return status;
    if (!has_list(keyring->nodes))
        return tls_fail(err, DKV_EINVAL, "crl = %s: no revocation list of ca = %s in it", o->crl,
                        o->ca);
    if (!has_list(keyring->clients))
        return tls_fail(
            err, DKV_EINVAL,
            "crl = %s: no revocation list of client_ca = %s in it; put both into one file", o->crl,
            o->client_ca);
    (void)X509_STORE_set_flags(keyring->nodes, X509_V_FLAG_CRL_CHECK | X509_V_FLAG_CRL_CHECK_ALL);
    (void)X509_STORE_set_flags(keyring->clients, X509_V_FLAG_CRL_CHECK | X509_V_FLAG_CRL_CHECK_ALL);
    return DKV_OK;
}

static int read_trust(struct keyring *keyring, const struct tls_options *o, struct dkv_error *err)
{
    int status = files_trust("ca", o->ca, keyring->nodes, err);

    if (status == DKV_OK)
        status = files_trust(o->client_ca == NULL ? "ca" : "client_ca",
                             o->client_ca == NULL ? o->ca : o->client_ca, keyring->clients, err);
    if (status != DKV_OK || o->crl == NULL)
        return status;
    return read_lists(keyring, o, err);
}

static int read_all(struct keyring *keyring, const struct tls_options *o, struct dkv_error *err)
{
    int status = files_cert("cert", o->cert, &keyring->own, &keyring->others, err);

    if (status == DKV_OK)
        status = files_key("key", o->key, &keyring->key, err);
    if (status == DKV_OK)
        status = check_key(keyring, o, err);
    if (status == DKV_OK)
        status = read_trust(keyring, o, err);
    if (status == DKV_OK)
        status = check_ourselves(keyring, o->cert, err);
    return status == DKV_OK ? make_contexts(keyring, o, err) : status;
}

/* --- life --- */

/* NULL without memory. */
static struct keyring *keyring_new(const char *cluster, const char *node)
{
    struct keyring *keyring = calloc(1, sizeof(*keyring));

    if (keyring == NULL)
        return NULL;
    atomic_init(&keyring->references, 1);
    keyring->cluster = strdup(cluster);
    keyring->node = strdup(node);
    keyring->nodes = verify_store_new();
    keyring->clients = verify_store_new();
    if (keyring->cluster != NULL && keyring->node != NULL && keyring->nodes != NULL &&
        keyring->clients != NULL)
        return keyring;
    keyring_unref(keyring);
    return NULL;
}

static int give(struct keyring *keyring, int status, struct keyring **keyring_out)
{
    ERR_clear_error();
    if (status != DKV_OK)
        keyring_unref(keyring);
    else
        *keyring_out = keyring;
    return status;
}

int keyring_open(const struct tls_options *options, const char *cluster, const char *node,
                 struct keyring **keyring_out, struct dkv_error *err)
{
    struct keyring *keyring = keyring_new(cluster, node);

    if (keyring == NULL)
        return tls_fail(err, DKV_ENOMEM, "out of memory");
    keyring->socket = options->socket;
    keyring->client_certs = options->client_certs;
    return give(keyring, read_all(keyring, options, err), keyring_out);
}

static void copy_trust(X509_STORE *to, X509_STORE *from)
{
    STACK_OF(X509) *all = X509_STORE_get1_all_certs(from);

    for (int i = 0; i < sk_X509_num(all); i++)
        (void)X509_STORE_add_cert(to, sk_X509_value(all, i));
    sk_X509_pop_free(all, X509_free);
}

/* Lists that revoke this node count.  But without a list of its CA it would refuse all other nodes. */
static int check_own_list(const struct keyring *keyring, struct dkv_error *err)
{
    struct identity why;

    if (!verify_chain(keyring->nodes, X509_PURPOSE_SSL_CLIENT, keyring->own, keyring->others, NULL,
                      &why) &&
        (why.chain_error == X509_V_ERR_UNABLE_TO_GET_CRL ||
         why.chain_error == X509_V_ERR_CRL_SIGNATURE_FAILURE))
        return tls_fail(err, DKV_EINVAL, "%s", why.why);
    return DKV_OK;
}

int keyring_with_lists(const struct keyring *old, const struct tls_options *options,
                       struct keyring **keyring_out, struct dkv_error *err)
{
    struct keyring *keyring = keyring_new(old->cluster, old->node);
    int status;

    if (keyring == NULL)
        return tls_fail(err, DKV_ENOMEM, "out of memory");
    keyring->socket = old->socket;
    keyring->client_certs = old->client_certs;
    keyring->expires = old->expires;
    keyring->own = X509_up_ref(old->own) == 1 ? old->own : NULL;
    keyring->key = EVP_PKEY_up_ref(old->key) == 1 ? old->key : NULL;
    keyring->others = X509_chain_up_ref(old->others);
    copy_trust(keyring->nodes, old->nodes);
    copy_trust(keyring->clients, old->clients);
    status = read_lists(keyring, options, err);
    if (status == DKV_OK)
        status = check_own_list(keyring, err);
    if (status == DKV_OK)
        status = make_contexts(keyring, options, err);
    return give(keyring, status, keyring_out);
}

struct keyring *keyring_ref(struct keyring *keyring)
{
    (void)atomic_fetch_add(&keyring->references, 1);
    return keyring;
}

void keyring_unref(struct keyring *keyring)
{
    if (keyring == NULL || atomic_fetch_sub(&keyring->references, 1) != 1)
        return;
    for (size_t i = 0; i < sizeof(keyring->contexts) / sizeof(keyring->contexts[0]); i++)
        SSL_CTX_free(keyring->contexts[i]);
    X509_STORE_free(keyring->nodes);
    X509_STORE_free(keyring->clients);
    X509_free(keyring->own);
    sk_X509_pop_free(keyring->others, X509_free);
    EVP_PKEY_free(keyring->key);
    free(keyring->cluster);
    free(keyring->node);
    free(keyring);
}
