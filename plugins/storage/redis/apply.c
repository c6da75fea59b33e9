/* Batches.  One script does all of a batch, if the content is at the state that the batch follows. */
#include "apply.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/storage.h"

enum { TRIES_MAX = 6, RUN_TEXT_MAX = 24 };

/* Each limit of Redis on a client's requests is at least twice as large. */
enum { PIECE_BYTES = 64 << 10 };

/* "P12D3": how many mutations of one kind follow each other. */
static bool describe_runs(struct apply_call *call)
{
    const struct dkv_mutation *m = call->apply->mutations;
    size_t count = call->apply->count, runs = 0, len = 0;

    for (size_t i = 0; i < count; i++)
        runs += i == 0 || m[i].kind != m[i - 1].kind;
    if (runs * RUN_TEXT_MAX + 1 > call->runs_cap) {
        char *text = realloc(call->runs, runs * RUN_TEXT_MAX + 1);

        if (text == NULL)
            return false;
        call->runs = text;
        call->runs_cap = runs * RUN_TEXT_MAX + 1;
    }
    call->runs[0] = '\0';
    for (size_t i = 0, next; i < count; i = next) {
        for (next = i; next < count && m[next].kind == m[i].kind; next++)
            continue;
        len += (size_t)snprintf(call->runs + len, RUN_TEXT_MAX, "%c%zu",
                                m[i].kind == DKV_PUT ? 'P' : 'D', next - i);
    }
    return true;
}

static size_t write_mutations(struct wire *wire, const struct dkv_apply *apply)
{
    unsigned char sum[SUM_BYTES];
    size_t bytes = 0;

    for (size_t i = 0; i < apply->count; i++) {
        const struct dkv_mutation *m = &apply->mutations[i];

        wire_add(wire, m->key.data, m->key.len);
        if (m->kind != DKV_PUT)
            continue;
        sum_write(m->key, m->value, sum);
        wire_add_both(wire, m->value, (struct dkv_slice){sum, SUM_BYTES});
        bytes += m->key.len + m->value.len + SUM_BYTES;
    }
    return bytes;
}

static size_t count_arguments(const struct dkv_apply *apply)
{
    size_t count = apply->count;

    for (size_t i = 0; i < apply->count; i++)
        count += apply->mutations[i].kind == DKV_PUT;
    return count;
}

/* The daemon commits writes until the store says that it is full, and they can exceed the reserve.
 * Refusing them would also block the deletes behind them permanently. */
static const char *memory_mode(const struct apply_call *call)
{
    const struct redis_stats *stats = &call->store->stats;
    uint64_t limit = stats->limit_bytes;

    if (!call->is_short)
        return "0";
    return limit != 0 && stats->used_bytes < limit + OVERSHOOT_BYTES ? "2" : "1";
}

static struct moment moment_after(const struct apply_call *call)
{
    const struct redis_store *store = call->store;

    return (struct moment){store_had_written(store, call->before) ? call->before.epoch
                                                                  : store->epoch_first,
                           call->apply->index};
}

/* An earlier process may have ended amid a snapshot or a restore. */
static void remove_earlier_copies(struct redis_store *store)
{
    struct wire *wire = link_begin(store->home);

    if (wire == NULL)
        return;
    wire_command(wire, "UNLINK", store->keys[KEY_OLD], store->keys[KEY_OLD_ORDER],
                 store->keys[KEY_NEW], store->keys[KEY_NEW_ORDER], NULL);
    link_end_unanswered(store->home);
}

/* Stores the mutations of a large batch ahead of its script, and gives the number of commands.  The
 * hash is that of restores, during which nothing is applied. */
static unsigned write_pieces(struct apply_call *call, struct wire *wire, const struct meta *after)
{
    struct wire whole = {0};
    unsigned count = 0;

    call->bytes = write_mutations(&whole, call->apply);
    wire->is_short |= whole.is_short;
    for (size_t at = 0; whole.len > PIECE_BYTES && at < whole.len; at += PIECE_BYTES) {
        size_t len = whole.len - at < PIECE_BYTES ? whole.len - at : PIECE_BYTES;
        char field[META_MAX + RUN_TEXT_MAX];

        (void)snprintf(field, sizeof(field), "%.*s %u", (int)after->len, after->text, ++count);
        script_write_piece(wire, call->store->keys[KEY_NEW], field,
                           (struct dkv_slice){whole.data + at, len});
    }
    wire_free(&whole);
    call->has_pieces |= count > 0;
    return count;
}

static void remove_pieces(struct apply_call *call)
{
    struct wire *wire = call->has_pieces ? link_begin(call->store->home) : NULL;

    if (wire == NULL)
        return;
    wire_command(wire, "UNLINK", call->store->keys[KEY_NEW], NULL);
    link_end_unanswered(call->store->home);
    call->has_pieces = false;
}

/* DKV_PENDING, or why it was not sent. */
static int send_batch(struct apply_call *call)
{
    struct redis_store *store = call->store;
    struct wire *wire = link_begin(store->home);
    struct meta before, after, snapshot;
    unsigned pieces, keys;

    if (wire == NULL || call->tries++ == TRIES_MAX)
        return DKV_EUNAVAIL;
    (void)pthread_mutex_lock(&store->lock);
    snapshot = store->snapshot;
    (void)pthread_mutex_unlock(&store->lock);
    meta_write(&before, call->before, store->owner);
    meta_write(&after, moment_after(call), store->owner);
    pieces = store_may_be_limited(store) ? write_pieces(call, wire, &after) : 0;
    keys = snapshot.len == 0 ? 2 : 4;
    script_begin(wire, call->is_unknown ? NULL : &store->scripts, SCRIPT_APPLY,
                 (struct script_keys){store->keys, pieces > 0 ? KEY_NEW + 1 : keys},
                 5 + (pieces > 0 ? 1 : count_arguments(call->apply)));
    wire_add(wire, before.text, before.len);
    wire_add(wire, after.text, after.len);
    wire_add_text(wire, call->runs);
    wire_add(wire, snapshot.text, snapshot.len);
    wire_add_text(wire, memory_mode(call));
    if (pieces > 0)
        wire_add_number(wire, pieces);
    else
        call->bytes = write_mutations(wire, call->apply);
    return link_end(store->home, &call->request, pieces + 1) ? DKV_PENDING : DKV_EUNAVAIL;
}

