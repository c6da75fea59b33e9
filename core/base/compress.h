/* zstd frames with a checksum.  Each object starts zeroed, allocates at its first use,
 * and belongs to one thread at a time. */
#ifndef BASE_COMPRESS_H
#define BASE_COMPRESS_H

#include <stdbool.h>

#include "base/buf.h"

struct compressor {
    struct ZSTD_CCtx_s *context;
    struct buf frame;
};

struct decompressor {
    struct ZSTD_DCtx_s *context;
    struct buf content;
};

/* False if a sample looks like encrypted or compressed data. */
bool compress_may_pay(struct dkv_slice content);

/* Replaces c->frame.  False: it would save less than an eighth, or memory is out. */
bool compressor_run(struct compressor *c, struct dkv_slice content);
void compressor_fini(struct compressor *c);

/* The length that a frame states for its content; 0 if it states none, or more than `max`. */
size_t compress_content_len(struct dkv_slice frame, size_t max);

/* Replaces d->content.  DKV_ENOMEM, or DKV_ECORRUPT unless the frame has 1 to `max` bytes. */
int decompressor_run(struct decompressor *d, struct dkv_slice frame, size_t max);
void decompressor_fini(struct decompressor *d);

#endif
