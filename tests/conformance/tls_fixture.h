/* Certificates as no sane CA makes them, and a peer that shows them: OpenSSL itself, without the plugin. */
#ifndef CONFORMANCE_TLS_FIXTURE_H
#define CONFORMANCE_TLS_FIXTURE_H

#include <event2/event.h>
#include <openssl/ssl.h>
#include <stdbool.h>

/* Writes DIR/NAME.pem and DIR/NAME.key. */
struct recipe {
    const char *name;  /* also the CN */
    const char *ca;    /* the NAME of who signs; NULL: itself */
    const char *san;   /* as in openssl.cnf, or NULL */
    const char *usage; /* extendedKeyUsage; NULL: of a node */
    bool is_ca;
    bool has_own_curve; /* P-256, but with all its numbers in place of its name */
    bool
        is_costly; /* OpenSSL needs 300,000 allocations to read its extensions, if its CA is so too */
    int rsa_bits;         /* 0: P-256 */
    const char *key_kind; /* "ED25519", ...; NULL: as rsa_bits says */
    long from_s, until_s; /* from now; 0: an hour ago, in an hour */
};

/* The folder of this test, made by the first call and removed at the end of the process. */
const char *tls_folder(void);
/* DIR/NAME; valid until the 16th call after this. */
const char *tls_path(const char *name);
void tls_make(const struct recipe *recipe);
/* Writes DIR/NAME.crl of the CA: the certificate `revoked` (a NAME, or NULL) is on it. */
void tls_revoke(const char *ca, const char *name, const char *revoked);
/* The same with a list that is valid for two hours around this time from now. */
void tls_revoke_at(const char *ca, const char *name, const char *revoked, long at_s);

/* Writes the file DIR/TO: what is in DIR/FIRST, and in DIR/SECOND unless that is NULL. */
void tls_copy(const char *to, const char *first, const char *second);

/* With this size each read of OpenSSL 3.0 ends inside the header of a record, and so the next read follows at once. */
enum { TINY_RECORD_BYTES = 43 };

/* The other end of a connection. */
struct stranger {
    const char *cert; /* a NAME, or NULL: shows none */
    bool is_server;
    int version_max;       /* TLS1_2_VERSION, ...; 0: the newest */
    const char *ciphers;   /* of TLS 1.2, or NULL */
    const char *protocol;  /* ALPN, or NULL */
    const char *bytes;     /* sends these instead of a handshake */
    unsigned new_keys;     /* takes new ones so often as soon as it has some */
    unsigned tiny_records; /* sends so many then */
    const char *middle;    /* the NAME of a CA whose certificate it shows too, or NULL */
    const char *last;      /* one more behind it, or NULL */
    unsigned copies;       /* shows its certificate so many times more */
    bool *got_ticket_out;  /* with which it could come back without a handshake; or NULL */
};

/* Handshake over fd, which it takes, while the loop runs; goes on until *is_over or a limit.  True if the
 * stranger's side was completed. */
bool stranger_greets(const struct stranger *stranger, int fd, struct event_base *base,
                     const bool *is_over);

/* From now on, counts how often OpenSSL allocates memory in the loop of stranger_greets().  That is a measure of work
 * which does not depend on the machine.  The second count is of other threads.  Called before anything else of OpenSSL. */
void tls_count_allocations(void);
extern size_t tls_allocations;
extern _Atomic size_t tls_allocations_elsewhere;

/* The first bytes of a client, which may announce early data.  Answers how many they are. */
enum { HELLO_MAX = 4096 };
size_t stranger_hello(bool has_early_data, unsigned char hello_out[HELLO_MAX]);

#endif
