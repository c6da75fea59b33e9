/* All tokens of the cluster and what each may do, as one document that is replicated like a key.
 *
 *   {"version": 1, "tokens": [{"name": "app", "hash": "…", "rules": ["allow read app/"],
 *    "created": 1790000000, "expires": 1800000000}]}
 *
 * hash is the SHA-256 of the secret in hexadecimal digits; in its place there may be "certificate", the name that a
 * client has to prove with its certificate.  Times are seconds since 1970; without "expires" it is valid for ever.
 * "literal" lists the indexes of the rules whose author has confirmed an unusual prefix.
 * Version 2 adds the right backup, and users and roles under "auth" (access/users.h).
 * Version 3 adds "max_writes" to tokens and users, and version 4 "expires" to users.
 * Any version may have "maker" and "origin", which older releases ignore.
 *
 * A table never changes once it is made, so any thread may read it. */
#ifndef ACCESS_TABLE_H
#define ACCESS_TABLE_H

#include "access/rule.h"
#include "access/secret.h"
#include "access/typo.h"

#define ACCESS_NAME_MAX       64u
#define ACCESS_MAX_WRITES_MAX 1000000u
/* Each change writes the whole document, and a start parses it on the thread that applies writes. */
#define ACCESS_DOCUMENT_MAX (512u << 10)

static inline size_t access_document_max(size_t value_max)
{
    return value_max < ACCESS_DOCUMENT_MAX ? value_max : ACCESS_DOCUMENT_MAX;
}

/* An origin names the root token from which a token descends, through any number of admin tokens.
 * It is the beginning of that secret's fingerprint. */
enum { ACCESS_ORIGIN_BYTES = 8, ACCESS_MAKER_SIZE = 256 };

/* The admin who makes a change.  A zeroed one is unknown. */
struct access_maker {
    char name[ACCESS_MAKER_SIZE];
    char origin[2 * ACCESS_ORIGIN_BYTES + 1];
    int64_t expires_s;
};

struct access_token {
    const char *name;
    const char *certificate;    /* NULL: it has a secret, with this hash */
    const char *maker, *origin; /* NULL: unknown */
    struct access_hash hash;
    int64_t created_s, expires_s; /* expires_s 0: never */
    const struct access_rule *rules;
    size_t rules_count;
    uint64_t literal;    /* a bit for each rule that is exempt from the checks for typos */
    bool has_typo;       /* Some rule is certainly mistyped, and not literal. */
    unsigned rights;     /* those that some rule allows */
    uint32_t max_writes; /* a second, on each node; 0: no limit */
    const struct access_user *user; /* whom it stands for; NULL for an ordinary token */
};

static inline bool access_token_has_expired(const struct access_token *token, int64_t now_s)
{
    return token->expires_s != 0 && token->expires_s <= now_s;
}

struct access_table;

/* From the document, with one reference.  DKV_EINVAL: it makes no sense to this version. */
int access_table_new(struct dkv_slice text, uint64_t revision, struct access_table **table_out,
                     struct dkv_error *err);
/* The same, but it parses only what differs from `base`, which may be any table or NULL. */
int access_table_next(const struct access_table *base, struct dkv_slice text, uint64_t revision,
                      struct access_table **table_out, struct dkv_error *err);
struct access_table *access_table_ref(struct access_table *table);
void access_table_unref(struct access_table *table); /* NULL is fine */

/* Of the key that holds it.  A table that is NULL has revision 0 and no tokens, here and below. */
uint64_t access_table_revision(const struct access_table *table);
size_t access_table_bytes(const struct access_table *table); /* of the document */
/* NULL behind the last; by name. */
const struct access_token *access_table_at(const struct access_table *table, size_t i);
const struct access_token *access_table_named(const struct access_table *table, const char *name);
const struct access_token *access_table_with_hash(const struct access_table *table,
                                                  const struct access_hash *hash);
const struct access_token *access_table_with_certificate(const struct access_table *table,
                                                         const char *certificate);

/* What is odd about rule i, unless it is literal. */
struct access_typo access_token_typo(const struct access_token *token, size_t i);

#endif
