/* POST /kv/{prefix}?append=1: a new key that sorts after those of all earlier appends. */
#include "api/rest/routes.h"

#include <inttypes.h>

#include "api/rest/json_bytes.h"
#include "api/rest/params.h"
#include "api/rest/reply.h"
#include "api/rest/write.h"
#include "common/scratch.h"
#include "kv/append.h"
#include "service/keys.h"

static void append_done(struct service_op *op, int status)
{
    struct call *call = call_of(op);
    const struct kv_result *result = service_write_result(op);
    SCRATCH uint8_t bytes[KV_KEY_BYTES_MAX];
    struct buf body = {0}, location = {0};
    struct dkv_slice key;

    if (!call_succeeded(call, status))
        return;
    key = kv_append_key(bytes, call_key(call), kv_result_sequence(result), 0);
    buf_add_u8(&body, '{');
    json_bytes_add(&body, "key", key);
    buf_addf(&body, ",\"revision\":%" PRIu64 "}\n", result->revision);
    /* The path has the prefix in its encoded form, and the suffix needs no encoding. */
    buf_set(&location, call->request->path);
    buf_add(&location, bytes + key.len - KV_APPEND_SUFFIX_BYTES, KV_APPEND_SUFFIX_BYTES);
    reply_created(call, (struct dkv_slice){location.data, location.len}, result->revision, &body);
    buf_fini(&location);
    buf_fini(&body);
}

void route_append(struct call *call)
{
    static const char *const names[] = {"append", "ttl", NULL};
    struct service_key_write write = {
        .command = {.op = KV_OP_PUT, .key = call_key(call), .value = call->request->body},
        .is_append = true};

    if (!call_check_query(call, names))
        return;
    if (!http_query_is(call_query(call, "append"), "1"))
        reply_problem(call, &problem_bad_query, "append takes 1; the value is the body");
    else if (params_take_ttl(call, &write.ttl_ms) && route_key_takes_body(call) &&
             call_check_no_condition(
                 call, "an append makes a new key, so it takes neither If-Match nor If-None-Match; "
                       "for conditions use POST /txn"))
        write_one_key(call, &write, append_done);
}
