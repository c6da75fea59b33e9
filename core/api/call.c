#include "api/call.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/reads.h"
#include "api/reply.h"
#include "api/rights.h"
#include "base/assert.h"
#include "base/mem.h"

enum {
    FREE_CALLS_MAX = 256,
    /* To read, check and send a megabyte takes about half a millisecond.  Raft, which may run on this
     * thread, has to send its heartbeats in between. */
    TURN_BYTES_MAX = 4 << 20
};

struct call *call_new(struct api *api, struct http_request *request)
{
    struct list *node = list_pop(&api->free_calls);
    struct call *call;

    if (node != NULL) {
        call = container_of(node, struct call, link);
        api->free_count--;
    } else {
        call = xmalloc(sizeof(*call));
        list_init(&call->link);
    }
    call->api = api;
    call->request = request;
    call->is_held = false;
    call->is_list = false;
    call->key_len = 0;
    call->state = NULL;
    call->cleanup = NULL;
    call->not_readable = reply_status;
    call->is_stale = false;
    call->rights = 0;
    api->live_count++;
    return call;
}

void call_free(struct call *call)
{
    struct api *api = call->api;

    if (call->cleanup != NULL)
        call->cleanup(call);
    dkv_assert(api->live_count > 0);
    api->live_count--;
    if (api->free_count == FREE_CALLS_MAX) {
        free(call);
        return;
    }
    api->free_count++;
    list_push_front(&api->free_calls, &call->link);
}

struct dkv_slice call_key(const struct call *call)
{
    return (struct dkv_slice){call->key, call->key_len};
}

bool call_has_control_bytes(struct dkv_slice key)
{
    const uint8_t *bytes = key.data;

    for (size_t i = 0; i < key.len; i++) {
        if (bytes[i] < 0x20 || bytes[i] == 0x7f)
            return true;
    }
    return false;
}

bool call_take_key(struct call *call, struct dkv_slice rest)
{
    uint32_t key_max = call->api->backend->key_max;
    uint8_t key[KV_KEY_BYTES_MAX * 3];
    size_t len = 0;

    if (rest.len > sizeof(key)) { /* too long even if every byte is encoded */
        reply_problem(call, &problem_bad_key, "the key is longer than cluster.key_max, %u bytes",
                      key_max);
        return false;
    }
    if (http_decode(rest, key, &len) != DKV_OK) {
        reply_problem(
            call, &problem_bad_key,
            "the key has a %% that two hexadecimal digits do not follow; write %%25 for %%");
        return false;
    }
    if (len > key_max) {
        reply_problem(call, &problem_bad_key, "the key has %zu bytes; cluster.key_max is %u", len,
                      key_max);
        return false;
    }
    if (len == 0) {
        reply_problem(call, &problem_bad_key, "the key is empty; write /kv/KEY");
        return false;
    }
    if (call_has_control_bytes((struct dkv_slice){key, len})) {
        reply_problem(
            call, &problem_bad_key,
            "the key has a control byte (below 0x20, or 0x7f); use printable characters or "
            "bytes from 0x80");
        return false;
    }
    memcpy(call->key, key, len);
    call->key_len = len;
    return true;
}

bool call_has_condition(const struct call *call)
{
    return http_request_field(call->request, HTTP_IF_MATCH).data != NULL ||
           http_request_field(call->request, HTTP_IF_NONE_MATCH).data != NULL;
}

static void refuse_parameter(struct call *call, struct dkv_slice name, const char *const *names)
{
    int len = name.len > 64 ? 64 : (int)name.len;
    char known[160] = "no parameter";
    size_t used = 0;

    for (size_t i = 0; names[i] != NULL; i++)
        used += (size_t)snprintf(known + used, sizeof(known) - used, "%s%s", i > 0 ? ", " : "",
                                 names[i]);
    dkv_assert(used < sizeof(known));
    reply_problem(call, &problem_bad_query, "\"%.*s\" is not known here; %s on this path takes %s",
                  len, (const char *)name.data, http_method_text(call->request->method), known);
}

