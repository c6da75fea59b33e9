/* What the field with the empty name says about the content that it stands beside:
 *
 *     dkv1 EPOCH INDEX CLUSTER NODE
 *
 * EPOCH is a number that grows with the first write of a process and whenever a restore replaces the
 * content.  INDEX is that of the last batch.  Both have 20 digits, because the scripts compare the
 * whole text and never the numbers: numbers are doubles in Lua, and lose digits above 2^53. */
#ifndef REDIS_META_H
#define REDIS_META_H

#include <stdbool.h>

#include "dkv/types.h"

enum { META_MAX = 320, META_EPOCH_END = 25 /* of the text up to and with EPOCH */ };

struct moment {
    uint64_t epoch, index;
};

enum meta_kind { META_OURS, META_OTHER_OWNER, META_NEWER, META_FOREIGN };

struct meta {
    char text[META_MAX];
    size_t len;
};

/* owner: "CLUSTER NODE" */
void meta_write(struct meta *meta, struct moment moment, const char *owner);
enum meta_kind meta_read(struct dkv_slice text, const char *owner, struct moment *moment_out);
/* The owner in a text that is META_OTHER_OWNER. */
struct dkv_slice meta_owner(struct dkv_slice text);

/* Each value has eight bytes behind it: a sum over key and value, so that what somebody else has
 * written into the hash is not taken for content. */
enum { SUM_BYTES = 8 };
void sum_write(struct dkv_slice key, struct dkv_slice value, unsigned char sum_out[SUM_BYTES]);
/* stored: value and sum; false if they do not belong together. */
bool sum_check(struct dkv_slice key, struct dkv_slice stored, struct dkv_slice *value_out);

#endif
