/* TLS between nodes and for clients: the table of the plugin and its calls.  keyring.h has the files,
 * verify.h whom they let in, stream.h the connections. */
#include "tls.h"

#include <errno.h>
#include <event2/bufferevent.h>
#include <openssl/err.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

#include "describe.h"
#include "explain.h"
#include "files.h"
#include "own.h"
#include "stream.h"
#include "verify.h"

enum { DAY_SECONDS = 24 * 60 * 60 };

static struct tls_transport *transport_of(struct dkv_transport *base)
{
    return (struct tls_transport *)(void *)base;
}

static struct keyring *keyring_now(struct tls_transport *t)
{
    struct keyring *keyring;

    (void)pthread_mutex_lock(&t->lock);
    keyring = keyring_ref(t->keyring);
    (void)pthread_mutex_unlock(&t->lock);
    return keyring;
}

/* --- what expires --- */

static void warn_of_old_list(struct tls_transport *t, const struct keyring *keyring)
{
    int64_t now = (int64_t)time(NULL);
    char day[40];

    if (keyring->crl_next != 0 && keyring->crl_next < now) {
        files_format_day(keyring->crl_next, day, sizeof(day));
        t->host->log(t->host->ctx, DKV_LOG_WARNING,
                     "the revocation list should have been replaced on %s; it is still used", day);
    }
}

/* Once a day, by the first thread that comes. */
static void look_at_the_date(struct tls_transport *t, const struct keyring *keyring)
{
    uint_least64_t due = atomic_load(&t->warn_at_ms), now = t->host->now_ms(t->host->ctx);

    if (now >= due &&
        atomic_compare_exchange_strong(&t->warn_at_ms, &due, now + DAY_SECONDS * UINT64_C(1000)))
        warn_of_old_list(t, keyring);
}

static int64_t tls_expires(struct dkv_transport *base)
{
    struct keyring *keyring = keyring_now(transport_of(base));
    int64_t expires = keyring->expires;

    keyring_unref(keyring);
    return expires;
}

static void tls_certificates(struct dkv_transport *base, dkv_certificate_fn *each, void *ctx)
{
    describe_keyring(transport_of(base)->keyring, each, ctx);
}

/* --- life --- */

/* What tells that an option or a file is another one than last time.  NULL without memory. */
static char *stamp_of(const struct tls_options *o)
{
    const char *const files[] = {o->cert, o->key, o->ca, o->crl, o->client_ca};
    char *text = NULL;
    size_t len = 0;
    FILE *to = open_memstream(&text, &len);

    if (to == NULL)
        return NULL;
    fprintf(to, "%s ", o->ciphers == NULL ? "-" : o->ciphers);
    fprintf(to, "%s ", o->node_domain == NULL ? "" : o->node_domain);
    fprintf(to, "%d %d %d %llu %llu", (int)o->client_certs, (int)o->socket.nodelay,
            (int)o->socket.keepalive, (unsigned long long)o->socket.keepalive_idle_ms,
            (unsigned long long)o->socket.user_timeout_ms);
    for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
        struct stat st = {0};

        if (files[i] != NULL)
            (void)stat(files[i], &st);
        fprintf(to, "\n%s %lld.%09ld %lld %llu", files[i] == NULL ? "" : files[i],
                (long long)st.st_mtim.tv_sec, st.st_mtim.tv_nsec, (long long)st.st_size,
                (unsigned long long)st.st_ino);
    }
    if (fclose(to) == 0)
        return text;
    free(text);
    return NULL;
}

static char *stamp_of_lists(const struct tls_options *o)
{
    return stamp_of(&(struct tls_options){.crl = o->crl});
}

static bool is_same(const char *stamp, const char *other)
{
    return stamp != NULL && other != NULL && strcmp(stamp, other) == 0;
}

static int read_keyring(const struct dkv_transport_args *args, struct keyring **keyring_out,
                        struct dkv_error *err)
{
    const struct tls_options *options = args->options;
    int status = keyring_open(args, keyring_out, err);

    if (status == DKV_OK && own_lacks_intermediate(*keyring_out))
        args->host->log(args->host->ctx, DKV_LOG_WARNING,
                        "cert = %s lacks the certificate of its issuer; if that is an intermediate "
                        "CA, append it (fullchain.pem), or clients will refuse this node",
                        options->cert);
    return status;
}

static void tls_close(struct dkv_transport *base)
{
    struct tls_transport *t = transport_of(base);

    pool_close(t->pool);
    keyring_unref(t->keyring);
    free(t->stamp);
    free(t->lists_stamp);
    free(t->newer_crl);
    (void)pthread_mutex_destroy(&t->lock);
    free(t);
}

static int tls_open(const struct dkv_transport_args *args, struct dkv_transport **transport_out,
                    struct dkv_error *err)
{
    struct tls_transport *t = calloc(1, sizeof(*t));
    int status;

