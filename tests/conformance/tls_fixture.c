#include "tls_fixture.h"

#include <fcntl.h>
#include <ftw.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

enum { PATIENCE_S = 60, HOUR_S = 3600 };

static char folder[] = "/var/tmp/dkv-tls-XXXXXX";

#define MUST(condition) ((condition) ? (void)0 : give_up(__LINE__, #condition))

static void give_up(int line, const char *what)
{
    fprintf(stderr, "tls_fixture.c:%d: %s\n", line, what);
    abort();
}

/* --- files --- */

static int remove_one(const char *path, const struct stat *st, int type, struct FTW *ftw)
{
    (void)st;
    (void)type;
    (void)ftw;
    return remove(path);
}

static void remove_folder(void)
{
    (void)nftw(folder, remove_one, 8, FTW_DEPTH | FTW_PHYS);
}

const char *tls_folder(void)
{
    static bool is_made;

    if (!is_made) {
        MUST(mkdtemp(folder) != NULL);
        MUST(atexit(remove_folder) == 0);
        is_made = true;
    }
    return folder;
}

const char *tls_path(const char *name)
{
    static char paths[16][128];
    static unsigned next;
    char *path = paths[next++ % 16];

    (void)snprintf(path, sizeof(paths[0]), "%s/%s", tls_folder(), name);
    return path;
}

static FILE *open_named(const char *name, const char *end, const char *mode)
{
    char file[100];
    FILE *opened;

    (void)snprintf(file, sizeof(file), "%s%s", name, end);
    opened = fopen(tls_path(file), mode);
    MUST(opened != NULL);
    return opened;
}

static EVP_PKEY *read_key(const char *name)
{
    FILE *file = open_named(name, ".key", "r");
    EVP_PKEY *key = PEM_read_PrivateKey(file, NULL, NULL, NULL);

    (void)fclose(file);
    MUST(key != NULL);
    return key;
}

static X509 *read_cert(const char *name)
{
    FILE *file = open_named(name, ".pem", "r");
    X509 *cert = PEM_read_X509(file, NULL, NULL, NULL);

    (void)fclose(file);
    MUST(cert != NULL);
    return cert;
}

/* --- certificates --- */

static void add_extension(X509 *cert, X509 *issuer, int nid, const char *value)
{
    X509V3_CTX context;
    X509_EXTENSION *extension;

    X509V3_set_ctx(&context, issuer, cert, NULL, NULL, 0);
    extension = X509V3_EXT_conf_nid(NULL, &context, nid, value);
    MUST(extension != NULL && X509_add_ext(cert, extension, -1) == 1);
    X509_EXTENSION_free(extension);
}

/* OpenSSL copies the name of the issuer for each place of a revocation list that is named relative to it. */
static void make_costly(X509 *cert, bool is_its_issuer)
{
    enum { PARTS = 300, PLACES = 300 };
    static const char place[] = "3004a002a100";
    char value[16 + PLACES * sizeof(place)];
    int len = snprintf(value, sizeof(value), "DER:3082%04x", PLACES * 6);

    for (int i = 0; i < PARTS && is_its_issuer; i++)
        MUST(X509_NAME_add_entry_by_txt(X509_get_subject_name(cert), "O", MBSTRING_ASC,
                                        (const unsigned char *)"o", -1, -1, 0) == 1);
    for (int i = 0; i < PLACES; i++)
        len += snprintf(value + len, sizeof(value) - (size_t)len, "%s", place);
    add_extension(cert, cert, NID_crl_distribution_points, value);
}

static void write_pair(const char *name, X509 *cert, EVP_PKEY *key)
{
    FILE *file = open_named(name, ".key", "w");

    MUST(fchmod(fileno(file), 0600) == 0);
    MUST(PEM_write_PrivateKey(file, key, NULL, NULL, 0, NULL, NULL) == 1);
    (void)fclose(file);
    file = open_named(name, ".pem", "w");
    MUST(PEM_write_X509(file, cert) == 1);
    (void)fclose(file);
}

