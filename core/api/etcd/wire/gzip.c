#include "api/etcd/wire/gzip.h"

#define ZLIB_CONST
#include <zlib.h>

#include "base/assert.h"
#include "base/status.h"

enum { GZIP_WINDOW_BITS = 16 + MAX_WBITS, STEP_BYTES = 32 << 10 };

int gzip_inflate(struct dkv_slice compressed, size_t len_max, struct buf *to)
{
    z_stream stream = {.next_in = compressed.data, .avail_in = (uInt)compressed.len};
    int result = inflateInit2(&stream, GZIP_WINDOW_BITS);

    dkv_assert(to->len == 0 && stream.avail_in == compressed.len);
    while (result == Z_OK && to->len <= len_max) {
        stream.next_out = buf_reserve(to, STEP_BYTES);
        stream.avail_out = STEP_BYTES;
        result = inflate(&stream, Z_NO_FLUSH);
        to->len += STEP_BYTES - stream.avail_out;
        /* gzip allows several members in a row. */
        if (result == Z_STREAM_END && stream.avail_in > 0)
            result = inflateReset(&stream);
    }
    (void)inflateEnd(&stream);
    if (to->len > len_max)
        return DKV_ETOOBIG;
    if (result == Z_MEM_ERROR)
        return DKV_ENOMEM;
    return result == Z_STREAM_END ? DKV_OK : ETCD_EBAD_GZIP;
}
