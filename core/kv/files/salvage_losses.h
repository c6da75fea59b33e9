/* Which records a salvage may have lost, as ranges of keys. Part of kv_salvage_report; it blocks. */
#ifndef KV_FILES_SALVAGE_LOSSES_H
#define KV_FILES_SALVAGE_LOSSES_H

#include "base/array.h"
#include "kv/files/salvage.h"
#include "kv/machine/arena.h"

/* The keys are stored ones, with their name-space byte. Neither bound is lost itself. */
struct kv_gap {
    struct dkv_slice after, before;
    struct dkv_slice probable; /* The unverified key of a lost record, or empty. */
};

enum kv_record_kind {
    KV_KIND_USER,
    KV_KIND_TOKENS,
    KV_KIND_RECEIPT,
    KV_KIND_LEASE,
    KV_KIND_ATTACHMENT,
    KV_KIND_QUEUE,
    KV_KINDS
};

struct kv_losses {
    ARRAY(struct kv_gap) gaps; /* in ascending order */
    bool lacks[KV_KINDS];      /* Records of this kind may be in the gaps. */
    bool lacks_long_keys;      /* They have no order, so any of them may be lost. */
    bool is_anywhere;          /* Any record may be lost, and any that is kept may be old. */
    uint64_t keys_max;         /* No more of the users' keys are lost. */
    struct kv_arena arena;
};

/* `stored` is the storage's own state, whose term is 0 if that is lost, and `found` has the sums of
 * the verified records. DKV_EIO: the storage cannot be read again. */
int kv_losses_find(const struct kv_salvage *salvage, const struct kv_state *stored,
                   const struct kv_state *found, bool has_tokens, struct kv_losses *losses_out);
void kv_losses_fini(struct kv_losses *losses); /* also after an error */

/* Whether a stored key, or a user's key with from <= key < to, may be lost, unless it was kept. */
bool kv_losses_have_key(const struct kv_losses *losses, struct dkv_slice key);
bool kv_losses_have_range(const struct kv_losses *losses, struct dkv_slice from,
                          struct dkv_slice to);

/* Appends a line for each loss. */
void kv_losses_report(const struct kv_losses *losses, struct buf *report);
/* Appends a stored key of a user in quotes, and its bytes in base64 if it is not UTF-8. */
void kv_losses_report_key(struct buf *report, struct dkv_slice key);

#endif
