/* Decompression of gRPC messages.  Any thread. */
#ifndef API_ETCD_WIRE_GZIP_H
#define API_ETCD_WIRE_GZIP_H

#include "base/buf.h"

/* Fills an empty buffer, which the caller frees also after an error.  DKV_ETOOBIG as soon as it has
 * more than len_max bytes; ETCD_EBAD_GZIP; DKV_ENOMEM. */
int gzip_inflate(struct dkv_slice compressed, size_t len_max, struct buf *to);

#endif