void tls_make(const struct recipe *r)
{
    static long serial = 1;
    EVP_PKEY *key = r->key_kind != NULL ? EVP_PKEY_Q_keygen(NULL, NULL, r->key_kind)
                    : r->rsa_bits != 0  ? EVP_RSA_gen((unsigned)r->rsa_bits)
                                        : EVP_EC_gen("P-256");
    EVP_PKEY *signer = r->ca == NULL ? key : read_key(r->ca);
    X509 *cert = X509_new(), *issuer = r->ca == NULL ? cert : read_cert(r->ca);

    MUST(key != NULL && cert != NULL);
    if (r->has_own_curve)
        MUST(EVP_PKEY_set_utf8_string_param(key, "encoding", "explicit") == 1);
    (void)X509_set_version(cert, X509_VERSION_3);
    (void)ASN1_INTEGER_set(X509_get_serialNumber(cert), serial++);
    (void)X509_gmtime_adj(X509_getm_notBefore(cert), r->from_s == 0 ? -HOUR_S : r->from_s);
    (void)X509_gmtime_adj(X509_getm_notAfter(cert), r->until_s == 0 ? HOUR_S : r->until_s);
    (void)X509_set_pubkey(cert, key);
    (void)X509_NAME_add_entry_by_txt(X509_get_subject_name(cert), "CN", MBSTRING_ASC,
                                     (const unsigned char *)r->name, -1, -1, 0);
    if (r->is_costly)
        make_costly(cert, issuer == cert);
    (void)X509_set_issuer_name(cert, X509_get_subject_name(issuer));
    add_extension(cert, issuer, NID_basic_constraints, r->is_ca ? "critical,CA:TRUE" : "CA:FALSE");
    if (!r->is_ca)
        add_extension(cert, issuer, NID_ext_key_usage,
                      r->usage == NULL ? "serverAuth,clientAuth" : r->usage);
    if (r->san != NULL)
        add_extension(cert, issuer, NID_subject_alt_name, r->san);
    MUST(X509_sign(cert, signer, EVP_sha256()) > 0);
    write_pair(r->name, cert, key);
    if (issuer != cert) {
        X509_free(issuer);
        EVP_PKEY_free(signer);
    }
    X509_free(cert);
    EVP_PKEY_free(key);
}

void tls_revoke(const char *ca, const char *name, const char *revoked)
{
    tls_revoke_at(ca, name, revoked, 0);
}

void tls_revoke_at(const char *ca, const char *name, const char *revoked, long at_s)
{
    X509_CRL *list = X509_CRL_new();
    X509 *issuer = read_cert(ca);
    EVP_PKEY *key = read_key(ca);
    ASN1_TIME *now = X509_gmtime_adj(NULL, at_s - HOUR_S),
              *next = X509_gmtime_adj(NULL, at_s + HOUR_S);
    FILE *file;

    (void)X509_CRL_set_version(list, X509_CRL_VERSION_2);
    (void)X509_CRL_set_issuer_name(list, X509_get_subject_name(issuer));
    (void)X509_CRL_set1_lastUpdate(list, now);
    (void)X509_CRL_set1_nextUpdate(list, next);
    if (revoked != NULL) {
        X509 *cert = read_cert(revoked);
        X509_REVOKED *entry = X509_REVOKED_new();

        (void)X509_REVOKED_set_serialNumber(entry, X509_get_serialNumber(cert));
        (void)X509_REVOKED_set_revocationDate(entry, now);
        MUST(X509_CRL_add0_revoked(list, entry) == 1);
        X509_free(cert);
    }
    MUST(X509_CRL_sign(list, key, EVP_sha256()) > 0);
    file = open_named(name, ".crl", "w");
    MUST(PEM_write_X509_CRL(file, list) == 1);
    (void)fclose(file);
    ASN1_TIME_free(now);
    ASN1_TIME_free(next);
    X509_CRL_free(list);
    X509_free(issuer);
    EVP_PKEY_free(key);
}

static void add_file(FILE *to, const char *name)
{
    FILE *from = open_named(name, "", "r");
    int byte;

    while ((byte = getc(from)) != EOF)
        (void)putc(byte, to);
    (void)fclose(from);
}

/* As an operator does it, with a new file: the time of a change may be too coarse to tell. */
void tls_copy(const char *to, const char *first, const char *second)
{
    FILE *file = open_named("copy", "", "w");

    MUST(fchmod(fileno(file), 0600) == 0);
    add_file(file, first);
    if (second != NULL)
        add_file(file, second);
    MUST(fclose(file) == 0 && rename(tls_path("copy"), tls_path(to)) == 0);
}

/* --- the work of OpenSSL --- */

size_t tls_allocations;
_Atomic size_t tls_allocations_elsewhere;
static _Thread_local bool is_counted, is_main_thread;

static void *counted_malloc(size_t size, const char *file, int line)
{
    (void)file;
    (void)line;
    if (is_counted)
        tls_allocations++;
    else if (!is_main_thread)
        tls_allocations_elsewhere++;
    return malloc(size);
}

static void *plain_realloc(void *old, size_t size, const char *file, int line)
{
    (void)file;
    (void)line;
    return realloc(old, size);
}

static void plain_free(void *old, const char *file, int line)
{
    (void)file;
    (void)line;
    free(old);
}

void tls_count_allocations(void)
{
    is_main_thread = true;
    MUST(CRYPTO_set_mem_functions(counted_malloc, plain_realloc, plain_free) == 1);
}

/* --- the stranger --- */

static int take_anybody(int is_good, X509_STORE_CTX *context)
{
    (void)is_good;
    (void)context;
    return 1;
}

