/* Restores.  The new content is written beside the old one, under names of its own.  The last script
 * gives it the names of the old one, together with its index and a new epoch. */
#include <stdlib.h>

#include "session.h"

enum { CHUNK_BYTES = 1 << 20, COMMIT_TRIES = 3 };

struct redis_restore {
    struct dkv_restore base;
    uint64_t index;
    uint64_t count; /* keys in the new content */
    struct session session;
};

/* Sends what was written and takes the replies; adds up those of every second command from the first,
 * HSET, which are the keys that were new. */
static int exchange(struct redis_restore *restore, unsigned replies)
{
    struct redis_store *store = store_of(restore->base.store);
    int status = DKV_OK;

    for (unsigned i = 0; i < replies; i++) {
        redisReply *reply = session_ask(&restore->session);

        if (reply == NULL)
            return restore->session.status == DKV_ECANCELED ? DKV_ECANCELED : DKV_EUNAVAIL;
        if (reply->type == REDIS_REPLY_ERROR && status == DKV_OK)
            status = store_refused(store, reply->str);
        else if (reply->type == REDIS_REPLY_INTEGER && i % 2 == 0)
            restore->count += (uint64_t)reply->integer;
        freeReplyObject(reply);
    }
    return status;
}

static int forget(struct redis_restore *restore, unsigned hash, unsigned order)
{
    struct redis_store *store = store_of(restore->base.store);
    redisReply *reply =
        session_command(&restore->session, "UNLINK", store->keys[hash], store->keys[order]);
    int status = reply == NULL                      ? DKV_EUNAVAIL
                 : reply->type == REDIS_REPLY_ERROR ? store_refused(store, reply->str)
                                                    : DKV_OK;

    freeReplyObject(reply);
    return status;
}

static void restore_free(struct redis_restore *restore)
{
    session_close(&restore->session);
    free(restore);
}

int redis_restore_open(struct dkv_store *base, uint64_t index, struct dkv_restore **restore_out)
{
    struct redis_store *store = store_of(base);
    struct redis_restore *restore;
    int status = store->failure;

    if (status != DKV_OK)
        return status;
    restore = calloc(1, sizeof(*restore));
    if (restore == NULL)
        return DKV_ENOMEM;
    restore->base.store = base;
    restore->index = index;
    status = session_open_store(&restore->session, store);
    if (status != DKV_OK) {
        free(restore);
        return status == DKV_ECANCELED ? status : DKV_EUNAVAIL;
    }
    status = forget(restore, KEY_NEW, KEY_NEW_ORDER);
    /* What an earlier process has kept for a snapshot may take the memory that the restore needs. */
    if (status == DKV_OK && !store_had_written(store, store_moment(store)))
        status = forget(restore, KEY_OLD, KEY_OLD_ORDER);
    if (status != DKV_OK) {
        restore_free(restore);
        return status;
    }
    *restore_out = &restore->base;
    return DKV_OK;
}

static int check(const struct dkv_restore_write *write)
{
    for (size_t i = 0; i < write->count; i++) {
        const struct dkv_mutation *put = &write->puts[i];

        if (put->kind != DKV_PUT || put->key.len == 0)
            return DKV_EINVAL;
        if (put->key.len > KEY_BYTES_MAX || put->value.len > VALUE_MAX)
            return DKV_ETOOBIG;
    }
    return DKV_OK;
}

static void write_chunk(struct redis_restore *restore, const struct dkv_mutation *puts,
                        size_t count)
{
    struct redis_store *store = store_of(restore->base.store);
    struct wire *wire = &restore->session.output;
    unsigned char sum[SUM_BYTES];

    wire_begin(wire, 2 + 2 * count);
    wire_add_text(wire, "HSET");
    wire_add_text(wire, store->keys[KEY_NEW]);
    for (size_t i = 0; i < count; i++) {
        sum_write(puts[i].key, puts[i].value, sum);
        wire_add(wire, puts[i].key.data, puts[i].key.len);
        wire_add_both(wire, puts[i].value, (struct dkv_slice){sum, SUM_BYTES});
    }
    wire_begin(wire, 2 + 2 * count);
    wire_add_text(wire, "ZADD");
    wire_add_text(wire, store->keys[KEY_NEW_ORDER]);
    for (size_t i = 0; i < count; i++) {
        wire_add(wire, "0", 1);
        wire_add(wire, puts[i].key.data, puts[i].key.len);
    }
}

