/* Snapshots, one at a time.
 *
 * Opening one sends nothing: it notes the state that the snapshot sees.  The batches that follow carry it
 * along, and the script keeps what they overwrite or delete, in a hash and a sorted set of their own.
 * Who reads the snapshot gets pages of the content and of what was kept, in the same order, and prefers
 * the latter.  An empty value there means that the key did not exist. */
#include <stdlib.h>
#include <string.h>

#include "common/storage.h"
#include "link.h"
#include "session.h"

enum {
    PAGE_KEYS = 500,
    PAGE_BYTES_MIN = 4 << 10,
    PAGE_BYTES_MAX = 4 << 20,
    SHORT_PAGE_BYTES = 1 << 20
};

struct redis_snapshot {
    struct dkv_snapshot base;
    struct meta meta;
    struct moment moment;
    struct session session;
    bool is_connected, is_unknown;
    char *from; /* as ZRANGEBYLEX wants it */
    size_t from_len, from_cap;
};

int redis_snapshot_open(struct dkv_store *base, struct dkv_snapshot **snapshot_out)
{
    struct redis_store *store = store_of(base);
    struct redis_snapshot *snapshot;
    bool is_free;

    if (store->failure != DKV_OK)
        return store->failure;
    if (store->uncertain != 0)
        return DKV_EUNAVAIL; /* nobody knows which state it would see */
    snapshot = calloc(1, sizeof(*snapshot));
    if (snapshot == NULL)
        return DKV_ENOMEM;
    snapshot->base.store = base;
    snapshot->base.index = store->now.index;
    snapshot->moment = store->now;
    meta_write(&snapshot->meta, store->now, store->owner);
    (void)pthread_mutex_lock(&store->lock);
    is_free = !store->has_snapshot;
    if (is_free) {
        store->has_snapshot = true;
        store->snapshot = snapshot->meta;
    }
    (void)pthread_mutex_unlock(&store->lock);
    if (!is_free) {
        free(snapshot);
        return DKV_EUNAVAIL;
    }
    *snapshot_out = &snapshot->base;
    return DKV_OK;
}

bool snapshot_give_up(struct redis_store *store)
{
    bool was_kept;

    (void)pthread_mutex_lock(&store->lock);
    was_kept = store->snapshot.len != 0;
    store->snapshot.len = 0;
    store->has_left_overs |= was_kept;
    (void)pthread_mutex_unlock(&store->lock);
    return was_kept;
}

void snapshot_clean(struct redis_store *store)
{
    struct wire *wire;
    bool is_wanted;

    (void)pthread_mutex_lock(&store->lock);
    is_wanted = store->has_left_overs && store->snapshot.len == 0;
    (void)pthread_mutex_unlock(&store->lock);
    wire = is_wanted ? link_begin(store->home) : NULL;
    if (wire == NULL)
        return;
    wire_command(wire, "UNLINK", store->keys[KEY_OLD], store->keys[KEY_OLD_ORDER], NULL);
    link_end_unanswered(store->home);
    (void)pthread_mutex_lock(&store->lock);
    store->has_left_overs = false;
    (void)pthread_mutex_unlock(&store->lock);
}

/* Batches keep what this snapshot sees.  To be asked after a page has come: if it still holds then, it
 * held when the page was made. */
static bool is_kept(const struct redis_snapshot *snapshot)
{
    struct redis_store *store = store_of(snapshot->base.store);
    bool is_kept;

    (void)pthread_mutex_lock(&store->lock);
    is_kept = store->snapshot.len != 0;
    (void)pthread_mutex_unlock(&store->lock);
    return is_kept;
}

/* --- where the next page begins --- */

static int go_on_after(struct redis_snapshot *snapshot, struct dkv_slice key)
{
    if (key.len + 1 > snapshot->from_cap) {
        char *from = realloc(snapshot->from, key.len + 1);

        if (from == NULL)
            return DKV_ENOMEM;
        snapshot->from = from;
        snapshot->from_cap = key.len + 1;
    }
    snapshot->from[0] = '(';
    memcpy(snapshot->from + 1, key.data, key.len);
    snapshot->from_len = key.len + 1;
    return DKV_OK;
}

/* --- a page: two lists in the same order, read as one --- */

struct list {
    const redisReply *pairs;
    size_t next;
    bool is_all; /* of what follows the beginning of the page */
};

static struct dkv_slice item(const struct list *list, size_t at)
{
    return reply_text(list->pairs->element[at]);
}

/* Whether there is another key, which list has it, and its value.  A list that ended early says nothing
 * about the keys behind its last one, so the page ends there for both. */
static bool next_pair(struct list *now, struct list *old, struct dkv_slice *key_out,
                      struct dkv_slice *value_out)
{
    bool has_now = now->next < now->pairs->elements, has_old = old->next < old->pairs->elements;
    int order;

    if ((!has_now && !now->is_all) || (!has_old && !old->is_all) || (!has_now && !has_old))
        return false;
    order = !has_now ? 1 : !has_old ? -1 : key_compare(item(now, now->next), item(old, old->next));
    *key_out = order < 0 ? item(now, now->next) : item(old, old->next);
    *value_out = order < 0 ? item(now, now->next + 1) : item(old, old->next + 1);
    now->next += order <= 0 ? 2 : 0;
    old->next += order >= 0 ? 2 : 0;
    return true;
}

