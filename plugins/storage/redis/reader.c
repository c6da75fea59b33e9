/* Single reads.
 *
 * The get() calls that wait form a group, which one script answers, together with the field that
 * says which state the content has.  So an absent key is known to be absent, and not lost with the
 * whole content.  A single field that another client has removed shows in the sizes of the hash and
 * the sorted set, which the script compares after a miss.
 *
 * The script stops when its reply is large enough.  The remaining keys return to the backlog.
 * Large values are slow to copy through Lua, so after one the next key is read with a plain HMGET,
 * whose reply has the same form. */
#include "reader.h"

#include <stdlib.h>
#include <string.h>

#include "common/error.h"

enum {
    GROUP_MAX = 512,
    GROUP_MIN = 16,
    GROUP_BYTES = 256 << 10,
    SHARED_BYTES = 16 << 10,
    TRIES_MAX = 8
};

/* done() may close the reader, or ask again, while a group hands out its answers.  So a group is freed by
 * whoever looks at it last, and what is left of it is ended by redis_reader_close(). */
struct group {
    struct request request; /* first */
    struct redis_reader *reader;
    struct redis_store *store;
    struct moment asked;
    unsigned count, users;
    bool is_over;           /* no reply will come any more */
    bool is_closed;         /* the reader is gone */
    bool sends_text;        /* of the script, because the server does not know its SHA-1 */
    bool is_plain;          /* HMGET of the first key */
    struct dkv_get *gets[]; /* NULL: answered */
};

static void enter(struct group *group)
{
    if (group->users++ == 0)
        group->reader->active = group;
}

static void leave(struct group *group)
{
    if (--group->users > 0)
        return;
    if (!group->is_closed)
        group->reader->active = NULL;
    if (!group->is_over)
        return;
    if (!group->is_closed)
        backlog_release(&group->reader->gets);
    free(group);
}

static void finish(struct group *group, unsigned at, int status)
{
    struct dkv_get *get = group->gets[at];

    group->gets[at] = NULL;
    get->read.op.done(&get->read.op, status);
}

static void finish_all(struct group *group, int status)
{
    for (unsigned i = 0; i < group->count; i++)
        if (group->gets[i] != NULL)
            finish(group, i, status);
}

/* Returns the unanswered reads to the front of the backlog, in their order. */
static void put_back(struct group *group)
{
    for (unsigned i = group->count; i-- > 0;) {
        if (group->gets[i] != NULL)
            backlog_prepend(&group->reader->gets, &group->gets[i]->read.op);
        group->gets[i] = NULL;
    }
}

/* --- requests --- */

static void write_group(struct wire *wire, const struct group *group)
{
    const struct redis_store *store = group->store;
    unsigned count = group->is_plain ? 1 : group->count;

    if (group->is_plain) {
        wire_begin(wire, 4);
        wire_add_text(wire, "HMGET");
        wire_add_text(wire, store->keys[KEY_DATA]);
        wire_add_text(wire, "");
    } else {
        script_begin(wire, group->sends_text ? NULL : &store->scripts, SCRIPT_GET,
                     (struct script_keys){store->keys, 2}, 1 + (size_t)count);
        wire_add_number(wire, GROUP_BYTES);
    }
    for (unsigned i = 0; i < count; i++) {
        const struct dkv_get *get = group->gets[i];

        wire_add(wire, get == NULL ? "" : get->key.data, get == NULL ? 0 : get->key.len);
    }
}

static void send_group(struct group *group)
{
    struct link *link = group->reader->link;
    struct wire *wire = link_begin(link);

    group->asked = store_moment(group->store);
    if (wire != NULL)
        write_group(wire, group);
    group->is_over = wire == NULL || !link_end(link, &group->request, 1);
    if (group->is_over)
        finish_all(group, DKV_EUNAVAIL);
}

/* --- replies --- */

