/* The token that an admin asks for, which access/edit.h then stores.  Pure functions. */
#ifndef ACCESS_CHANGE_H
#define ACCESS_CHANGE_H

#include "access/table.h"

struct json_t;

struct access_wish {
    struct json_t *json;       /* as in the document */
    struct access_token token; /* borrows from json and rules, so the struct must not move */
    struct access_rule rules[ACCESS_RULES_MAX];
    bool keeps_secret; /* of the token that has this name already */
    bool keeps_expiry; /* The body has no ttl, and no expires, not even null. */
    bool keeps_limit;  /* The body has no max_writes, not even null. */
    bool is_sent_back; /* The body came from GET and has no keep_secret: keep any secret. */
    bool is_new, has_new_secret; /* set by access_wish_resolve */
};

/* From {"rules": [...], "expires": "2027-01-31T00:00:00Z" or "ttl": "30d", "certificate": "NAME"} or, in place of
 * the last, "keep_secret": true; and "max_writes".  The caller has made sure that it has no other members.
 * `hash` is that of a new secret, in case the token needs one.
 * DKV_EINVAL, and err says what is wrong, where, and what to write. */
extern const char *const access_wish_members[];  /* ends with NULL */
extern const char *const access_shown_members[]; /* read-only ones that GET adds */
int access_wish_read(const char *name, const struct json_t *body, const struct access_hash *hash,
                     int64_t now_s, struct access_wish *wish_out, struct dkv_error *err);
/* Refuses a rule that is certainly mistyped, or a deny that may be, unless it is literal, and any
 * deny outside every allow.  A rule passes if it has the same fault in `old`, which may be NULL. */
int access_check_typos(const struct access_token *token, const struct access_token *old,
                       struct dkv_error *err);
/* The same check, and the choice between the old secret, expiry and limit and the new ones.  A new
 * token without an expiry gets its maker's.  It may be repeated with a newer `old`.  DKV_ENOENT:
 * there is no secret to keep.  DKV_EINVAL also if the expiry to keep has passed. */
int access_wish_resolve(struct access_wish *wish, const struct access_token *old,
                        const struct access_maker *maker, struct dkv_error *err);
void access_wish_fini(struct access_wish *wish);

#endif
