/* Private to salvage_doubts.c: the records that the log mentions or may delete, sorted by key, and
 * what the storage has of them. Memory is needed only for those. */
#ifndef KV_FILES_SALVAGE_ITEMS_H
#define KV_FILES_SALVAGE_ITEMS_H

#include "kv/files/salvage_doubts.h"
#include "kv/timer.h"
#include "kv/txn.h"

enum doubt {
    DOUBT_NONE,
    DOUBT_HISTORY, /* It was overwritten, which leaves only its version and create revision open. */
    DOUBT_ALL
};

/* What counts against the limits of an entry, and of a lease. */
struct load {
    uint64_t keys, bytes;
    bool is_doubtful;
};

/* A key that has, or may have had, a lease. */
struct attachment {
    struct item *key, *lease;
    struct attachment *next_of_key, *next_of_lease;
    uint32_t size;
};

/* A user's key, the tokens, a lease or a receipt. */
struct item {
    struct dkv_slice key; /* as it is stored */
    enum doubt doubt;
    bool is_kept, is_named;
    uint32_t size; /* The most that its record may have had; 0 if it cannot exist yet. */
    uint64_t stored_lease;
    struct attachment *attachments;

    /* Only a lease has these. */
    struct load load;
    bool ends_when_empty;
};

/* The stored keys with from <= key < to. */
struct span {
    struct dkv_slice from, to;
};

/* Zeroed, but for `start`, it is empty. */
struct items {
    const struct kv_doubts_start *start;
    ARRAY(struct item) all;
    uint32_t sorted_count;
    ARRAY(struct span) deletes;
    struct dkv_read read;
    struct kv_arena arena;
    struct buf key, from, to; /* They hold the last key and the last span that were spelled. */
};

/* The items of a range, from `first` to before `end`. The span is valid until the next call. */
struct item_run {
    struct item *first, *end;
    struct span span;
};

/* First each entry is collected, and then the storage is read. */
void items__collect_txn(struct items *items, const struct kv_txn *txn);
void items__collect_expiry(struct items *items, const struct kv_command *expiry);
int items__read_storage(struct items *items);
void items__fini(struct items *items);

/* After that, these find what a collected entry names. A lease of 0 gives NULL. */
struct item *items__key(struct items *items, struct dkv_slice key);
struct item *items__lease(struct items *items, uint64_t id);
struct item *items__receipt(struct items *items, const uint8_t *name);
struct item *items__timer(struct items *items, const struct kv_timer *timer);
struct item_run items__range(struct items *items, const struct kv_range *range);

void items__attach(struct items *items, struct item *key, struct item *lease, uint32_t size);
uint64_t items__lease_id(const struct item *item); /* 0 if it is no lease */
uint32_t items__lost_size_max(const struct items *items);

#endif
