#include "api/rest/call.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/rest/auth.h"
#include "api/rest/params.h"
#include "api/rest/reply.h"
#include "base/assert.h"
#include "base/mem.h"
#include "base/slice.h"
#include "common/scratch.h"
#include "service/keys.h"
#include "service/txn/txn.h"
#include "service/txn/key_write.h"

enum { FREE_CALLS_MAX = 256 };

static const struct http_request *request_of(const struct service_op *op)
{
    return container_of(op, const struct call, op)->request;
}

static struct service_credentials credentials(const struct service_op *op)
{
    return auth_credentials(request_of(op));
}

static const char *peer(const struct service_op *op)
{
    return http_request_client(request_of(op)).address;
}

static bool is_connected(const struct service_op *op)
{
    return http_request_has_client(request_of(op));
}

static uint64_t age_us(const struct service_op *op)
{
    return http_request_age_us(request_of(op));
}

static bool park(struct service_op *op)
{
    return http_request_park(call_of(op)->request);
}

static void release(struct service_op *op);

static const struct service_front_end front_end = {.credentials = credentials,
                                                   .peer = peer,
                                                   .is_connected = is_connected,
                                                   .age_us = age_us,
                                                   .release = release,
                                                   .park = park};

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
    (void)small_buf_init(&call->key, 0);
    call->key_len = 0;
    call->lease = call->revision = 0;
    call->is_replayed = call->has_expiry = false;
    call->wants_etcd_metrics = false;
    call->place = NULL;
    call->end_stream = NULL;
    call->dispatch_again = NULL;
    call->state = NULL;
    call->state_fini = NULL;
    call->key_txn = NULL;
    service_op_init(&call->op, api->service, &front_end);
    api->live_count++;
    return call;
}

void call_free(struct call *call)
{
    service_op_close(&call->op);
}

static void free_state(struct call *call)
{
    if (call->state_fini != NULL)
        call->state_fini(call->state);
    free(call->state);
}

void *call_new_state(struct call *call, size_t size, void (*fini)(void *state))
{
    free_state(call);
    call->state = xcalloc(1, size);
    call->state_fini = fini;
    return call->state;
}

static void release(struct service_op *op)
{
    struct call *call = call_of(op);
    struct api *api = call->api;

    free_state(call);
    service_key_txn_free(&call->key_txn);
    small_buf_fini(&call->key);
    dkv_assert(api->live_count > 0);
    api->live_count--;
    if (api->free_count == FREE_CALLS_MAX) {
        free(call);
        return;
    }
    api->free_count++;
    list_push_front(&api->free_calls, &call->link);
}

bool call_retries(struct call *call, int status)
{
    struct service_op *op = &call->op;

    if (!service_awaits_tokens(op, status) || !op->is_write || !op->may_catch_up || op->is_held)
        return false;
    if (call->dispatch_again == NULL || http_request_is_streamed(call->request))
        return false;
    service_barrier(op, call->dispatch_again);
    return true;
}

struct dkv_slice call_key(const struct call *call)
{
    return (struct dkv_slice){call->key.data, call->key_len};
}

void call_set_key(struct call *call, struct dkv_slice key)
{
    dkv_assert(key.len <= KV_KEY_BYTES_MAX);
    small_buf_fini(&call->key);
    if (key.len > 0)
        memcpy(small_buf_init(&call->key, key.len), key.data, key.len);
    call->key_len = key.len;
}

bool call_take_key(struct call *call, struct dkv_slice rest)
{
    uint32_t key_max = service_key_max(call->op.service);
    SCRATCH uint8_t key[KV_KEY_BYTES_MAX * 3];
    size_t len = 0;
    int status;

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
    status = service_check_key(call->op.service, (struct dkv_slice){key, len});
    if (status == SERVICE_EKEY_TOO_LONG) {
        reply_problem(call, &problem_bad_key, "the key has %zu bytes; cluster.key_max is %u", len,
                      key_max);
        return false;
    }
    if (status == SERVICE_EKEY_EMPTY) {
        reply_problem(call, &problem_bad_key, "the key is empty; write /kv/KEY");
        return false;
    }
    if (slice_find_control((struct dkv_slice){key, len}) != NULL) {
        reply_problem(
            call, &problem_bad_key,
            "the key has a control byte (below 0x20, or 0x7f); use printable characters or "
            "bytes from 0x80");
        return false;
    }
    call_set_key(call, (struct dkv_slice){key, len});
    return true;
}

