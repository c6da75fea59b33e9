#include "keyring.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdlib.h>
#include <string.h>

#include "context.h"
#include "files.h"
#include "own.h"
#include "verify.h"

bool keyring_serves(const struct keyring *keyring, int role)
{
    if (role == DKV_ROLE_PEER_SERVER || role == DKV_ROLE_PEER_CLIENT)
        return (keyring->uses & DKV_USE_PEERS) != 0;
    return (role == DKV_ROLE_HTTP_SERVER || role == DKV_ROLE_HTTP_CLIENT) &&
           (keyring->uses & DKV_USE_HTTP) != 0;
}

/* --- the files --- */

/* A list for one of the CAs at least: with another list nobody at all would be let in. */
static bool has_list(X509_STORE *store, const STACK_OF(X509_CRL) * lists)
{
    STACK_OF(X509) *cas = X509_STORE_get1_all_certs(store);
    bool is_found = false;

    for (int i = 0; i < sk_X509_CRL_num(lists); i++) {
        const X509_NAME *issuer = X509_CRL_get_issuer(sk_X509_CRL_value(lists, i));

        for (int j = 0; j < sk_X509_num(cas) && !is_found; j++)
            is_found = X509_NAME_cmp(issuer, X509_get_subject_name(sk_X509_value(cas, j))) == 0;
    }
    sk_X509_pop_free(cas, X509_free);
    return is_found;
}

static int refuse_lists(const char *crl, const char *option, const char *path,
                        struct dkv_error *err)
{
    return error_set(err, DKV_EUNAVAIL,
                     "crl = %s: no revocation list of %s = %s in it; put the lists of all CAs into "
                     "one file",
                     crl, option, path == NULL ? "(not set)" : path);
}

/* OpenSSL sorts a store and a list at their first use, which may be a handshake on another thread.
 * So describe.c gets the lists apart from the store, and sorted already. */
static int collect_lists(struct keyring *keyring, const char *path, struct dkv_error *err)
{
    int status;

    keyring->lists = sk_X509_CRL_new_null();
    if (keyring->lists == NULL)
        return error_set(err, DKV_ENOMEM, "out of memory");
    status = files_revoked("crl", path, keyring->lists, &keyring->crl_next, err);
    for (int i = 0; status == DKV_OK && i < sk_X509_CRL_num(keyring->lists); i++) {
        X509_CRL *list = sk_X509_CRL_value(keyring->lists, i);

        sk_X509_REVOKED_sort(X509_CRL_get_REVOKED(list));
        if (X509_STORE_add_crl(keyring->nodes, list) != 1 ||
            X509_STORE_add_crl(keyring->clients, list) != 1)
            status = error_set(err, DKV_ENOMEM, "out of memory");
    }
    return status;
}

static int read_lists(struct keyring *keyring, const struct tls_options *o, struct dkv_error *err)
{
    bool has_clients = keyring_serves(keyring, DKV_ROLE_HTTP_SERVER) &&
                       (keyring->client_certs != CLIENT_CERTS_OFF || o->client_ca != NULL);
    int status = collect_lists(keyring, o->crl, err);

    if (status != DKV_OK)
        return status;
    if (keyring_serves(keyring, DKV_ROLE_PEER_SERVER) && !has_list(keyring->nodes, keyring->lists))
        return refuse_lists(o->crl, "ca", o->ca, err);
    if (has_clients && !has_list(keyring->clients, keyring->lists))
        return o->client_ca == NULL ? refuse_lists(o->crl, "ca", o->ca, err)
                                    : refuse_lists(o->crl, "client_ca", o->client_ca, err);
    (void)X509_STORE_set_flags(keyring->nodes, X509_V_FLAG_CRL_CHECK | X509_V_FLAG_CRL_CHECK_ALL);
    (void)X509_STORE_set_flags(keyring->clients, X509_V_FLAG_CRL_CHECK | X509_V_FLAG_CRL_CHECK_ALL);
    return DKV_OK;
}

static int check_options(const struct keyring *keyring, const struct tls_options *o,
                         struct dkv_error *err)
{
    if (o->ca == NULL && keyring_serves(keyring, DKV_ROLE_PEER_SERVER))
        return error_set(err, DKV_EINVAL,
                         "ca is required where peers use the section: it names the CA that signs "
                         "the nodes");
    if (o->ca == NULL && o->client_ca == NULL && o->client_certs != CLIENT_CERTS_OFF)
        return error_set(err, DKV_EINVAL,
                         "client_certs = %s: set client_ca to the CA that signs the clients",
                         o->client_certs == CLIENT_CERTS_REQUIRED ? "required" : "optional");
    return DKV_OK;
}