/* A connection that was lost says nothing about the server: one more try finds out. */
static void take_loss(struct group *group)
{
    int status = unanswered(&group->request);
    bool may_repeat = status == DKV_EUNAVAIL && !store_is_away(group->store);

    for (unsigned i = 0; i < group->count; i++) {
        struct dkv_op *op = group->gets[i] == NULL ? NULL : &group->gets[i]->read.op;

        if (op == NULL)
            continue;
        op->plugin[1] = (void *)((uintptr_t)op->plugin[1] + 1);
        if (may_repeat && (uintptr_t)op->plugin[1] < TRIES_MAX)
            group->store->stats.reads_repeated++;
        else
            finish(group, i, status);
    }
    put_back(group);
}

static void give(struct group *group, unsigned at, struct dkv_slice value)
{
    struct dkv_get *get = group->gets[at];

    (void)get->read.emit(&get->read, get->key, value);
    finish(group, at, DKV_OK);
}

/* A large value also answers the later reads of its key.  Returns how many those are. */
static unsigned share(struct group *group, unsigned at, struct dkv_slice value)
{
    unsigned shared = 0;

    for (unsigned i = at + 1; i < group->count && group->gets[at] != NULL; i++) {
        struct dkv_slice key = group->gets[at]->key;
        const struct dkv_get *other = group->gets[i];

        if (other != NULL && other->key.len == key.len &&
            memcmp(other->key.data, key.data, key.len) == 0) {
            give(group, i, value);
            shared++;
        }
    }
    return shared;
}

/* Returns the number of other reads that the value has answered. */
static unsigned take_value(struct group *group, unsigned at, const redisReply *reply)
{
    struct dkv_slice value;
    unsigned shared;

    /* Only the script can tell an absent key from a removed field. */
    if (reply->type == REDIS_REPLY_NIL) {
        if (!group->is_plain)
            finish(group, at, DKV_ENOENT);
        return 0;
    }
    if (!sum_check(group->gets[at]->key, reply_text(reply), &value)) {
        finish(group, at,
               store_fail(group->store, DKV_ECORRUPT,
                          "somebody else has changed a value in Redis; the data is rebuilt"));
        return 0;
    }
    shared = value.len >= SHARED_BYTES ? share(group, at, value) : 0;
    if (group->gets[at] != NULL)
        give(group, at, value);
    return shared;
}

static void take_values(struct group *group, const redisReply *reply)
{
    unsigned values = (unsigned)reply->elements - 1, answered = values;
    int status = store_judge(group->store, group->asked, reply_text(reply->element[0]));

    if (status != DKV_OK) {
        finish_all(group, status);
        return;
    }
    for (unsigned i = 0; i < values; i++)
        if (group->gets[i] != NULL)
            answered += take_value(group, i, reply->element[i + 1]);
    if (group->is_closed)
        return;
    /* With large values, do not send hundreds of keys again for each one that is answered. */
    group->reader->group_max = answered < group->count ? GROUP_MIN + answered : GROUP_MAX;
    group->reader->expects_large = reply_text(reply->element[values]).len >= GROUP_BYTES;
    put_back(group);
}

static void take_reply(struct group *group, const redisReply *reply)
{
    if (reply->type == REDIS_REPLY_ERROR && script_is_unknown(reply->str) && !group->sends_text) {
        group->sends_text = !group->is_plain;
        group->is_plain = false;
        send_group(group);
    } else if (reply->type == REDIS_REPLY_ERROR) {
        finish_all(group, store_refused(group->store, reply->str));
    } else if (reply->type == REDIS_REPLY_INTEGER && reply->integer == SCRIPT_DAMAGED) {
        finish_all(group, store_fail(group->store, DKV_ELOST,
                                     "somebody else has removed keys from Redis or added some"));
    } else if (reply_is_gone(reply)) {
        finish_all(group, store_judge(group->store, group->asked, (struct dkv_slice){NULL, 0}));
    } else if (reply->type == REDIS_REPLY_ARRAY && reply->elements >= 2 &&
               reply->elements <= (size_t)group->count + 1 &&
               (reply->element[0]->type == REDIS_REPLY_STRING ||
                reply->element[0]->type == REDIS_REPLY_NIL)) {
        take_values(group, reply);
    } else {
        link_distrust(group->request.link);
        finish_all(group, DKV_EUNAVAIL);
    }
}