bool call_has_condition(const struct call *call)
{
    return http_request_field(call->request, HTTP_IF_MATCH).data != NULL ||
           http_request_field(call->request, HTTP_IF_NONE_MATCH).data != NULL;
}

bool call_check_method(struct call *call, const char *allowed)
{
    if (strstr(allowed, http_method_text(call->request->method)) != NULL)
        return true;
    reply_method_not_allowed(call, allowed);
    return false;
}

bool call_check_no_condition(struct call *call, const char *detail)
{
    if (!call_has_condition(call))
        return true;
    reply_problem(call, &problem_bad_header, "%s", detail);
    return false;
}

const char *const call_no_parameters[] = {NULL};

const char *call_join_names(const char *const *names, const char *last, char text[CALL_NAMES_SIZE])
{
    size_t used = 0;

    for (size_t i = 0; names[i] != NULL; i++) {
        const char *between = names[i + 1] != NULL ? ", " : last;

        used += (size_t)snprintf(text + used, CALL_NAMES_SIZE - used, "%s%s", i > 0 ? between : "",
                                 names[i]);
        dkv_assert(used < CALL_NAMES_SIZE);
    }
    return text;
}

static void refuse_parameter(struct call *call, struct dkv_slice name, const char *const *names)
{
    int len = name.len > 64 ? 64 : (int)name.len;
    char known[CALL_NAMES_SIZE] = "no parameter";

    reply_problem(call, &problem_bad_query, "\"%.*s\" is not known here; %s on this path takes %s",
                  len, (const char *)name.data, http_method_text(call->request->method),
                  call_join_names(names, ", ", known));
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
        /* As in etcd, a probe repeats "exclude" for each check that it leaves out. */
        if ((seen & 1u << i) != 0 && strcmp(names[i], "exclude") != 0) {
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

bool call_query_decode(const struct call *call, const char *name, size_t len_max, struct buf *to)
{
    struct dkv_slice value = call_query(call, name);
    size_t len = 0;

    if (value.data != NULL && http_query_decode(value, buf_reserve(to, value.len), &len) != DKV_OK)
        return false;
    to->len += len;
    return to->len <= len_max;
}

const char *call_stale_lines(struct call *call)
{
    char contact[24] = "unknown";

    if (!call->op.is_stale)
        return NULL;
    if (call->op.stale_age_us != UINT64_MAX)
        snprintf(contact, sizeof(contact), "%llu",
                 (unsigned long long)(call->op.stale_age_us + 999) / 1000);
    snprintf(call->stale_lines, sizeof(call->stale_lines),
             "Dkv-Applied-Index: %llu\r\nDkv-Leader-Contact-Ms: %s\r\n",
             (unsigned long long)call->op.stale_index, contact);
    return call->stale_lines;
}

static char *put_line(char *at, const char *start, const char *value)
{
    return stpcpy(stpcpy(stpcpy(at, start), value), "\r\n");
}

/* Every read of a key comes here, so it avoids printf. */
static char *put_number_line(char *at, const char *start, uint64_t value)
{
    char number[21] = "", *digits = &number[20];

    do
        *--digits = (char)('0' + value % 10);
    while ((value /= 10) > 0);
    return put_line(at, start, digits);
}

const char *call_header_lines(struct call *call, const char *first, char lines[CALL_LINES_SIZE])
{
    char id[PARAMS_LEASE_TEXT_SIZE], *at = lines;

    if (first == NULL)
        first = call_stale_lines(call);
    if (call->revision == 0 && call->lease == 0 && !call->is_replayed)
        return first;
    if (first != NULL) {
        dkv_assert(strlen(first) < sizeof(call->stale_lines));
        at = stpcpy(at, first);
    }
    if (call->revision != 0)
        at = put_number_line(at, "Dkv-Revision: ", call->revision);
    if (call->has_expiry)
        at = put_number_line(at, "Dkv-Expires-In: ", call->expires_in_ms);
    if (call->lease != 0)
        at = put_line(at, "Dkv-Lease: ", params_format_lease(call->lease, id));
    if (call->is_replayed)
        (void)put_line(at, "Dkv-Replayed: ", "true");
    return lines;
}

bool call_take_consistency(struct call *call, enum service_consistency *consistency_out)
{
    struct dkv_slice value = call_query(call, "consistency");
    *consistency_out = SERVICE_LINEARIZABLE;
    if (value.data == NULL || http_query_is(value, "linearizable"))
        return true;
    *consistency_out = SERVICE_STALE;
    if (http_query_is(value, "stale"))
        return true;
    reply_problem(call, &problem_bad_query,
                  "consistency takes linearizable (the default) or stale");
    return false;
}
