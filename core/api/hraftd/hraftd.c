/* hraftd's /key, /join and /status, byte for byte, except that a follower forwards where hraftd answers
 * 500, that reads are linearizable (?consistency=stale is hraftd's read), and that a key no other API
 * could read is refused.  Its oddities are kept: a missing key reads as "", a bad GET path answers
 * 400 with a body, and whatever follows "/key" up to the next slash does not matter. */
#include "api/hraftd/errors.h"
#include "api/rest/routes.h"

#include <stdlib.h>
#include <string.h>

#include "api/access_log.h"
#include "api/rest/body.h"
#include "api/native/members.h"
#include "api/rest/reply.h"
#include "base/text.h"
#include "api/rest/write.h"
#include "base/mem.h"
#include "base/slice.h"
#include "service/keys.h"
#include "service/txn/txn.h"

/* Go's net/http finds this type by looking at the body. */
static const char sniffed[] = "text/plain; charset=utf-8";

static void answer_change(struct service_op *op, int status)
{
    if (status == DKV_OK)
        reply_text(call_of(op), 200, NULL, "", 0);
    else
        hraftd_reply_status(call_of(op), status);
}

static bool may(struct call *call, enum access_right right, struct dkv_slice key)
{
    int status = service_authorize(&call->op, right, key);

    if (status != DKV_OK)
        hraftd_reply_status(call, status);
    return status == DKV_OK;
}

/* --- GET --- */

static void answer_get(struct call *call, unsigned status, struct dkv_slice value)
{
    struct buf text = {0};
    struct http_reply_fields fields = {.content_type = sniffed, .body_owner = &text};

    buf_add_u8(&text, '{');
    text_add_go_string(&text, call->key.data, call->key_len);
    buf_add_u8(&text, ':');
    text_add_go_string(&text, value.data, value.len);
    buf_add_u8(&text, '}');
    service_spend(call->op.service, text.len);
    reply_with(call, status, &fields, text.data, text.len);
    buf_fini(&text);
}

static void get_done(struct service_op *op, int status)
{
    if (status == DKV_OK)
        answer_get(call_of(op), 200, op->record->value);
    else if (status == DKV_ENOENT)
        answer_get(call_of(op), 200, (struct dkv_slice){"", 0});
    else
        hraftd_reply_status(call_of(op), status);
}

/* A stale read that this node refuses says why, also if the cluster is fenced. */
static void stale_get_done(struct service_op *op, int status)
{
    if (status == REQUEST_EFENCED)
        reply_status(call_of(op), status);
    else
        get_done(op, status);
}

static void get(struct call *call)
{
    enum service_consistency consistency;

    if (may(call, ACCESS_READ, call_key(call)) && call_take_consistency(call, &consistency))
        service_get(&call->op, call_key(call), consistency,
                    consistency == SERVICE_STALE ? stale_get_done : get_done);
}

/* --- POST: each pair is an entry of its own, one after another, as hraftd does it --- */

enum { PAIRS_MAX = 1024 };

struct post {
    json_t *pairs;
    void *at; /* the next pair */
};

static void state_fini(void *state)
{
    struct post *p = state;

    json_decref(p->pairs);
}

static void post_next(struct service_op *op, int status);

/* hraftd would go on; here a stop does not wait for a long list, nor does anybody longer than for
 * any other request. */
static bool has_to_end(const struct call *call)
{
    struct node_view view;

    if (service_op_is_overdue(&call->op) || !http_request_has_client(call->request))
        return true;
    service_node_view(call->op.service, &view);
    return view.is_stopping;
}

static void post_done(struct service_op *op, int status)
{
    struct post *p = call_of(op)->state;

    if (status == DKV_OK) {
        p->at = json_object_iter_next(p->pairs, p->at);
        post_next(op, DKV_OK);
    } else if (service_awaits_tokens(op, status)) {
        service_barrier(op, post_next);
    } else {
        hraftd_reply_status(call_of(op), status);
    }
}

static void post_next(struct service_op *op, int status)
{
    struct call *call = call_of(op);
    struct post *p = call->state;
    struct kv_command command = {.op = KV_OP_PUT};
    const char *key;
    json_t *value;

    if (p->at == NULL) {
        reply_text(call, 200, NULL, "", 0);
        return;
    }
    key = json_object_iter_key(p->at);
    value = json_object_iter_value(p->at);
    command.key = (struct dkv_slice){key, strlen(key)};
    command.value = (struct dkv_slice){json_string_value(value), json_string_length(value)};
    /* The newest tokens decide on each pair, but their refusal would say that nothing was written. */
    if (status == DKV_OK && !has_to_end(call) && service_admit(op, NEEDS_WRITE) == DKV_OK &&
        service_authorize(op, ACCESS_WRITE, command.key) == DKV_OK)
        service_write(&call->op, &command, post_done);
    else
        reply_empty(call, 500, 0);
}

/* All of them, before any is written. */
static bool are_acceptable(const struct call *call, json_t *pairs)
{
    const char *key;
    json_t *value;

    json_object_foreach(pairs, key, value)
    {
        struct dkv_slice name = {key, strlen(key)};
        struct dkv_slice text = {json_string_value(value), json_string_length(value)};

        if (service_check_write(call->op.service, name, text) != DKV_OK ||
            slice_find_control(name) != NULL)
            return false;
    }
    return true;
}

static bool may_write(struct call *call, json_t *pairs)
{
    const char *key;
    json_t *value;

    json_object_foreach(pairs, key, value)
    {
        if (!may(call, ACCESS_WRITE, (struct dkv_slice){key, strlen(key)}))
            return false;
    }
    return true;
}

