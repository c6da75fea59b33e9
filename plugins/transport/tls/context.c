#include "context.h"

#include <pthread.h>
#include <stdio.h>
#include <string.h>

#include <openssl/err.h>

#include "conn.h"
#include "screen.h"
#include "verify.h"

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

/* A key exchange on the later groups takes several times as long, and a client could choose them to
 * keep the node busy. */
static const char *const group_names[] = {"X25519MLKEM768", "X25519", "P-256",
                                          "P-384",          "X448",   "P-521"};
enum { FAST_GROUPS = 3, GROUP_LIST_BYTES = 64 };

/* The groups that this OpenSSL has.  The first needs version 3.5, and FIPS mode lacks several. */
static struct {
    char fast[GROUP_LIST_BYTES], all[GROUP_LIST_BYTES];
    bool has_x25519;
} groups;

/* In ALPN's wire format, by preference. */
static const unsigned char protocol_of_nodes[] = "\5dkv/1",
                           protocol_of_clients[] = "\10http/1.1\10http/1.0";
/* gRPC offers only h2.  Clients that offer both want the gateway, which speaks HTTP/1.1. */
static const unsigned char protocol_with_h2[] = "\10http/1.1\2h2\10http/1.0";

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
    const struct conn *conn = conn_of(ssl); /* NULL in the trial handshake */
    unsigned char *chosen;

    if (conn != NULL && conn->speaks_h2) {
        ours = protocol_with_h2;
        len = sizeof(protocol_with_h2) - 1;
    }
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

/* OpenSSL refuses a whole list for one group that it lacks. */
static void find_groups(void)
{
    SSL_CTX *context = SSL_CTX_new(TLS_method());

    for (size_t i = 0; context != NULL && i < sizeof(group_names) / sizeof(group_names[0]); i++) {
        size_t len = strlen(groups.all);

        if (SSL_CTX_set1_groups_list(context, group_names[i]) != 1)
            continue;
        (void)snprintf(groups.all + len, sizeof(groups.all) - len, "%s%s", len > 0 ? ":" : "",
                       group_names[i]);
        if (i < FAST_GROUPS || len == 0)
            memcpy(groups.fast, groups.all, sizeof(groups.fast));
        groups.has_x25519 |= strcmp(group_names[i], "X25519") == 0;
    }
    SSL_CTX_free(context);
    ERR_clear_error();
}

/* Whether an extension of the ClientHello, a list of 16-bit codes behind its length, has the code. */
static bool offers(SSL *ssl, unsigned extension, size_t length_bytes, unsigned code)
{
    const unsigned char *list;
    size_t len;

    if (SSL_client_hello_get0_ext(ssl, extension, &list, &len) != 1)
        return false;
    for (size_t i = length_bytes; i + 1 < len; i += 2)
        if (((unsigned)list[i] << 8 | list[i + 1]) == code)
            return true;
    return false;
}

/* The slow groups are enabled only where the handshake needs them.  TLS 1.2 accepts a client
 * certificate only on the curve of an enabled group, and there the server picks the key exchange. */
static int widen_groups(SSL *ssl, int *alert_out, void *arg)
{
    enum { GROUP_P256 = 23, GROUP_X25519 = 29 }; /* RFC 8446, 4.2.7 */
    bool has_fast_group =
        (groups.has_x25519 && offers(ssl, TLSEXT_TYPE_supported_groups, 2, GROUP_X25519)) ||
        offers(ssl, TLSEXT_TYPE_supported_groups, 2, GROUP_P256);

    (void)alert_out;
    (void)arg;
    if (!has_fast_group || !offers(ssl, TLSEXT_TYPE_supported_versions, 1, TLS1_3_VERSION))
        (void)SSL_set1_groups_list(ssl, groups.all);
    return SSL_CLIENT_HELLO_SUCCESS;
}

static bool set_protocol(SSL_CTX *context, int role)
{
    unsigned len;
    const unsigned char *protocol = protocol_of(role, &len);

    if (tls_is_server(role))
        SSL_CTX_set_alpn_select_cb(context, choose_protocol, (void *)(intptr_t)role);
    else if (SSL_CTX_set_alpn_protos(context, protocol, len) != 0)
        return false;
    if (role == DKV_ROLE_HTTP_SERVER)
        SSL_CTX_set_client_hello_cb(context, widen_groups, NULL);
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
           SSL_CTX_set1_groups_list(context, groups.fast) == 1 &&
           SSL_CTX_set_ciphersuites(context, tls13_suites) == 1;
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
    SSL_CTX *context = SSL_CTX_new(tls_is_server(role) ? TLS_server_method() : TLS_client_method());
    X509_STORE *store = role == DKV_ROLE_HTTP_SERVER ? keyring->clients : keyring->nodes;
    int mode = verify_mode(role, keyring->client_certs);

    if (context == NULL)
        return NULL;
    (void)SSL_CTX_set_mode(context, SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER | SSL_MODE_RELEASE_BUFFERS);
    SSL_CTX_set_verify(context, mode, NULL);
    SSL_CTX_set_cert_verify_callback(context, verify_in_handshake, NULL);
    set_sessions(context, mode);
    SSL_CTX_set1_cert_store(context, store);
    if (tls_is_server(role) && mode != SSL_VERIFY_NONE)
        name_trusted(context, store);
    if (set_protocol(context, role))
        return context;
    SSL_CTX_free(context);
    return NULL;
}

/* --- a trial handshake --- */

