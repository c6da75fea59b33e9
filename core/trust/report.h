/* The certificates that a node knows at one moment, their states, and the warnings that follow.
 * The log, the REST API and the metrics all take their verdict from here.  Pure functions. */
#ifndef TRUST_REPORT_H
#define TRUST_REPORT_H

#include "trust/revoked.h"

enum trust_kind {
    TRUST_CA,     /* is trusted */
    TRUST_ISSUER, /* is above this node's certificate */
    TRUST_OWN,
    TRUST_PEER,
    TRUST_CLIENT
};

enum trust_state {
    TRUST_OK,
    TRUST_EXPIRES_SOON,
    TRUST_EXPIRED,
    TRUST_REVOKED,
    TRUST_RENEWED,
    TRUST_UNTRUSTED
};

enum { TRUST_USE_PEER = 1, TRUST_USE_HTTP = 2, TRUST_USE_ETCD = 4 };
enum { TRUST_ROWS_MAX = 256 /* besides clients */, TRUST_WARNINGS_MAX = 8 };

struct trust_row {
    struct dkv_certificate certificate;
    enum trust_kind kind;
    unsigned uses; /* TRUST_USE_* */
    int64_t seen_s;
    enum trust_state state;
    bool needs_action;
};

/* Zero-initialised is empty, and the owner frees `rows`. */
struct trust_rows {
    struct trust_row *rows;
    size_t count;
};

/* So begins each warning that names a client, also in older releases. */
#define TRUST_CLIENT_SUBJECT "The certificate of client"

/* Adds the uses to an equal row, or else appends one, up to TRUST_ROWS_MAX. */
void trust_rows_add(struct trust_rows *list, enum trust_kind kind,
                    const struct dkv_certificate *certificate, unsigned uses);
/* Sorts by kind and expiry, and sets `state`, unless that is TRUST_RENEWED, and `needs_action`. */
void trust_rows_judge(struct trust_rows *list, const struct revoked *revoked, int64_t now_s);
/* Whether this node's certificate or an issuer does.  `expires_s` is what the transports say. */
bool trust_rows_expire_soon(const struct trust_rows *list, int64_t expires_s, int64_t now_s);
/* Gives a sentence for each of the first TRUST_WARNINGS_MAX rows that need action, and one for the rest. */
void trust_rows_warn(const struct trust_rows *list, const char *node,
                     void (*each)(void *ctx, const char *sentence), void *ctx);

#endif