static void log_pairs(struct call *call, json_t *pairs)
{
    const char *key;
    json_t *value;

    access_log_clear_keys(call->request->log_entry);
    json_object_foreach(pairs, key, value)
    {
        access_log_add_keys(&call->request->log_entry, ACCESS_USE_WRITE,
                            (struct kv_range){.key = slice_of(key)});
    }
}

static void post_now(struct service_op *op, int status)
{
    struct call *call = call_of(op);
    json_t *pairs;
    struct post *p;

    if (status != DKV_OK) {
        hraftd_reply_status(call, status);
        return;
    }
    pairs = body_read_strings(call->request->body, PAIRS_MAX);
    service_fill_turn(op->service);
    if (pairs != NULL && access_log_is_on())
        log_pairs(call, pairs);
    if (pairs == NULL || !are_acceptable(call, pairs)) {
        json_decref(pairs);
        reply_empty(call, 400, 0);
        return;
    }
    if (!may_write(call, pairs)) {
        json_decref(pairs);
        return;
    }
    p = call_new_state(call, sizeof(*p), state_fini);
    *p = (struct post){.pairs = pairs, .at = json_object_iter(pairs)};
    post_next(&call->op, DKV_OK);
}

/* --- DELETE --- */

/* hraftd takes any path that begins with /key and has two slashes, once it is decoded. */
static bool take_one_part(struct call *call, struct dkv_slice rest)
{
    const char *slash = rest.len > 0 ? memchr(rest.data, '/', rest.len) : NULL;
    uint8_t key[KV_KEY_BYTES_MAX * 3]; /* every byte may be encoded */
    struct dkv_slice part;
    size_t len;

    if (slash == NULL || memchr(rest.data, '%', (size_t)(slash - (const char *)rest.data)) != NULL)
        return false;
    part.data = slash + 1;
    part.len = rest.len - (size_t)(slash + 1 - (const char *)rest.data);
    if (part.len == 0 || part.len > sizeof(key) || http_decode(part, key, &len) != DKV_OK ||
        memchr(key, '/', len) != NULL ||
        service_check_key(call->op.service, (struct dkv_slice){key, len}) != DKV_OK)
        return false;
    call_set_key(call, (struct dkv_slice){key, len});
    return true;
}

void route_hraftd_key(struct call *call, struct dkv_slice rest)
{
    bool has_key = take_one_part(call, rest);
    struct kv_command command = {.op = KV_OP_DELETE};

    switch (call->request->method) {
    case HTTP_GET:
        if (!has_key)
            answer_get(call, 400, (struct dkv_slice){"", 0});
        else
            get(call);
        break;
    case HTTP_POST:
        service_defer(&call->op, post_now);
        break;
    case HTTP_DELETE:
        if (!has_key) {
            reply_empty(call, 400, 0);
            break;
        }
        command.key = call_key(call);
        if (may(call, ACCESS_WRITE, command.key))
            write_one_key(call, &(struct service_key_write){.command = command}, answer_change);
        break;
    default:
        reply_empty(call, 405, 0);
    }
}

/* --- /join: what hraftd's node sends for itself when it is started with -join --- */

void route_hraftd_join(struct call *call, struct dkv_slice rest)
{
    json_t *body = body_read_strings(call->request->body, 2);
    struct dkv_slice id = body_text(json_object_get(body, "id"));
    struct dkv_slice addr = body_text(json_object_get(body, "addr"));
    struct request_members wish = {.action = MEMBER_ADD};

    (void)rest;
    /* Any method will do, as there. */
    if (id.data == NULL || addr.data == NULL)
        reply_empty(call, 400, 0);
    else if (!service_set_member_name(wish.name, id) ||
             service_set_member_peer(wish.peer, addr) != NULL)
        reply_empty(call, 500, 0);
    else
        members_ask(call, &wish, answer_change);
    json_decref(body);
}

/* --- /status --- */

static void add_node(struct buf *to, const char *name, const char *address)
{
    buf_add_text(to, "{\"id\":");
    text_add_go_string(to, name, strlen(name));
    buf_add_text(to, ",\"address\":");
    text_add_go_string(to, address, strlen(address));
    buf_add_u8(to, '}');
}

static const char *address_of(const struct cluster_view *members, const char *name)
{
    for (uint32_t i = 0; i < members->members_count; i++) {
        if (strcmp(members->members[i].name, name) == 0)
            return members->members[i].peer;
    }
    return "";
}

void route_hraftd_status(struct call *call, struct dkv_slice rest)
{
    struct cluster_view *members = xcalloc(1, sizeof(*members));
    struct node_view node;
    struct buf text = {0};
    const char *comma = "";

    (void)rest;
    service_node_view(call->op.service, &node);
    service_known_members(call->op.service, members);
    buf_add_text(&text, "{\"me\":");
    add_node(&text, node.name, address_of(members, node.name));
    buf_add_text(&text, ",\"leader\":");
    add_node(&text, node.leader, address_of(members, node.leader));
    buf_add_text(&text, ",\"followers\":[");
    for (uint32_t i = 0; i < members->members_count; i++) {
        const struct member_view *m = &members->members[i];

        if (strcmp(m->name, node.leader) == 0)
            continue;
        buf_add_text(&text, comma);
        add_node(&text, m->name, m->peer);
        comma = ",";
    }
    buf_add_text(&text, "]}");
    /* Other methods get 405 and the body all the same, as there. */
    if (call->request->method == HTTP_GET)
        reply_text(call, 200, "application/json", text.data, text.len);
    else
        reply_text(call, 405, sniffed, text.data, text.len);
    buf_fini(&text);
    free(members);
}