bool call_check_query(struct call *call, const char *const *names)
{
    struct dkv_slice rest = call->request->query, name, value;
    uint32_t seen = 0;

    while (rest.len > 0 && http_query_next(&rest, &name, &value)) {
        unsigned i = 0;

        while (names[i] != NULL && !http_query_is(name, names[i]))
            i++;
        if (names[i] == NULL) {
            refuse_parameter(call, name, names);
            return false;
        }
        if ((seen & 1u << i) != 0) {
            reply_problem(call, &problem_bad_query, "%s is there twice; give it once", names[i]);
            return false;
        }
        seen |= 1u << i;
    }
    return true;
}

struct dkv_slice call_query(const struct call *call, const char *name)
{
    struct dkv_slice value = {NULL, 0};

    if (call->request->query.len > 0 && http_query_find(call->request->query, name, &value) &&
        value.data == NULL)
        value.data = ""; /* "?verbose" is there, without a value */
    return value;
}

bool call_query_decoded(const struct call *call, const char *name, struct buf *to, bool *is_bad_out)
{
    struct dkv_slice value = call_query(call, name);
    size_t len = 0;

    if (value.data == NULL)
        return false;
    if (http_query_decode(value, buf_reserve(to, value.len), &len) != DKV_OK)
        *is_bad_out = true;
    else
        to->len += len;
    return true;
}

void call_later(struct call *call, void (*proceed)(struct call *call))
{
    struct api *api = call->api;

    call->proceed = proceed;
    list_push(&api->waiting, &call->link);
    api->backend->turn_wanted(api->backend);
}

void call_fills_turn(struct call *call)
{
    call->api->turn_bytes = TURN_BYTES_MAX;
}

void api_turn(struct api *api)
{
    struct list *node;

    api->turn_bytes = 0;
    while (api->turn_bytes < TURN_BYTES_MAX && (node = list_pop(&api->waiting)) != NULL) {
        struct call *call = container_of(node, struct call, link);

        if (http_request_age_us(call->request) >= api->backend->request_timeout_us)
            call->not_readable(call, DKV_ENOMEM); /* nobody waits longer */
        else
            call->proceed(call);
    }
    if (!list_is_empty(&api->waiting))
        api->backend->turn_wanted(api->backend);
}

void api_cancel(struct api *api)
{
    struct list *node;

    while ((node = list_pop(&api->waiting)) != NULL) {
        struct call *call = container_of(node, struct call, link);

        call->not_readable(call, DKV_ECANCELED);
    }
}

static void barrier_done(struct request *request)
{
    struct call *call = container_of(request, struct call, barrier.head);

    if (request->status != DKV_OK)
        call->not_readable(call, request->status);
    else if (rights_are_left(call))
        call->proceed(call);
}

static void on_found(struct kv_get *get, const struct kv_record *record)
{
    struct call *call = container_of(get, struct call, get);

    if (call->request == NULL)
        return; /* too late */
    call_shows(call, record->revision);
    call->api->turn_bytes += record->value.len;
    call->found(call, record);
}

/* found() has answered when the status is DKV_OK. */
static void finish_read(struct call *call, int status)
{
    call->is_held = false;
    if (status == DKV_OK)
        call_free(call);
    else if (status == DKV_EUNAVAIL)
        reads_refuse(call);
    else
        call->not_found(call, status);
}

static void on_read(struct kv_get *get, int status)
{
    struct call *call = container_of(get, struct call, get);

    if (reads_end(call))
        finish_read(call, status);
}