    if (t == NULL || (t->pool = pool_new()) == NULL) {
        free(t);
        return error_set(err, DKV_ENOMEM, "out of memory");
    }
    (void)pthread_mutex_init(&t->lock, NULL);
    /* Before the files are read: one that changes meanwhile is read again. */
    t->stamp = stamp_of(args->options);
    t->lists_stamp = stamp_of_lists(args->options);
    status = read_keyring(args, &t->keyring, err);
    if (status != DKV_OK) {
        tls_close(&t->base);
        return status;
    }
    t->host = args->host;
    t->options = args->options;
    t->base.caps = DKV_CAP_ENCRYPTED | DKV_CAP_PEER_NAME | DKV_CAP_GRPC;
    look_at_the_date(t, t->keyring);
    *transport_out = &t->base;
    return DKV_OK;
}

/* Only reload changes t->keyring, so there it is read without the lock. */
static void exchange(struct tls_transport *t, struct keyring *fresh)
{
    struct keyring *old = t->keyring;

    (void)pthread_mutex_lock(&t->lock);
    t->keyring = fresh;
    (void)pthread_mutex_unlock(&t->lock);
    keyring_unref(old);
    atomic_store(&t->warn_at_ms, 0);
}

static int take_all(struct tls_transport *t, const struct dkv_transport_args *args,
                    struct dkv_error *err)
{
    struct keyring *fresh;
    char day[40];
    int status = read_keyring(args, &fresh, err);

    if (status != DKV_OK)
        return status;
    files_format_day(fresh->expires, day, sizeof(day));
    exchange(t, fresh);
    t->host->log(t->host->ctx, DKV_LOG_INFO,
                 "new connections use the certificate that was read again; it expires on %s", day);
    return DKV_OK;
}

/* A revocation must not wait until another file is repaired, and it counts also where it revokes this node. */
static bool take_lists(struct tls_transport *t, const struct tls_options *options)
{
    char *path = options->crl == NULL ? NULL : strdup(options->crl);
    struct keyring *fresh;
    struct dkv_error ignored; /* the log hears what is wrong with the whole */

    if (path == NULL || keyring_with_lists(t->keyring, options, &fresh, &ignored) != DKV_OK) {
        free(path);
        return false;
    }
    free(t->newer_crl);
    t->newer_crl = path;
    exchange(t, fresh);
    t->host->log(t->host->ctx, DKV_LOG_INFO, "the revocation list was read again, and is in force");
    return true;
}

static void swap(char **one, char **other)
{
    char *first = *one;

    *one = *other;
    *other = first;
}

static int take_what_is_new(struct tls_transport *t, const struct dkv_transport_args *args,
                            struct dkv_error *err)
{
    char *stamp = stamp_of(args->options), *lists_stamp = stamp_of_lists(args->options);
    int status = is_same(stamp, t->stamp) ? DKV_OK : take_all(t, args, err);

    if (status == DKV_OK) {
        swap(&t->stamp, &stamp);
        swap(&t->lists_stamp, &lists_stamp);
    } else if (!is_same(lists_stamp, t->lists_stamp) && take_lists(t, args->options)) {
        swap(&t->lists_stamp, &lists_stamp);
        free(t->stamp); /* the keyring is no longer that of those options */
        t->stamp = NULL;
    }
    free(stamp);
    free(lists_stamp);
    return status;
}

/* The daemon calls this every few seconds.  After a failure it goes on with the options that it had.  They may
 * name no lists, or older ones, and must not take a revocation back. */
static int tls_reload(struct dkv_transport *base, const struct dkv_transport_args *args,
                      struct dkv_error *err)
{
    struct tls_transport *t = transport_of(base);
    struct tls_options options = *(const struct tls_options *)args->options;
    struct dkv_transport_args in_force = {.size = sizeof(in_force),
                                          .uses = t->keyring->uses,
                                          .host = t->host,
                                          .options = &options,
                                          .cluster = args->cluster,
                                          .node = args->node,
                                          .is_revoked = t->keyring->is_revoked,
                                          .revoked_ctx = t->keyring->revoked_ctx};
    bool is_new = args->options != t->options;
    int status;

    if (!is_new && t->newer_crl != NULL)
        options.crl = t->newer_crl;
    status = take_what_is_new(t, &in_force, err);
    if (is_new && status == DKV_OK) {
        t->options = args->options;
        free(t->newer_crl);
        t->newer_crl = NULL;
    }
    look_at_the_date(t, t->keyring);
    return status;
}

/* --- connections --- */

static int tls_wrap(struct dkv_transport *base, struct event_base *loop, evutil_socket_t fd,
                    int role, const char *peer_name, struct bufferevent **bev_out,
                    struct dkv_error *err)
{
    struct tls_transport *t = transport_of(base);
    struct keyring *keyring;
    struct conn *conn;
    bool speaks_h2 = role == DKV_ROLE_GRPC_SERVER;

