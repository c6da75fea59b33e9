#include "base/compress.h"

#include <zstd.h>

enum { LEVEL = 1, SAVED_SHARE = 8 };

/* So many random bytes have about 162 distinct values, and text has fewer than 100. */
enum { SAMPLES = 256, DISTINCT_MAX = 140 };

bool compress_may_pay(struct dkv_slice content)
{
    const uint8_t *bytes = content.data;
    bool is_seen[UINT8_MAX + 1] = {false};
    unsigned distinct = 0;

    if (content.len < SAMPLES)
        return false;
    for (uint64_t i = 0; i < SAMPLES; i++) {
        uint8_t byte = bytes[i * content.len / SAMPLES];

        distinct += !is_seen[byte];
        is_seen[byte] = true;
    }
    return distinct <= DISTINCT_MAX;
}

/* Not every storage has checksums of its own. */
static ZSTD_CCtx *new_context(void)
{
    ZSTD_CCtx *context = ZSTD_createCCtx();

    if (context != NULL) {
        (void)ZSTD_CCtx_setParameter(context, ZSTD_c_compressionLevel, LEVEL);
        (void)ZSTD_CCtx_setParameter(context, ZSTD_c_checksumFlag, 1);
    }
    return context;
}

bool compressor_run(struct compressor *c, struct dkv_slice content)
{
    size_t len = ZSTD_compressBound(content.len);

    buf_reset(&c->frame);
    if (c->context == NULL)
        c->context = new_context();
    if (c->context == NULL)
        return false;
    len = ZSTD_compress2(c->context, buf_reserve(&c->frame, len), len, content.data, content.len);
    if (ZSTD_isError(len) || len > content.len - content.len / SAVED_SHARE)
        return false;
    c->frame.len = len;
    return true;
}

void compressor_fini(struct compressor *c)
{
    (void)ZSTD_freeCCtx(c->context);
    c->context = NULL;
    buf_fini(&c->frame);
}

size_t compress_content_len(struct dkv_slice frame, size_t max)
{
    /* An unknown size and an error are both near the largest number. */
    unsigned long long len = ZSTD_getFrameContentSize(frame.data, frame.len);

    if (len > max)
        return 0;
    return (size_t)len;
}

int decompressor_run(struct decompressor *d, struct dkv_slice frame, size_t max)
{
    size_t len = compress_content_len(frame, max);

    buf_reset(&d->content);
    if (len == 0)
        return DKV_ECORRUPT;
    if (d->context == NULL)
        d->context = ZSTD_createDCtx();
    if (d->context == NULL)
        return DKV_ENOMEM;
    if (ZSTD_decompressDCtx(d->context, buf_reserve(&d->content, len), len, frame.data,
                            frame.len) != len)
        return DKV_ECORRUPT;
    d->content.len = len;
    return DKV_OK;
}

void decompressor_fini(struct decompressor *d)
{
    (void)ZSTD_freeDCtx(d->context);
    d->context = NULL;
    buf_fini(&d->content);
}
