/* The gateway's pages: probes and /version, which take GET and a query in place of JSON.  Pure. */
#ifndef API_ETCD_WIRE_PAGE_H
#define API_ETCD_WIRE_PAGE_H

#include "base/buf.h"

/* The part of the path that names the page's method; empty if it is no page. */
struct dkv_slice page_url(struct dkv_slice path);
/* Appends a PageRequest as a gRPC message.  Unknown parameters are ignored. */
void page_read_request(struct dkv_slice path, struct dkv_slice query, struct buf *to);

#endif
