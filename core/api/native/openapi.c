/* GET /openapi.json: the files of core/api/openapi, merged into one document. */
#include "api/rest/routes.h"

#include "api/rest/embedded.h"
#include "base/assert.h"
#include "base/mem.h"
#include "base/siphash.h"

static json_t *merge_parts(void)
{
    json_t *document =
        json_pack("{s:s, s:{s:s}}", "openapi", "3.1.0", "info", "version", PACKAGE_VERSION);

    for (const struct embedded_file *file = embedded_openapi; file->name != NULL; file++) {
        json_t *part = json_loadb((const char *)file->data, file->len, 0, NULL);
        int failed = json_object_update_recursive(document, part);

        dkv_assert(failed == 0);
        json_decref(part);
    }
    return document;
}

/* The text follows the struct in the same allocation. */
static struct embedded_file *make_file(void)
{
    static const uint64_t key[2];
    json_t *document = merge_parts();
    size_t len = json_dumpb(document, NULL, 0, JSON_COMPACT);
    struct embedded_file *file = xmalloc(sizeof(*file) + len);
    unsigned char *text = (unsigned char *)(file + 1);
    uint64_t hash[2];

    (void)json_dumpb(document, (char *)text, len, JSON_COMPACT);
    json_decref(document);
    siphash13_wide(text, len, key, hash);
    *file = (struct embedded_file){"openapi.json", text, len, (uint32_t)hash[0], NULL, 0};
    return file;
}

void route_openapi(struct call *call, struct dkv_slice rest)
{
    (void)rest;
    if (call->api->openapi == NULL)
        call->api->openapi = make_file();
    embedded_reply(call, call->api->openapi);
}
