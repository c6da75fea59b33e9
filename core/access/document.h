/* The text of a table (table.h), taken apart into its tokens, users and roles.
 *
 * A change rewrites the whole text, but alters few of its items.  So reading parses only the items
 * that an earlier document lacks, and writing copies the text of the others.  Any thread. */
#ifndef ACCESS_DOCUMENT_H
#define ACCESS_DOCUMENT_H

#include "access/list.h"

enum access_version {
    ACCESS_VERSION_FIRST = 1,
    ACCESS_VERSION_USERS,
    ACCESS_VERSION_LIMITS,
    ACCESS_VERSION_USER_EXPIRY,
    ACCESS_VERSION_NEWEST = ACCESS_VERSION_USER_EXPIRY
};

struct access_document {
    json_t *frame; /* the JSON, in which the three lists are empty */
    struct access_list lists[ACCESS_KINDS];
};

/* An empty text has no items.  The base may be NULL, and has no effect on the result.  DKV_EINVAL.
 * The document needs its fini in any case. */
int access_document_read(struct dkv_slice text, const struct access_document *base,
                         struct access_document *document_out, struct dkv_error *err);
/* For a draft: its frame and its lists may be changed.  `from` may be NULL. */
void access_document_copy(const struct access_document *from, struct access_document *copy_out);
void access_document_upgrade(struct access_document *document, enum access_version at_least);
void access_document_write(const struct access_document *document, struct buf *text_out);
void access_document_fini(struct access_document *document);

/* NULL for a table that is. */
const struct access_document *access_table_document(const struct access_table *table);

/* Borrows from the document.  `all` starts zeroed, and needs its fini in any case. */
int access_users_link(const struct access_document *document, struct access_users *all,
                      struct dkv_error *err);
void access_users_fini(struct access_users *all);

#endif