    if (speaks_h2)
        role = DKV_ROLE_HTTP_SERVER;
    if (role < DKV_ROLE_PEER_CLIENT || role > DKV_ROLE_HTTP_SERVER)
        return error_set(err, DKV_EINVAL, "role %d is unknown to this plugin", role);
    if (fd >= 0 && evutil_make_socket_nonblocking(fd) != 0)
        return error_set(err, DKV_EINVAL, "socket %d: %s", (int)fd, strerror(errno));
    keyring = keyring_now(t);
    if (!keyring_serves(keyring, role)) {
        keyring_unref(keyring);
        return error_set(err, DKV_EINVAL, "this transport was not opened for role %d", role);
    }
    look_at_the_date(t, keyring);
    conn = conn_new(keyring, t->pool, loop, fd, role, peer_name);
    keyring_unref(keyring);
    ERR_clear_error();
    if (conn == NULL)
        return error_set(err, DKV_ENOMEM, "no memory for a connection");
    conn->speaks_h2 = speaks_h2;
    *bev_out = conn->bev;
    return DKV_PENDING;
}

static int tls_peer(struct dkv_transport *base, struct bufferevent *bev, struct dkv_peer *peer_out)
{
    struct tls_transport *t = transport_of(base);
    struct conn *conn = conn_of_bev(bev);
    X509 *cert = SSL_get0_peer_certificate(conn->ssl);
    const char *wanted = conn->peer_name != NULL ? conn->peer_name : peer_out->name;
    struct keyring *keyring;
    struct identity identity;
    int status = DKV_OK;

    (void)snprintf(peer_out->detail, sizeof(peer_out->detail), "%s %s", SSL_get_version(conn->ssl),
                   SSL_get_cipher_name(conn->ssl));
    keyring = keyring_now(t);
    look_at_the_date(t, keyring);
    if (verify_peer(keyring, conn->role, cert, SSL_get_peer_cert_chain(conn->ssl), wanted,
                    &identity)) {
        peer_out->flags = cert == NULL ? 0 : DKV_PEER_VERIFIED;
        peer_out->certificate = identity.certificate;
        memcpy(peer_out->common_name, identity.common_name, sizeof(peer_out->common_name));
    } else {
        (void)snprintf(conn->why, sizeof(conn->why), "%s", identity.why);
        (void)snprintf(peer_out->detail, sizeof(peer_out->detail), "%.120s", identity.why);
        status = DKV_EPERM;
    }
    keyring_unref(keyring);
    memcpy(peer_out->name, identity.name, sizeof(peer_out->name));
    return status;
}

static void tls_explain(struct dkv_transport *base, struct bufferevent *bev,
                        struct dkv_error *why_out)
{
    int error = EVUTIL_SOCKET_ERROR();

    (void)base;
    explain_failure(conn_of_bev(bev), error, why_out);
}

static int tls_flush(struct dkv_transport *base, struct bufferevent *bev)
{
    (void)base;
    return conn_flush(conn_of_bev(bev));
}

static int tls_end(struct dkv_transport *base, struct bufferevent *bev)
{
    (void)base;
    return conn_end(conn_of_bev(bev));
}

/* --- the table --- */

static const char *const client_certs_choices[] = {"off", "optional", "required", NULL};

#define OPTION(field, kind, ...)                                                                   \
    {                                                                                              \
        .name = #field, .type = (kind), .offset = offsetof(struct tls_options, field), __VA_ARGS__ \
    }
static const struct dkv_option option_table[] = {
    OPTION(cert, DKV_OPTION_STRING, .flags = DKV_OPTION_REQUIRED,
           .help = "file with the certificate of this node and its intermediate CAs"),
    OPTION(key, DKV_OPTION_STRING, .flags = DKV_OPTION_REQUIRED,
           .help = "file with its private key, unencrypted; only the daemon may read it"),
    OPTION(ca, DKV_OPTION_STRING, .help = "file with the CA that signs nodes; required for peers"),
    OPTION(crl, DKV_OPTION_STRING, .help = "file with the revocation lists of ca and client_ca"),
    OPTION(client_ca, DKV_OPTION_STRING,
           .help = "file with the CA that signs clients of the REST API; default: ca"),
    OPTION(client_certs, DKV_OPTION_CHOICE, .choices = client_certs_choices, .fallback = "off",
           .help = "whether clients of the REST API show a certificate; nodes always do"),
    OPTION(node_domain, DKV_OPTION_STRING,
           .help = "the DNS name of node NAME is NAME.DOMAIN or *.DOMAIN, and not NAME"),
    OPTION(ciphers, DKV_OPTION_STRING,
           .help = "cipher suites of TLS 1.2, separated by colons; default: all six"),
    SOCKET_OPTIONS(struct tls_options),
    {.name = NULL},
};

static const struct dkv_transport_ops tls_ops = {
    .size = sizeof(struct dkv_transport_ops),
    .open = tls_open,
    .close = tls_close,
    .wrap = tls_wrap,
    .peer = tls_peer,
    .explain = tls_explain,
    .reload = tls_reload,
    .flush = tls_flush,
    .end = tls_end,
    .expires = tls_expires,
    .certificates = tls_certificates,
};

DKV_PLUGIN_DECLARE(.name = "tls", .version = PACKAGE_VERSION, .kind = DKV_PLUGIN_TRANSPORT,
                   .summary = "TLS, with certificates of nodes and clients",
                   .options = option_table, .options_size = sizeof(struct tls_options),
                   .ops.transport = &tls_ops);
