/* Writes keys as one indented JSON object, with a nested object for each folder.  Pure. */
#ifndef CLI_EXPORT_JSON_TREE_H
#define CLI_EXPORT_JSON_TREE_H

#include <stdbool.h>

#include "base/buf.h"

/* Zero it to begin. */
struct export_tree {
    bool is_typed; /* values that are JSON, other than strings, are written bare */
    uint64_t count;
    struct buf last;   /* the last name */
    struct buf is_key; /* byte N says whether the first N bytes of `last` were a name too */
    size_t depth;      /* of the folders that are open */
};

/* Names come in byte order.  It appends the member and returns NULL, or returns why the format
 * cannot hold a key.  That key's name is then the first *len_out bytes of `name`. */
const char *export_tree_add(struct export_tree *tree, struct buf *to, struct dkv_slice name,
                            struct dkv_slice value, size_t *len_out);
/* Appends the end of the object. */
void export_tree_end(struct export_tree *tree, struct buf *to);
void export_tree_fini(struct export_tree *tree);

#endif