static SSL_CTX *context_of(const struct stranger *s)
{
    SSL_CTX *context = SSL_CTX_new(TLS_method());
    char name[100];

    MUST(context != NULL);
    SSL_CTX_set_security_level(context, 0);
    (void)SSL_CTX_set_max_cert_list(context, 16 << 10); /* as a node */
    if (s->version_max != 0)
        (void)SSL_CTX_set_max_proto_version(context, s->version_max);
    if (s->ciphers != NULL)
        MUST(SSL_CTX_set_cipher_list(context, s->ciphers) == 1);
    if (s->protocol != NULL) {
        (void)snprintf(name, sizeof(name), "%c%s", (int)strlen(s->protocol), s->protocol);
        (void)SSL_CTX_set_alpn_protos(context, (unsigned char *)name, (unsigned)strlen(name));
    }
    if (s->cert != NULL) {
        (void)snprintf(name, sizeof(name), "%s.pem", s->cert);
        MUST(SSL_CTX_use_certificate_file(context, tls_path(name), SSL_FILETYPE_PEM) == 1);
        (void)snprintf(name, sizeof(name), "%s.key", s->cert);
        MUST(SSL_CTX_use_PrivateKey_file(context, tls_path(name), SSL_FILETYPE_PEM) == 1);
    }
    if (s->middle != NULL)
        MUST(SSL_CTX_add0_chain_cert(context, read_cert(s->middle)) == 1);
    if (s->last != NULL)
        MUST(SSL_CTX_add0_chain_cert(context, read_cert(s->last)) == 1);
    for (unsigned i = 0; i < s->copies; i++)
        MUST(SSL_CTX_add1_chain_cert(context, SSL_CTX_get0_certificate(context)) == 1);
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER, take_anybody);
    return context;
}

/* In one piece, because a socket takes only a few hundred small ones. */
static void send_tiny_records(SSL *ssl, unsigned count)
{
    static const char data[TINY_RECORD_BYTES];
    BIO *gathered = BIO_new(BIO_s_mem());
    char *bytes;
    long len;

    SSL_set0_wbio(ssl, gathered);
    for (unsigned i = 0; i < count; i++)
        MUST(SSL_write(ssl, data, sizeof(data)) == sizeof(data));
    len = BIO_get_mem_data(gathered, &bytes);
    MUST(send(SSL_get_rfd(ssl), bytes, (size_t)len, MSG_NOSIGNAL) == len);
}

static bool shake_hands(const struct stranger *s, SSL *ssl)
{
    if (SSL_do_handshake(ssl) != 1)
        return false;
    for (unsigned i = 0; i < s->new_keys; i++)
        MUST(SSL_key_update(ssl, SSL_KEY_UPDATE_NOT_REQUESTED) == 1 && SSL_do_handshake(ssl) == 1);
    if (s->tiny_records > 0)
        send_tiny_records(ssl, s->tiny_records);
    return true;
}

bool stranger_greets(const struct stranger *s, int fd, struct event_base *base, const bool *is_over)
{
    SSL_CTX *context = context_of(s);
    SSL *ssl = SSL_new(context);
    time_t deadline = time(NULL) + PATIENCE_S;
    bool is_complete = false;
    char byte;

    MUST(fcntl(fd, F_SETFL, O_NONBLOCK) == 0 && SSL_set_fd(ssl, fd) == 1);
    if (s->is_server)
        SSL_set_accept_state(ssl);
    else
        SSL_set_connect_state(ssl);
    if (s->bytes != NULL)
        MUST(send(fd, s->bytes, strlen(s->bytes), MSG_NOSIGNAL) > 0);
    while (!*is_over && time(NULL) < deadline) {
        if (s->bytes == NULL && !is_complete)
            is_complete = shake_hands(s, ssl);
        else if (s->bytes == NULL)
            (void)SSL_read(ssl, &byte, 1); /* in TLS 1.3 the refusal comes after the handshake */
        is_counted = true;
        (void)event_base_loop(base, EVLOOP_NONBLOCK);
        is_counted = false;
    }
    if (is_complete ||
        s->got_ticket_out != NULL) /* bytes that nobody has read would make the close a reset */
        (void)SSL_read(ssl, &byte, 1);
    if (s->got_ticket_out != NULL)
        *s->got_ticket_out = SSL_SESSION_is_resumable(SSL_get0_session(ssl)) == 1;
    SSL_free(ssl);
    SSL_CTX_free(context);
    (void)close(fd);
    return is_complete;
}

/* OpenSSL announces early data only with a ticket.  So an empty extension of its hello gets that number. */
static void announce_early_data(unsigned char *hello, size_t len)
{
    static const unsigned char empty[] = {0, TLSEXT_TYPE_encrypt_then_mac, 0, 0};
    size_t at = len - sizeof(empty);

    while (memcmp(hello + at, empty, sizeof(empty)) != 0)
        MUST(at-- > 0);
    hello[at + 1] = TLSEXT_TYPE_early_data;
}

size_t stranger_hello(bool has_early_data, unsigned char hello_out[HELLO_MAX])
{
    SSL_CTX *context = context_of(&(struct stranger){.cert = NULL});
    SSL *ssl = SSL_new(context);
    int len;

    MUST(SSL_set1_groups_list(ssl, "X25519") == 1);
    SSL_set_bio(ssl, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
    (void)SSL_connect(ssl);
    len = BIO_read(SSL_get_wbio(ssl), hello_out, HELLO_MAX);
    MUST(len > 0);
    if (has_early_data)
        announce_early_data(hello_out, (size_t)len);
    SSL_free(ssl);
    SSL_CTX_free(context);
    return (size_t)len;
}
