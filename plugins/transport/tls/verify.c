#include "verify.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "conn.h"
#include "describe.h"
#include "files.h"
#include "signed.h"

enum { SECURITY_LEVEL = 2 };

static void format_issuer(const X509 *cert, char *into, size_t size)
{
    char name[IDENTITY_NAME_SIZE] = "unnamed";

    identity_common_name(X509_get_issuer_name(cert), name);
    (void)snprintf(into, size, "%.*s", (int)size - 1, name);
    for (char *at = into; *at != '\0'; at++)
        if (*at < ' ' || *at > '~')
            *at = '?';
}

static void explain_chain(int error, const X509 *cert, int depth, struct identity *why_out)
{
    const char *whose = depth > 0 ? " of a CA above it" : "";
    char day[40] = "", issuer[64] = "", *why = why_out->why;
    size_t size = sizeof(why_out->why);

    why_out->chain_error = error;
    if (cert != NULL)
        format_issuer(cert, issuer, sizeof(issuer));
    switch (error) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
        files_format_day(files_time(X509_get0_notAfter(cert)), day, sizeof(day));
        (void)snprintf(why, size, "the certificate%s expired on %s, so a new one is needed", whose,
                       day);
        break;
    case X509_V_ERR_CERT_NOT_YET_VALID:
        files_format_day(files_time(X509_get0_notBefore(cert)), day, sizeof(day));
        (void)snprintf(why, size, "the certificate%s is not valid before %s; is a clock wrong?",
                       whose, day);
        break;
    case X509_V_ERR_CERT_REVOKED:
        (void)snprintf(why, size, "the certificate%s was revoked, so a new one is needed", whose);
        break;
    case X509_V_ERR_UNABLE_TO_GET_CRL:
        (void)snprintf(why, size, "there is no revocation list of the CA that signed it (\"%s\")",
                       issuer);
        break;
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
    case X509_V_ERR_CERT_SIGNATURE_FAILURE:
        (void)snprintf(
            why, size,
            "the certificate is not signed by a CA that is trusted here (ca, client_ca), but "
            "by \"%s\"",
            issuer);
        break;
    case X509_V_ERR_INVALID_PURPOSE:
        (void)snprintf(why, size,
                       "the certificate%s is not made for this (its extendedKeyUsage needs "
                       "serverAuth for HTTPS, clientAuth for a client, both for a node%s)",
                       whose, depth > 0 ? "" : "; its keyUsage digitalSignature");
        break;
    case X509_V_ERR_EE_KEY_TOO_SMALL:
    case X509_V_ERR_CA_KEY_TOO_SMALL:
    case X509_V_ERR_CA_MD_TOO_WEAK:
        (void)snprintf(why, size,
                       "the certificate is too weak: %s; RSA needs 2048 bits and SHA-256",
                       X509_verify_cert_error_string(error));
        break;
    default:
        (void)snprintf(why, size, "the certificate is refused: %s",
                       X509_verify_cert_error_string(error));
    }
}

/* An old revocation list still revokes: for want of a new one the nodes must not lose each other.  One
 * from the future is that of a CA whose clock is ahead.  A CA itself is checked only if there is a list of the
 * CA above it, and the key of that CA: the last one that is trusted here may have neither. */
static int accept_old_lists(int is_good, X509_STORE_CTX *context)
{
    int error = X509_STORE_CTX_get_error(context), depth = X509_STORE_CTX_get_error_depth(context);
    bool is_ca = depth > 0;
    bool lacks_key_above = is_ca && depth == sk_X509_num(X509_STORE_CTX_get0_chain(context)) - 1 &&
                           X509_self_signed(X509_STORE_CTX_get_current_cert(context), 0) != 1;

    if (is_good == 0 &&
        (error == X509_V_ERR_CRL_HAS_EXPIRED || error == X509_V_ERR_CRL_NOT_YET_VALID ||
         (error == X509_V_ERR_UNABLE_TO_GET_CRL && is_ca) ||
         (lacks_key_above && (error == X509_V_ERR_CRL_SIGNATURE_FAILURE ||
                              error == X509_V_ERR_UNABLE_TO_GET_CRL_ISSUER)))) {
        X509_STORE_CTX_set_error(context, X509_V_OK);
        return 1;
    }
    return is_good;
}

X509_STORE *verify_store_new(void)
{
    X509_STORE *store = X509_STORE_new();

    if (store != NULL)
        X509_STORE_set_verify_cb(store, accept_old_lists);
    return store;
}

static int64_t first_end(const STACK_OF(X509) * chain)
{
    int64_t first = INT64_MAX;

    for (int i = 0; i < sk_X509_num(chain); i++) {
        int64_t end = files_time(X509_get0_notAfter(sk_X509_value(chain, i)));

        first = end < first ? end : first;
    }
    return first;
}

struct chain {
    X509_STORE *store;
    int purpose;
    X509 *cert;
    STACK_OF(X509) * others;
    const struct keyring *keyring; /* with it, the daemon's revocations count too */
    int64_t expires;               /* out */
    struct dkv_certificate leaf;   /* out */
};

