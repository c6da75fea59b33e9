/* Changes of the table: what an admin asks for, and the document that comes out.  Pure functions. */
#ifndef ACCESS_CHANGE_H
#define ACCESS_CHANGE_H

#include "access/table_json.h"
#include "access/timestamp.h"
#include "base/buf.h"

struct access_wish {
    json_t *token;     /* as in the document, but for the hash */
    bool keeps_secret; /* of the token that has this name already */
    bool
        is_sent_back; /* the body came from GET and has no keep_secret: keep a secret if there is one */
};

/* From {"rules": [...], "expires": "2027-01-31T00:00:00Z" or "ttl": "30d", "certificate": "NAME"} or, in place of
 * the last, "keep_secret": true.  The caller has made sure that the object has no others than these members.
 * DKV_EINVAL, and err says what is wrong, where, and what to write. */
extern const char *const access_wish_members[];  /* ends with NULL */
extern const char *const access_shown_members[]; /* read-only ones that GET adds */
int access_wish_read(const char *name, const json_t *body, int64_t now_s,
                     struct access_wish *wish_out, struct dkv_error *err);
/* Refuses a rule that is certainly mistyped, unless it is literal or the token that is replaced
 * (`old`, may be NULL) has it already. */
int access_check_typos(const struct access_token *token, const struct access_token *old,
                       struct dkv_error *err);
void access_wish_fini(struct access_wish *wish);
void access_wish_set_hash(struct access_wish *wish, const struct access_hash *hash);

/* The document with this token, in place of the one of that name; or without a name.  Tokens that expired more than
 * a day ago are left out: by then they have expired by every clock.  Appends to text_out. */
void access_write_with(const struct access_table *table, const struct access_wish *wish,
                       int64_t now_s, struct buf *text_out);
void access_write_without(const struct access_table *table, const char *name, int64_t now_s,
                          struct buf *text_out);

#endif