static void on_answer(struct request *request, const redisReply *reply)
{
    struct group *group = (struct group *)request;

    enter(group);
    group->is_over = true;
    if (reply == NULL)
        take_loss(group);
    else
        take_reply(group, reply);
    leave(group);
}

/* What clients do not wait for any more; the replies may still come. */
static void on_look(struct request *request, uint64_t now_ms)
{
    struct group *group = (struct group *)request;

    enter(group);
    for (unsigned i = 0; i < group->count; i++) {
        uint64_t deadline = group->gets[i] == NULL ? 0 : group->gets[i]->read.op.deadline_ms;

        if (deadline != 0 && now_ms >= deadline)
            finish(group, i, DKV_EUNAVAIL);
    }
    leave(group);
}

/* --- the reader --- */

static unsigned count_next_group(const struct redis_reader *reader)
{
    const struct dkv_op *op = reader->gets.first;
    unsigned count = 0;

    for (size_t bytes = 0; op != NULL && count < reader->group_max && bytes < GROUP_BYTES;
         op = backlog_next(op), count++)
        bytes += ((const struct dkv_get *)op)->key.len;
    return count;
}

static void send_next_group(void *ctx)
{
    struct redis_reader *reader = ctx;
    unsigned count = count_next_group(reader);
    struct group *group = calloc(1, sizeof(*group) + count * sizeof(struct dkv_get *));

    if (group == NULL) {
        struct dkv_op *op = backlog_take(&reader->gets);

        backlog_release(&reader->gets);
        op->done(op, DKV_ENOMEM);
        return;
    }
    group->reader = reader;
    group->store = store_of(reader->base.store);
    group->request.answer = on_answer;
    group->request.look = on_look;
    group->count = count;
    group->is_plain = reader->expects_large;
    for (unsigned i = 0; i < count; i++)
        group->gets[i] = (struct dkv_get *)backlog_take(&reader->gets);
    enter(group);
    send_group(group);
    leave(group);
}

int redis_get(struct dkv_reader *base, struct dkv_get *get)
{
    struct redis_store *store = store_of(base->store);

    if (store->failure != DKV_OK)
        return store->failure;
    if (get->key.len == 0 || get->key.len > KEY_BYTES_MAX)
        return DKV_ENOENT;
    store->stats.reads++;
    get->read.op.plugin[1] = NULL; /* counts the tries */
    backlog_append(&reader_of(base)->gets, &get->read.op);
    return DKV_PENDING;
}

int redis_reader_open(struct dkv_store *base, struct event_base *loop,
                      struct dkv_reader **reader_out, struct dkv_error *err)
{
    struct redis_store *store = store_of(base);
    struct redis_reader *reader = malloc(sizeof(*reader));

    if (reader == NULL)
        return error_set(err, DKV_ENOMEM, "no memory for a reader");
    *reader =
        (struct redis_reader){.base.store = base,
                              .link = link_open(store, loop),
                              .gets = {.store = store, .send = send_next_group, .ctx = reader},
                              .scans = {.store = store, .send = scan_send_next, .ctx = reader},
                              .group_max = GROUP_MAX};
    if (reader->link == NULL || !backlog_open(&reader->gets, loop) ||
        !backlog_open(&reader->scans, loop)) {
        redis_reader_close(&reader->base);
        return error_set(err, DKV_ENOMEM, "no memory for a reader");
    }
    *reader_out = &reader->base;
    return DKV_OK;
}

void redis_reader_close(struct dkv_reader *base)
{
    struct redis_reader *reader = reader_of(base);

    if (reader->active != NULL) {
        reader->active->is_closed = true;
        finish_all(reader->active, DKV_ECANCELED);
    }
    if (reader->link != NULL)
        link_close(reader->link);
    backlog_close(&reader->gets);
    backlog_close(&reader->scans);
    free(reader);
}
