/* A role: permissions on ranges of keys, with etcd's meaning.  Pure functions. */
#ifndef ACCESS_ROLE_H
#define ACCESS_ROLE_H

#include "access/rule.h"
#include "base/buf.h"
#include "kv/txn.h"

/* The numbers are those of etcd's API. */
enum access_type { ACCESS_TYPE_READ, ACCESS_TYPE_WRITE, ACCESS_TYPE_READWRITE, ACCESS_TYPES };

struct access_permission {
    enum access_type type;
    struct dkv_slice key;
    struct dkv_slice end; /* empty: only `key`; one zero byte: all keys from `key` on */
};

/* Ranges of the kind KV_RANGE_BETWEEN, in order, with gaps between them. */
struct access_ranges {
    struct kv_range *items;
    size_t count;
};

struct access_role {
    const char *name;
    struct access_permission *permissions; /* a zero byte follows each key in memory */
    size_t permissions_count;
    struct access_ranges readable, writable;
};

const char *access_type_text(enum access_type type);
/* ACCESS_TYPES for NULL and for any other text. */
enum access_type access_type_parse(const char *text);
bool access_permission_is_valid(const struct access_permission *permission);
/* Sets the range that etcdctl gives to a prefix.  It borrows the prefix, and `room`, which is empty. */
void access_permission_set_prefix(struct access_permission *permission, struct dkv_slice prefix,
                                  struct buf *room);
/* False if the range is not that of a prefix. */
bool access_permission_get_prefix(const struct access_permission *permission,
                                  struct dkv_slice *prefix_out);

/* Whether it gives the right on some key that begins with the prefix. */
bool access_permission_reaches(const struct access_permission *permission, enum access_right right,
                               struct dkv_slice prefix);

/* Sorts the permissions, and makes the ranges, which borrow their keys. */
void access_role_index(struct access_role *role);
void access_role_fini(struct access_role *role);

/* Whether the roles together give the right on every key that the range could hold.  A permission
 * to read gives the right list too. */
bool access_roles_allow(const struct access_role *const *roles, size_t count,
                        enum access_right right, const struct kv_range *range);

#endif