static int succeed(struct apply_call *call, bool is_repeated)
{
    struct redis_store *store = call->store;

    store_set_moment(store, moment_after(call));
    store->uncertain = 0;
    store->stats.batches++;
    store->stats.batches_repeated += is_repeated;
    store_accepted(store, true);
    watch_written(store, call->bytes);
    return DKV_OK;
}

/* Nothing was changed. */
static int on_refusal(struct apply_call *call, const char *text)
{
    bool is_short = fault_of_reply(text).kind == FAULT_NO_MEMORY;

    if (script_is_unknown(text) && !call->is_unknown) {
        call->is_unknown = true;
        return send_batch(call);
    }
    /* Redis says this of a value beyond proto-max-bulk-len, and then closes the connection. */
    if (strstr(text, "invalid bulk length") != NULL)
        store_note_cut(call->store);
    if (!is_short)
        return store_refused_batch(call->store, text);
    call->store->is_full = true;
    /* A snapshot is worth less than a write, and what takes no memory is applied all the same. */
    if (snapshot_give_up(call->store) || !call->is_short) {
        snapshot_clean(call->store);
        call->is_short = true;
        return send_batch(call);
    }
    return store_refused_batch(call->store, text);
}

/* The content is at another state than the batch follows. */
static int on_other_state(struct apply_call *call, struct dkv_slice meta)
{
    int status = store_judge(call->store, call->before, meta);
    struct moment found;

    if (status != DKV_OK)
        return status;
    (void)meta_read(meta, call->store->owner, &found);
    if (!store_had_written(call->store, found))
        return store_fail(call->store, DKV_ELOST, SHARED_TEXT);
    /* A batch of which we did not know whether it took effect did, and this one is another. */
    call->before = found;
    return found.index >= call->apply->index ? succeed(call, true) : send_batch(call);
}

static int judge(struct apply_call *call, const redisReply *reply)
{
    if (reply->type == REDIS_REPLY_ERROR)
        return on_refusal(call, reply->str);
    if (reply->type == REDIS_REPLY_STRING)
        return on_other_state(call, reply_text(reply));
    if (reply->type == REDIS_REPLY_INTEGER &&
        (reply->integer == SCRIPT_DONE || reply->integer == SCRIPT_REPEATED))
        return succeed(call, reply->integer == SCRIPT_REPEATED);
    if (reply->type == REDIS_REPLY_INTEGER && reply->integer == SCRIPT_DAMAGED)
        return store_fail(call->store, DKV_ELOST,
                          "somebody else has removed keys from Redis or added some");
    link_distrust(call->request.link);
    call->store->uncertain = call->apply->index;
    return DKV_EUNCERTAIN;
}

static int on_lost_connection(struct apply_call *call)
{
    if (!call->request.was_sent)
        return DKV_EUNAVAIL;
    store_note_cut(call->store);
    return DKV_EUNCERTAIN;
}

static void on_answer(struct request *request, const redisReply *reply)
{
    struct apply_call *call = (struct apply_call *)request;
    struct dkv_apply *apply = call->apply;
    int status;

    /* The script finds out whether its pieces have arrived. */
    if (reply != NULL && request->replies > 0)
        return;
    if (reply != NULL)
        status = judge(call, reply);
    else if (link_is_closing(request->link))
        status = DKV_ECANCELED;
    else
        status = on_lost_connection(call);
    if (status == DKV_PENDING)
        return;
    if (reply != NULL)
        remove_pieces(call);
    if (status == DKV_EUNCERTAIN)
        call->store->uncertain = apply->index;
    call->apply = NULL;
    apply->op.done(&apply->op, status);
}

int redis_apply(struct dkv_store *base, struct dkv_apply *apply)
{
    struct redis_store *store = store_of(base);
    struct apply_call *call = store->apply;
    int status = store->failure != DKV_OK
                     ? store->failure
                     : mutations_check(apply->mutations, apply->count, KEY_BYTES_MAX, VALUE_MAX);

    if (status != DKV_OK || apply->index <= store->now.index)
        return status;
    if (!store_had_written(store, store->now) && store->uncertain == 0)
        remove_earlier_copies(store);
    call->store = store;
    call->apply = apply;
    call->before = store->now;
    call->is_unknown = call->is_short = false;
    call->tries = 0;
    call->request.answer = on_answer;
    status = describe_runs(call) ? send_batch(call) : DKV_EUNAVAIL;
    if (status != DKV_PENDING)
        call->apply = NULL;
    return status;
}

int redis_applied(struct dkv_store *base, struct dkv_index *index)
{
    struct redis_store *store = store_of(base);

    index->index = store_moment(store).index;
    return store->failure;
}

/* Redis does not say what of it would survive the loss of power. */
int redis_sync(struct dkv_store *base, struct dkv_index *index)
{
    index->index = 0;
    return store_of(base)->failure;
}