static int read_trust(struct keyring *keyring, const struct tls_options *o, struct dkv_error *err)
{
    const char *client_ca = o->client_ca == NULL ? o->ca : o->client_ca;
    int status = o->ca == NULL ? DKV_OK : files_trust("ca", o->ca, keyring->nodes, err);

    if (status == DKV_OK && client_ca != NULL)
        status = files_trust(o->client_ca == NULL ? "ca" : "client_ca", client_ca, keyring->clients,
                             err);
    if (status != DKV_OK || o->crl == NULL)
        return status;
    return read_lists(keyring, o, err);
}

static int read_all(struct keyring *keyring, const struct tls_options *o, struct dkv_error *err)
{
    int status = check_options(keyring, o, err);

    if (status == DKV_OK)
        status = context_choose_ciphers(keyring, o->ciphers, err);
    if (status == DKV_OK)
        status = own_read(keyring, o, err);
    if (status == DKV_OK)
        status = read_trust(keyring, o, err);
    if (status == DKV_OK)
        status = own_check(keyring, o, err);
    if (status == DKV_OK)
        status = context_make_all(keyring, o->cert, err);
    return status == DKV_OK ? context_try(keyring, o->cert, err) : status;
}

/* --- life --- */

/* NULL without memory. */
static struct keyring *keyring_new(const char *cluster, const char *node, uint32_t uses)
{
    struct keyring *keyring = calloc(1, sizeof(*keyring));

    if (keyring == NULL)
        return NULL;
    atomic_init(&keyring->references, 1);
    keyring->uses = uses == 0 ? DKV_USE_HTTP | DKV_USE_PEERS : uses;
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

static int take_node_domain(struct keyring *keyring, const char *domain, struct dkv_error *err)
{
    static const char allowed[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.";
    size_t len = domain == NULL ? 0 : strlen(domain);

    if (len == 0)
        return DKV_OK;
    if (len >= sizeof(keyring->node_domain) || strspn(domain, allowed) != len || domain[0] == '.' ||
        domain[len - 1] == '.')
        return error_set(err, DKV_EINVAL,
                         "node_domain must be a DNS name such as dkv.example.org, without a "
                         "wildcard or a dot at either end");
    memcpy(keyring->node_domain, domain, len + 1);
    return DKV_OK;
}

int keyring_open(const struct dkv_transport_args *args, struct keyring **keyring_out,
                 struct dkv_error *err)
{
    const struct tls_options *options = args->options;
    struct keyring *keyring = keyring_new(args->cluster, args->node, args->uses);

    if (keyring == NULL)
        return error_set(err, DKV_ENOMEM, "out of memory");
    if (args->size >= offsetof(struct dkv_transport_args, revoked_ctx) + sizeof(void *)) {
        keyring->is_revoked = args->is_revoked;
        keyring->revoked_ctx = args->revoked_ctx;
    }
    keyring->socket = options->socket;
    keyring->client_certs = options->client_certs;
    if (take_node_domain(keyring, options->node_domain, err) != DKV_OK)
        return give(keyring, err->status, keyring_out);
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
        return error_set(err, DKV_EINVAL, "%s", why.why);
    return DKV_OK;
}

int keyring_with_lists(const struct keyring *old, const struct tls_options *options,
                       struct keyring **keyring_out, struct dkv_error *err)
{
    struct keyring *keyring = keyring_new(old->cluster, old->node, old->uses);
    int status;

    if (keyring == NULL)
        return error_set(err, DKV_ENOMEM, "out of memory");
    keyring->is_revoked = old->is_revoked;
    keyring->revoked_ctx = old->revoked_ctx;
    keyring->socket = old->socket;
    keyring->client_certs = old->client_certs;
    memcpy(keyring->ciphers, old->ciphers, sizeof(keyring->ciphers));
    memcpy(keyring->node_domain, old->node_domain, sizeof(keyring->node_domain));
    keyring->expires = old->expires;
    keyring->is_signed_by_ca = old->is_signed_by_ca;
    keyring->own = X509_up_ref(old->own) == 1 ? old->own : NULL;
    keyring->key = EVP_PKEY_up_ref(old->key) == 1 ? old->key : NULL;
    keyring->others = X509_chain_up_ref(old->others);
    copy_trust(keyring->nodes, old->nodes);
    copy_trust(keyring->clients, old->clients);
    status = read_lists(keyring, options, err);
    if (status == DKV_OK && keyring_serves(keyring, DKV_ROLE_PEER_SERVER))
        status = check_own_list(keyring, err);
    if (status == DKV_OK)
        status = context_make_all(keyring, options->cert, err);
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
    sk_X509_CRL_pop_free(keyring->lists, X509_CRL_free);
    X509_STORE_free(keyring->nodes);
    X509_STORE_free(keyring->clients);
    X509_free(keyring->own);
    sk_X509_pop_free(keyring->others, X509_free);
    EVP_PKEY_free(keyring->key);
    free(keyring->cluster);
    free(keyring->node);
    free(keyring);
}