static bool passes_daemon(const struct keyring *keyring, X509_STORE_CTX *context)
{
    const STACK_OF(X509) *chain = X509_STORE_CTX_get0_chain(context);

    if (keyring == NULL || keyring->is_revoked == NULL)
        return true;
    for (int depth = 0; depth + 1 < sk_X509_num(chain); depth++) {
        struct dkv_certificate_id id = describe_id(chain, depth);

        if (keyring->is_revoked(keyring->revoked_ctx, &id)) {
            X509_STORE_CTX_set_error(context, X509_V_ERR_CERT_REVOKED);
            X509_STORE_CTX_set_error_depth(context, depth);
            return false;
        }
    }
    return true;
}

static bool follow(struct chain *chain, unsigned long flags, struct identity *why_out)
{
    X509_STORE_CTX *context = X509_STORE_CTX_new();
    bool is_good = false;

    *why_out = (struct identity){.why = "out of memory"};
    if (context != NULL &&
        X509_STORE_CTX_init(context, chain->store, chain->cert, chain->others) == 1) {
        (void)X509_STORE_CTX_set_default(
            context, chain->purpose == X509_PURPOSE_SSL_SERVER ? "ssl_server" : "ssl_client");
        X509_STORE_CTX_set_flags(context, flags);
        X509_VERIFY_PARAM_set_auth_level(X509_STORE_CTX_get0_param(context), SECURITY_LEVEL);
        is_good = X509_verify_cert(context) == 1 && passes_daemon(chain->keyring, context);
        if (is_good) {
            chain->expires = first_end(X509_STORE_CTX_get0_chain(context));
            describe_certificate(X509_STORE_CTX_get0_chain(context), 0, &chain->leaf);
        } else {
            explain_chain(X509_STORE_CTX_get_error(context),
                          X509_STORE_CTX_get_current_cert(context),
                          X509_STORE_CTX_get_error_depth(context), why_out);
        }
    }
    X509_STORE_CTX_free(context);
    return is_good;
}

/* Whatever is in the file of a CA is trusted, also one that is below another.  But if the file has the root
 * too, the chain must go up to it, because the root may have revoked a CA on the way. */
static bool follow_as_far_as_possible(struct chain *chain, struct identity *why_out)
{
    return follow(chain, 0, why_out) ||
           (why_out->chain_error == X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT &&
            follow(chain, X509_V_FLAG_PARTIAL_CHAIN, why_out));
}

static bool judge_chain(struct chain *chain, STACK_OF(X509) * others, struct identity *why_out)
{
    bool is_good = false;

    *why_out = (struct identity){.why = "out of memory"};
    chain->others = sk_X509_new_null();
    (void)ERR_set_mark();
    if (chain->others != NULL &&
        signed_by_trusted(chain->store, chain->cert, others, chain->others))
        is_good = follow_as_far_as_possible(chain, why_out);
    else if (chain->others != NULL)
        explain_chain(X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY, chain->cert, 0, why_out);
    sk_X509_free(chain->others);
    (void)ERR_pop_to_mark();
    return is_good;
}

bool verify_chain(X509_STORE *store, int purpose, X509 *cert, STACK_OF(X509) * others,
                  int64_t *expires_out, struct identity *why_out)
{
    struct chain chain = {.store = store, .purpose = purpose, .cert = cert};
    bool is_good = judge_chain(&chain, others, why_out);

    if (is_good && expires_out != NULL)
        *expires_out = chain.expires;
    return is_good;
}

bool verify_for_https(X509 *cert, int depth, struct identity *why_out)
{
    int error = X509_V_OK;

    if (ASN1_TIME_cmp_time_t(X509_get0_notBefore(cert), time(NULL) + 1) != -1)
        error = X509_V_ERR_CERT_NOT_YET_VALID;
    else if (ASN1_TIME_cmp_time_t(X509_get0_notAfter(cert), time(NULL)) <= 0)
        error = X509_V_ERR_CERT_HAS_EXPIRED;
    else if (X509_check_purpose(cert, X509_PURPOSE_SSL_SERVER, depth > 0) <= 0)
        error = X509_V_ERR_INVALID_PURPOSE;
    *why_out = (struct identity){.name = ""};
    if (error != X509_V_OK)
        explain_chain(error, cert, depth, why_out);
    return error == X509_V_OK;
}

static bool is_host(X509 *cert, const char *host)
{
    return X509_check_host(cert, host, 0, 0, NULL) == 1 || X509_check_ip_asc(cert, host, 0) == 1;
}

/* Who shows our own certificate has our key.  `dkvd --health` does: it asks the node under an address
 * that no certificate need name, and nodes need not be signed by the CA of the clients. */
static bool is_ourselves(const struct keyring *keyring, int role, const X509 *cert)
{
    return (role == DKV_ROLE_HTTP_CLIENT || role == DKV_ROLE_HTTP_SERVER) &&
           signed_is_same(cert, keyring->own);
}

