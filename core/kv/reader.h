/* Point reads and listings for one worker thread, over the storage plugin's reader.
 *
 * Everything belongs to the thread that opened the reader.  Reads see the newest applied state;
 * whether that is new enough is settled before (node's read barrier). */
#ifndef KV_READER_H
#define KV_READER_H

#include <stdatomic.h>

#include "base/small_buf.h"
#include "dkv/storage.h"
#include "kv/command.h"
#include "kv/record.h"

struct kv_reader;

/* An own key may be a user's key with something before it. */
#define KV_READER_KEY_MAX (KV_KEY_BYTES_MAX + KV_STORED_KEY_EXTRA - 1)

/* Borrows the store and the verdict, which all readers of the store share, and which must outlive them.  It
 * is DKV_OK until somebody finds that content is damaged or gone.  Then it is DKV_ECORRUPT or DKV_ELOST, and
 * every read is answered with that, because a key that seems to be missing may exist. */
int kv_reader_open(struct dkv_store *store, struct event_base *base, atomic_int *verdict,
                   struct kv_reader **reader_out, struct dkv_error *err);
/* Pending reads complete with DKV_ECANCELED before it returns. */
void kv_reader_close(struct kv_reader **reader);
/* For answers that rest on earlier reads. */
int kv_reader_verdict(const struct kv_reader *reader);
/* Takes and returns the result of decompressing one of its records.  Corruption sets the verdict. */
int kv_reader_report(const struct kv_reader *reader, int status);

/* Caller-owned until it has completed.  found() is called at most once, before completion; the
 * record is borrowed until it returns. */
struct kv_get {
    void (*found)(struct kv_get *get, const struct kv_record *record);
    void (*done)(struct kv_get *get, int status); /* only after DKV_PENDING */
    uint64_t deadline_ms;                         /* as dkv_op's; 0: none */
    struct dkv_get op;
    const struct kv_reader *reader;
    int status;
    bool is_found, is_pending;
    struct small_buf key;
};

/* DKV_OK, DKV_ENOENT, DKV_PENDING (done() follows), or an error of the storage. */
int kv_reader_get(struct kv_reader *reader, struct kv_get *get, struct dkv_slice key);
/* The same among the daemon's own keys, which no other function here shows. */
int kv_reader_get_own(struct kv_reader *reader, struct kv_get *get, struct dkv_slice key);

/* Keys with a prefix, in byte order, after a key, at most `limit` (0 = all).  item() gets borrowed
 * slices and returns non-zero to stop early. */
struct kv_list {
    int (*item)(struct kv_list *list, struct dkv_slice key, const struct kv_record *record);
    void (*done)(struct kv_list *list, int status);
    uint64_t deadline_ms;
    bool keys_only;  /* The values of the records may be cut short. */
    bool is_reverse; /* The greatest key comes first, and `after` admits the lesser ones. */
    struct dkv_scan op;
    const struct kv_reader *reader;
    int status;
    bool is_pending;
    struct small_buf prefix;
    struct small_buf after;
};

bool kv_reader_is_async(const struct kv_reader *reader); /* DKV_CAP_ASYNC */

/* How many keys have a prefix, and the revision of the newest. */
struct kv_summary {
    void (*done)(struct kv_summary *summary, int status);
    uint64_t deadline_ms;
    struct dkv_summary op; /* out: count and revision */
    const struct kv_reader *reader;
    bool is_pending;
    struct small_buf prefix;
};

/* DKV_ENOTSUP if the storage would have to look at all of them: kv_reader_list does. */
int kv_reader_summary(struct kv_reader *reader, struct kv_summary *summary,
                      struct dkv_slice prefix);

/* Numbers that the storage counts, if it does any: see stats() in dkv/storage.h. */
void kv_reader_stats(const struct kv_reader *reader,
                     void (*each)(void *ctx, const char *name, uint64_t value), void *ctx);

/* DKV_ENOTSUP if the storage cannot list in the wanted order. */
int kv_reader_list(struct kv_reader *reader, struct kv_list *list, struct dkv_slice prefix,
                   struct dkv_slice after, uint64_t limit);
int kv_reader_list_own(struct kv_reader *reader, struct kv_list *list, struct dkv_slice prefix,
                       struct dkv_slice after, uint64_t limit);

#endif