static void read_key(struct call *call)
{
    int status;

    if (!http_request_has_client(call->request)) {
        reply_empty(call, 503, 0);
        return;
    }
    if (!reads_may_begin(call))
        return;
    call->get.found = on_found;
    call->get.done = on_read;
    call->is_held = true; /* found() runs inside the storage's call */
    call->get.deadline_ms =
        kv_reader_is_async(call->api->backend->reader) ? reads_deadline_ms(call) : 0;
    status = kv_reader_get(call->api->backend->reader, &call->get, call_key(call));
    if (status == DKV_PENDING)
        reads_wait(call);
    else
        finish_read(call, status);
}

/* Time has passed since the state was looked at. */
static void read_key_later(struct call *call)
{
    struct api_backend *backend = call->api->backend;
    struct node_view view;

    if (call->is_stale) {
        backend->ops->node_view(backend, &view);
        call->stale_age_us = view.contact_age_us;
    }
    read_key(call);
}

void call_read_key(struct call *call, call_found_fn *found, call_not_found_fn *not_found)
{
    dkv_assert((call->rights & ACCESS_READ) != 0);
    call->found = found;
    call->not_found = not_found;
    if (call->api->turn_bytes >= TURN_BYTES_MAX)
        call_later(call, read_key_later);
    else
        read_key(call);
}

void call_ask_barrier(struct call *call, void (*done)(struct request *request),
                      uint64_t wait_max_us)
{
    struct api_backend *backend = call->api->backend;

    call->barrier.head = (struct request){.kind = REQUEST_BARRIER, .done = done};
    call->barrier.wait_max_us = wait_max_us;
    call->barrier.ignores_fence = false;
    backend->ops->ask(backend, &call->barrier.head);
}

bool call_ask_write(struct call *call, void (*done)(struct request *request),
                    const struct kv_command *command)
{
    struct api_backend *backend = call->api->backend;

    dkv_assert((call->rights & (kv_key_is_own(command->key) ? ACCESS_ADMIN : ACCESS_WRITE)) != 0);
    call->write = (struct request_write){
        .head = {.kind = REQUEST_WRITE, .tokens_revision = call->tokens_revision, .done = done}};
    call->write.command = kv_command_encode(command);
    if (call->write.command == NULL)
        return false;
    backend->ops->ask(backend, &call->write.head);
    return true;
}

void call_shows(struct call *call, uint64_t revision)
{
    if (revision > call->stale_index)
        call->stale_index = revision;
}

const char *call_stale_lines(struct call *call)
{
    char contact[24] = "unknown";

    if (!call->is_stale)
        return NULL;
    if (call->stale_age_us != UINT64_MAX)
        snprintf(contact, sizeof(contact), "%llu",
                 (unsigned long long)(call->stale_age_us + 999) / 1000);
    snprintf(call->stale_lines, sizeof(call->stale_lines),
             "Dkv-Applied-Index: %llu\r\nDkv-Leader-Contact-Ms: %s\r\n",
             (unsigned long long)call->stale_index, contact);
    return call->stale_lines;
}

void call_when_readable(struct call *call, void (*proceed)(struct call *call))
{
    struct api_backend *backend = call->api->backend;
    struct dkv_slice consistency = {NULL, 0};

    if (call->request->query.len > 0)
        consistency = call_query(call, "consistency");
    if (consistency.data != NULL && http_query_is(consistency, "stale")) {
        struct node_view view;

        backend->ops->node_view(backend, &view);
        if (view.conflict.is_fenced) {
            reply_status(call, REQUEST_EFENCED);
            return;
        }
        if (view.content != VIEW_CONTENT_THERE) {
            reply_no_content(call, &view);
            return;
        }
        call->barrier.index = view.applied_index;
        call->is_stale = true;
        call->stale_index = view.applied_index;
        call->stale_age_us = view.contact_age_us;
        proceed(call);
        return;
    }
    if (consistency.data != NULL && !http_query_is(consistency, "linearizable")) {
        reply_problem(call, &problem_bad_query,
                      "consistency takes linearizable (the default) or stale");
        return;
    }
    call->proceed = proceed;
    call_ask_barrier(call, barrier_done, 0);
}