int redis_restore_write(struct dkv_restore *base, struct dkv_restore_write *write)
{
    struct redis_restore *restore = (struct redis_restore *)base;
    int status = check(write);

    for (size_t at = 0, next; at < write->count && status == DKV_OK; at = next) {
        size_t bytes = 0;

        for (next = at; next < write->count && bytes < CHUNK_BYTES; next++)
            bytes += write->puts[next].key.len + write->puts[next].value.len + 1;
        write_chunk(restore, write->puts + at, next - at);
        status = exchange(restore, 2);
    }
    return status;
}

static redisReply *ask_for_commit(struct redis_restore *restore, const struct meta *after,
                                  bool is_unknown)
{
    struct redis_store *store = store_of(restore->base.store);
    struct wire *wire = &restore->session.output;
    struct meta before;

    meta_write(&before, store->now, store->owner);
    script_begin(wire, is_unknown ? NULL : &store->scripts, SCRIPT_COMMIT,
                 (struct script_keys){store->keys, KEY_COUNT}, 4);
    wire_add(wire, before.text, META_EPOCH_END);
    wire_add(wire, after->text, META_EPOCH_END);
    wire_add(wire, after->text, after->len);
    wire_add_number(wire, restore->count);
    return session_ask(&restore->session);
}

/* The same commit may be made again: the script knows its own work. */
static int commit(struct redis_restore *restore, const struct meta *after)
{
    struct redis_store *store = store_of(restore->base.store);
    bool is_unknown = false;
    int status = DKV_EUNCERTAIN;

    for (int tries = 0; tries < COMMIT_TRIES && status == DKV_EUNCERTAIN; tries++) {
        redisReply *reply = ask_for_commit(restore, after, is_unknown);

        if (reply == NULL) {
            session_close(&restore->session);
            if (session_open_store(&restore->session, store) != DKV_OK)
                return DKV_EUNCERTAIN;
        } else if (reply->type == REDIS_REPLY_ERROR && script_is_unknown(reply->str)) {
            is_unknown = true;
        } else if (reply->type == REDIS_REPLY_ERROR) {
            status = store_refused(store, reply->str);
        } else if (reply->type == REDIS_REPLY_STRING) {
            status = store_judge(store, store->now, reply_text(reply));
            status = status == DKV_OK ? DKV_EUNAVAIL : status;
        } else if (reply->type == REDIS_REPLY_INTEGER) {
            /* Otherwise a part of the new content is gone: flushed, or removed by somebody else. */
            status = reply->integer == SCRIPT_DONE || reply->integer == SCRIPT_REPEATED
                         ? DKV_OK
                         : DKV_EUNAVAIL;
        }
        freeReplyObject(reply);
    }
    return status;
}

int redis_restore_commit(struct dkv_restore *base, struct dkv_op *op)
{
    struct redis_restore *restore = (struct redis_restore *)base;
    struct redis_store *store = store_of(base->store);
    uint64_t epoch =
        store_had_written(store, store->now) ? store->now.epoch + 1 : store->epoch_first;
    struct moment after = {epoch, restore->index};
    struct meta meta;
    int status;

    (void)op;
    (void)pthread_mutex_lock(&store->lock);
    store->epoch_next = after.epoch;
    (void)pthread_mutex_unlock(&store->lock);
    meta_write(&meta, after, store->owner);
    status = commit(restore, &meta);
    if (status == DKV_OK) {
        store_set_moment(store, after);
        store->uncertain = 0;
        store_accepted(store, true);
        (void)snapshot_give_up(store);
    }
    restore_free(restore);
    return status;
}

void redis_restore_abort(struct dkv_restore *base)
{
    struct redis_restore *restore = (struct redis_restore *)base;

    (void)forget(restore, KEY_NEW, KEY_NEW_ORDER);
    restore_free(restore);
}
