#include "api/etcd/wire/page.h"

#include "api/etcd/wire/rpc.h"
#include "http/http.h"

enum { EXCLUDED_MAX = 16 };

struct dkv_slice page_url(struct dkv_slice path)
{
    if (slice_begins_with(path, "/livez/"))
        path.len = strlen("/livez");
    else if (slice_begins_with(path, "/readyz/"))
        path.len = strlen("/readyz");
    else if (!slice_is(path, "/livez") && !slice_is(path, "/readyz") &&
             !slice_is(path, "/health") && !slice_is(path, "/version"))
        path.len = 0;
    return path;
}

void page_read_request(struct dkv_slice path, struct dkv_slice query, struct buf *to)
{
    Pb__PageRequest request = PB__PAGE_REQUEST__INIT;
    ProtobufCBinaryData excluded[EXCLUDED_MAX];
    size_t check_at = page_url(path).len + 1;
    uint8_t prefix[RPC_PREFIX_BYTES];
    struct dkv_slice name, value;

    if (path.len > check_at)
        request.check = message_bytes(
            (struct dkv_slice){(const char *)path.data + check_at, path.len - check_at});
    request.exclude = excluded;
    while (http_query_next(&query, &name, &value)) {
        if (http_query_is(name, "verbose"))
            request.verbose = true;
        else if (http_query_is(name, "serializable"))
            request.serializable = http_query_is(value, "true");
        else if (http_query_is(name, "exclude") && value.len > 0 &&
                 request.n_exclude < EXCLUDED_MAX)
            excluded[request.n_exclude++] = message_bytes(value);
    }
    rpc_put_prefix(prefix, protobuf_c_message_get_packed_size(&request.base));
    buf_add(to, prefix, sizeof(prefix));
    message_add_to_buf(to, &request);
}
