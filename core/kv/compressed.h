/* A put or a transaction as a leader of release 0.5 may log it.  Any thread.
 *
 *   u8 version (5) | u8 KV_OP_COMPRESSED | zstd frame of the command | trailer with the time
 *
 * Only log entries have this form, so kv_command_decode refuses it. */
#ifndef KV_COMPRESSED_H
#define KV_COMPRESSED_H

#include "base/compress.h"
#include "kv/command.h"

enum {
    KV_OP_COMPRESSED = 63,              /* beyond enum kv_op */
    KV_COMPRESSED_BYTES_MAX = 512 << 10 /* of the command inside */
};

/* The length of the command in a compressed entry; 0 for any other entry. */
size_t kv_entry_decompressed_len(const void *data, size_t len);

/* Decodes a log entry of either form, and borrows from it and from `d`.  The content of `d` is empty
 * if the entry is not compressed.  DKV_ECORRUPT or DKV_ENOMEM. */
int kv_entry_decode(struct decompressor *d, const void *data, size_t len,
                    struct kv_command *command_out);

#endif