static int emit_page(struct redis_snapshot *snapshot, struct dkv_snapshot_read *read,
                     struct list *now, struct list *old, bool *has_emitted)
{
    struct redis_store *store = store_of(snapshot->base.store);
    struct dkv_slice key = {NULL, 0}, stored, value;
    bool has_stopped = false;

    while (!has_stopped && next_pair(now, old, &key, &stored)) {
        if (stored.len == 0)
            continue;
        if (!sum_check(key, stored, &value))
            return store_fail(store, DKV_ECORRUPT,
                              "somebody else has changed a value in Redis; the data is rebuilt");
        *has_emitted = true;
        has_stopped = read->read.emit(&read->read, key, value) != 0;
    }
    read->end = now->is_all && old->is_all && now->next == now->pairs->elements &&
                old->next == old->pairs->elements;
    return key.len == 0 ? DKV_OK : go_on_after(snapshot, key);
}

static redisReply *ask_for_page(struct redis_snapshot *snapshot, size_t bytes)
{
    struct redis_store *store = store_of(snapshot->base.store);
    struct wire *wire = &snapshot->session.output;
    size_t most = store->needs_short_replies ? SHORT_PAGE_BYTES : PAGE_BYTES_MAX;

    script_begin(wire, snapshot->is_unknown ? NULL : &store->scripts, SCRIPT_PAGE,
                 (struct script_keys){store->keys, 4}, 5);
    wire_add(wire, snapshot->from_len == 0 ? "-" : snapshot->from,
             snapshot->from_len == 0 ? 1 : snapshot->from_len);
    wire_add_text(wire, "+");
    wire_add_number(wire, PAGE_KEYS);
    wire_add_number(wire, bytes < PAGE_BYTES_MIN ? PAGE_BYTES_MIN : bytes > most ? most : bytes);
    wire_add(wire, snapshot->meta.text, snapshot->meta.len);
    return session_ask(&snapshot->session);
}

static bool is_page(const redisReply *reply)
{
    return reply->type == REDIS_REPLY_ARRAY && reply->elements == 5 &&
           reply->element[1]->type == REDIS_REPLY_INTEGER &&
           reply->element[2]->type == REDIS_REPLY_ARRAY &&
           reply->element[3]->type == REDIS_REPLY_INTEGER &&
           reply->element[4]->type == REDIS_REPLY_ARRAY;
}

/* What another answer than a page means. */
static int without_page(struct redis_snapshot *snapshot, const redisReply *reply)
{
    struct redis_store *store = store_of(snapshot->base.store);

    if (reply == NULL)
        return snapshot->session.status == DKV_ECANCELED ? DKV_ECANCELED : DKV_EUNAVAIL;
    if (reply->type == REDIS_REPLY_ERROR)
        return store_refused(store, reply->str);
    if (reply->type == REDIS_REPLY_INTEGER && reply->integer == SCRIPT_DAMAGED)
        return store_fail(store, DKV_ELOST,
                          "somebody else has removed keys from Redis or added some");
    if (reply_is_gone(reply))
        return store_judge(store, snapshot->moment, (struct dkv_slice){NULL, 0});
    /* Given up for want of memory, removed by somebody else, or the content was replaced. */
    return reply->type == REDIS_REPLY_INTEGER && reply->integer == SCRIPT_TOO_OLD ? DKV_ECANCELED
                                                                                  : DKV_EUNAVAIL;
}

static int read_page(struct redis_snapshot *snapshot, struct dkv_snapshot_read *read,
                     bool *has_emitted)
{
    redisReply *reply = ask_for_page(snapshot, read->bytes_max);
    int status;

    if (reply != NULL && reply->type == REDIS_REPLY_ERROR && script_is_unknown(reply->str) &&
        !snapshot->is_unknown) {
        freeReplyObject(reply);
        snapshot->is_unknown = true;
        reply = ask_for_page(snapshot, read->bytes_max);
    }
    if (!is_kept(snapshot)) {
        status = DKV_ECANCELED;
    } else if (reply != NULL && is_page(reply)) {
        struct list now = {reply->element[2], 0, reply->element[1]->integer != 0},
                    old = {reply->element[4], 0, reply->element[3]->integer != 0};

        status = emit_page(snapshot, read, &now, &old, has_emitted);
    } else {
        status = without_page(snapshot, reply);
    }
    freeReplyObject(reply);
    return status;
}

int redis_snapshot_read(struct dkv_snapshot *base, struct dkv_snapshot_read *read)
{
    struct redis_snapshot *snapshot = (struct redis_snapshot *)base;
    struct redis_store *store = store_of(base->store);
    bool has_emitted = false;
    int status = store->failure;

    if (status == DKV_OK && !snapshot->is_connected) {
        status = session_open_store(&snapshot->session, store);
        snapshot->is_connected = status == DKV_OK;
        status = status == DKV_OK || status == DKV_ECANCELED ? status : DKV_EUNAVAIL;
    }
    read->end = false;
    while (status == DKV_OK && !has_emitted && !read->end)
        status = read_page(snapshot, read, &has_emitted);
    return status;
}

void redis_snapshot_close(struct dkv_snapshot *base)
{
    struct redis_snapshot *snapshot = (struct redis_snapshot *)base;
    struct redis_store *store = store_of(base->store);

    (void)snapshot_give_up(store);
    (void)pthread_mutex_lock(&store->lock);
    store->has_snapshot = false;
    (void)pthread_mutex_unlock(&store->lock);
    if (snapshot->is_connected)
        session_close(&snapshot->session);
    free(snapshot->from);
    free(snapshot);
}