static bool shake_hands(SSL *client, SSL *server)
{
    enum { FLIGHTS_MAX = 8, BUFFER_BYTES = 2 * SCREEN_BYTES_MAX };
    BIO *client_end, *server_end;

    if (BIO_new_bio_pair(&client_end, BUFFER_BYTES, &server_end, BUFFER_BYTES) != 1)
        return false;
    SSL_set_bio(client, client_end, client_end);
    SSL_set_bio(server, server_end, server_end);
    for (int i = 0; i < FLIGHTS_MAX && ERR_peek_error() == 0; i++) {
        int connected = SSL_connect(client);

        if (ERR_peek_error() == 0 && SSL_accept(server) == 1 && connected == 1)
            return true;
    }
    return false;
}

/* The client checks the handshake's signature, but not the chain: own.h has done that. */
static bool can_serve(SSL_CTX *context, int version)
{
    SSL_CTX *plain = SSL_CTX_new(TLS_client_method());
    SSL *client = NULL, *server = SSL_new(context);
    bool can = false;

    if (plain != NULL && SSL_CTX_set1_groups_list(plain, groups.all) == 1 &&
        SSL_CTX_set_ciphersuites(plain, tls13_suites) == 1 &&
        SSL_CTX_set_cipher_list(plain, tls12_suites) == 1 &&
        SSL_CTX_set_min_proto_version(plain, version) == 1 &&
        SSL_CTX_set_max_proto_version(plain, version) == 1)
        client = SSL_new(plain);
    if (client != NULL && server != NULL) {
        SSL_set_verify(server, SSL_VERIFY_NONE, NULL);
        ERR_clear_error();
        can = shake_hands(client, server);
    }
    SSL_free(client);
    SSL_free(server);
    SSL_CTX_free(plain);
    return can;
}

static const char *reason_of(unsigned long code)
{
    const char *text = ERR_reason_error_string(code);

    return text == NULL ? "unknown reason" : text;
}

static int refuse_key(const EVP_PKEY *key, int version, const char *path, struct dkv_error *err)
{
    unsigned long code = ERR_peek_error();
    bool is_signature = ERR_GET_REASON(code) == SSL_R_NO_SUITABLE_SIGNATURE_ALGORITHM ||
                        ERR_GET_REASON(code) == SSL_R_NO_SHARED_CIPHER;

    return error_set(err, DKV_EINVAL, "cert = %s: a TLS %s handshake with its %s key fails: %s%s",
                     path, version == TLS1_3_VERSION ? "1.3" : "1.2", EVP_PKEY_get0_type_name(key),
                     reason_of(code),
                     is_signature ? "; do ciphers, the key's parameters or SignatureAlgorithms in "
                                    "openssl.cnf rule it out?"
                                  : "");
}

int context_try(const struct keyring *keyring, const char *path, struct dkv_error *err)
{
    int role =
        keyring_serves(keyring, DKV_ROLE_HTTP_SERVER) ? DKV_ROLE_HTTP_SERVER : DKV_ROLE_PEER_SERVER;
    SSL_CTX *context = keyring->contexts[role - 1];

    for (int version = TLS1_3_VERSION; version >= SSL_CTX_get_min_proto_version(context); version--)
        if (!can_serve(context, version))
            return refuse_key(keyring->key, version, path, err);
    return DKV_OK;
}

/* Returns NULL after the last name of a list. */
static const char *next_suite(const char *name)
{
    const char *colon = strchr(name, ':');

    return colon == NULL ? NULL : colon + 1;
}

static const char *find_suite(const char *list, const char *name, size_t len)
{
    while (list != NULL && (strcspn(list, ":") != len || memcmp(list, name, len) != 0))
        list = next_suite(list);
    return list;
}

/* OpenSSL would skip a mistyped name, and take a weak suite. */
int context_choose_ciphers(struct keyring *keyring, const char *wanted, struct dkv_error *err)
{
    const char *list = wanted == NULL ? tls12_suites : wanted;

    _Static_assert(sizeof(tls12_suites) <= sizeof(keyring->ciphers), "each suite fits once");
    for (const char *name = list; name != NULL; name = next_suite(name)) {
        size_t len = strcspn(name, ":");

        if (find_suite(tls12_suites, name, len) == NULL)
            return error_set(err, DKV_EINVAL, "ciphers: '%.*s' is not among %s", (int)len, name,
                             tls12_suites);
        if (find_suite(list, name, len) != name)
            return error_set(err, DKV_EINVAL, "ciphers: %.*s is listed twice", (int)len, name);
    }
    memcpy(keyring->ciphers, list, strlen(list) + 1);
    return DKV_OK;
}

int context_make_all(struct keyring *keyring, const char *path, struct dkv_error *err)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    (void)pthread_once(&once, find_groups);
    if (groups.all[0] == '\0')
        return error_set(err, DKV_EINVAL,
                         "OpenSSL offers no key exchange; check the providers in openssl.cnf");
    for (int role = DKV_ROLE_PEER_CLIENT; role <= DKV_ROLE_HTTP_SERVER; role++) {
        SSL_CTX *context;

        if (!keyring_serves(keyring, role))
            continue;
        context = keyring->contexts[role - 1] = make_context(keyring, role);
        if (context == NULL)
            return error_set(err, DKV_EINVAL, "OpenSSL cannot set up TLS: %s; check openssl.cnf",
                             reason_of(ERR_peek_last_error()));
        if (SSL_CTX_set_cipher_list(context, keyring->ciphers) != 1)
            return error_set(err, DKV_EINVAL, "ciphers: the providers of OpenSSL offer none of %s",
                             keyring->ciphers);
        if (SSL_CTX_use_cert_and_key(context, keyring->own, keyring->key, keyring->others, 1) != 1)
            return error_set(err, DKV_EINVAL, "cert = %s: OpenSSL cannot use it: %s", path,
                             reason_of(ERR_peek_last_error()));
    }
    return DKV_OK;
}
