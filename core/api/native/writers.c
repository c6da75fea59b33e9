/* GET /writers, and the requests that set a limit of writes. */
#include "api/native/writers.h"

#include <stdlib.h>

#include "access/table_json.h"
#include "api/native/stats.h"
#include "api/rest/routes.h"
#include "base/mem.h"
#include "base/text.h"
#include "service/auth/limits.h"

enum { SHOWN_MAX = 100, BODY_VALUES_MAX = 32 };

bool writers_take_limit(const struct fields *body, uint32_t *max_writes_out)
{
    struct dkv_error err = {0};

    if (access_limit_read(body->object, max_writes_out, &err) == DKV_OK)
        return true;
    reply_problem(body->call, &problem_bad_body, "%s", err.text);
    return false;
}

bool writers_read_limit(struct call *call, uint32_t *max_writes_out)
{
    static const char *const names[] = {"max_writes", NULL};
    struct fields body = {.call = call};
    bool is_good;

    *max_writes_out = 0;
    if (!call_check_method(call, "PUT, DELETE"))
        return false;
    if (call->request->method == HTTP_DELETE)
        return true;
    body.object = fields_load(call, BODY_VALUES_MAX, "{\"max_writes\":100}");
    is_good = body.object != NULL && fields_check(&body, names) &&
              writers_take_limit(&body, max_writes_out) &&
              (*max_writes_out != 0 || fields_refuse(&body, "max_writes", &problem_bad_body,
                                                     "it is missing; DELETE lifts the limit"));
    json_decref(body.object);
    return is_good;
}

static double in_tenths(double rate)
{
    return (double)((uint64_t)(rate * 20 + 1) >> 1) / 10;
}

static json_t *writer_json(const struct service *service, struct access_writer *writer)
{
    static const char *const kinds[] = {[ACCESS_BY_TOKEN] = "token",
                                        [ACCESS_BY_ROOT_TOKEN] = "token_file",
                                        [ACCESS_BY_USER] = "user",
                                        [ACCESS_BY_ADDRESS] = "address"};
    uint32_t limit = service_writer_limit(service, writer);

    text_make_utf8(writer->name);
    return json_pack("{ss ss sf sf so so so}", "name", writer->name, "kind", kinds[writer->kind],
                     "writes_per_s", in_tenths(writer->writes_per_s), "refused_per_s",
                     in_tenths(writer->refused_per_s), "writes", json_u64(writer->writes),
                     "refused", json_u64(writer->refused), "max_writes",
                     limit == 0 ? json_null() : json_u64(limit));
}

void route_writers(struct call *call, struct dkv_slice rest)
{
    struct access_writer *top;
    json_t *list;
    size_t count;

    (void)rest;
    if (!cluster_is_plain_read(call))
        return;
    top = xreallocarray(NULL, SHOWN_MAX, sizeof(*top));
    count = service_top_writers(call->op.service, SHOWN_MAX, top);
    list = json_array();
    for (size_t i = 0; i < count; i++)
        json_array_append_new(list, writer_json(call->op.service, &top[i]));
    free(top);
    reply_json(call, json_pack("{so}", "writers", list));
}