/* An HTTPS certificate need not be signed by `ca` or be valid for clientAuth.  It then passes without
 * a client name, so that no token is bound to it. */
static bool verify_ourselves(const struct keyring *keyring, int role, const char *wanted,
                             struct identity *identity_out)
{
    X509 *own = keyring->own;
    struct chain chain = {keyring->nodes, X509_PURPOSE_SSL_SERVER, own, .keyring = keyring};
    bool is_trusted = judge_chain(&chain, keyring->others, identity_out);

    if (!is_trusted &&
        (keyring->is_signed_by_ca || identity_out->chain_error == X509_V_ERR_CERT_REVOKED))
        return false;
    if (!verify_for_https(own, 0, identity_out))
        return false;
    if (role == DKV_ROLE_HTTP_CLIENT)
        (void)snprintf(identity_out->name, sizeof(identity_out->name), "%s",
                       wanted == NULL ? "" : wanted);
    else if (is_trusted && (X509_get_extended_key_usage(own) & XKU_SSL_CLIENT) != 0)
        (void)identity_of_client(own, keyring->cluster, identity_out);
    return true;
}

/* A handshake asks for one purpose only.  A node has both, and with DNS names nothing else tells it from a client
 * or a web server of the same CA. */
static bool is_made_for_node(X509 *cert, struct identity *identity)
{
    const uint32_t both = XKU_SSL_SERVER | XKU_SSL_CLIENT;

    if ((X509_get_extended_key_usage(cert) & both) == both)
        return true;
    *identity = (struct identity){.why = "the certificate is not made for a node (its "
                                         "extendedKeyUsage must have serverAuth and clientAuth)"};
    return false;
}

static bool verify_names(const struct keyring *keyring, int role, X509 *cert, const char *wanted,
                         struct identity *identity_out)
{
    if (role == DKV_ROLE_PEER_CLIENT || role == DKV_ROLE_PEER_SERVER)
        return identity_of_node(cert, keyring->cluster, keyring->node_domain, wanted,
                                identity_out) &&
               is_made_for_node(cert, identity_out);
    if (role == DKV_ROLE_HTTP_SERVER)
        return identity_of_client(cert, keyring->cluster, identity_out);
    *identity_out = (struct identity){.name = ""};
    if (wanted != NULL && !is_host(cert, wanted)) {
        (void)snprintf(identity_out->why, sizeof(identity_out->why),
                       "the certificate is not for \"%.100s\"", wanted);
        return false;
    }
    (void)snprintf(identity_out->name, sizeof(identity_out->name), "%s",
                   wanted == NULL ? "" : wanted);
    return true;
}

/* The option may have changed since its handshake. */
static bool verify_nobody(const struct keyring *keyring, int role, struct identity *identity_out)
{
    *identity_out =
        (struct identity){.why = "the peer showed no certificate, and must have one now"};
    return role == DKV_ROLE_HTTP_SERVER && keyring->client_certs != CLIENT_CERTS_REQUIRED;
}

bool verify_peer(const struct keyring *keyring, int role, X509 *cert, STACK_OF(X509) * others,
                 const char *wanted, struct identity *identity_out)
{
    bool is_server = role == DKV_ROLE_PEER_SERVER || role == DKV_ROLE_HTTP_SERVER;
    struct chain chain = {.store = role == DKV_ROLE_HTTP_SERVER ? keyring->clients : keyring->nodes,
                          .purpose = is_server ? X509_PURPOSE_SSL_CLIENT : X509_PURPOSE_SSL_SERVER,
                          .cert = cert,
                          .keyring = keyring};
    bool is_good;

    if (cert == NULL)
        return verify_nobody(keyring, role, identity_out);
    if (is_ourselves(keyring, role, cert))
        is_good = verify_ourselves(keyring, role, wanted, identity_out);
    else
        is_good = judge_chain(&chain, others, identity_out) &&
                  verify_names(keyring, role, cert, wanted, identity_out);
    if (is_good)
        identity_out->certificate = chain.leaf;
    else
        describe_refused(cert, identity_out->why, sizeof(identity_out->why));
    return is_good;
}

int verify_in_handshake(X509_STORE_CTX *context, void *arg)
{
    const SSL *ssl = X509_STORE_CTX_get_ex_data(context, SSL_get_ex_data_X509_STORE_CTX_idx());
    struct conn *conn = conn_of(ssl);
    struct identity identity;

    (void)arg;
    if (verify_peer(conn->keyring, conn->role, X509_STORE_CTX_get0_cert(context),
                    X509_STORE_CTX_get0_untrusted(context), conn->peer_name, &identity))
        return 1;
    memcpy(conn->why, identity.why, sizeof(conn->why));
    /* OpenSSL chooses by this which alert the peer gets. */
    X509_STORE_CTX_set_error(context, identity.chain_error != 0
                                          ? identity.chain_error
                                          : X509_V_ERR_APPLICATION_VERIFICATION);
    return 0;
}
