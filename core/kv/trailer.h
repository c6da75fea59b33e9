/* The trailer of a command, which says who wrote it and when.  Any thread.
 *
 *   command | [name | u8 length] | [u48 time] | u8 flags
 *
 * A command with a trailer has version 5 or 6, and KV_HAS_TRAILER in its op's byte.  The flags keep
 * the version that it has without, so the trailer can be dropped while a member cannot read it. */
#ifndef KV_TRAILER_H
#define KV_TRAILER_H

#include <stdbool.h>
#include <stdint.h>

#include "dkv/types.h"

struct blob;

enum { KV_WRITER_BYTES_MAX = 255, KV_TRAILER_BYTES_MAX = KV_WRITER_BYTES_MAX + 8 };

#define KV_TIME_MS_MAX ((UINT64_C(1) << 48) - 1)

struct kv_trailer {
    struct dkv_slice writer; /* empty: none */
    bool has_time;           /* Without it, the command has the time of the entry before it. */
    uint64_t time_ms;        /* since 1970; 0: the leader does not know */
};

/* Gives the trailer, which may be empty, and the length and version of the command without it.
 * Borrows from data.  False: it is malformed. */
bool kv_trailer_split(const void *data, size_t len, struct kv_trailer *trailer_out, size_t *len_out,
                      unsigned *version_out);

/* These take the reference to a valid command, and give one to the result.  A shared blob is copied.
 * An empty name removes the writer. */
void kv_command_set_writer(struct blob **command, struct dkv_slice name);
void kv_command_set_time(struct blob **command, uint64_t time_ms);
void kv_command_clear_time(struct blob **command);

/* Raises the version that the command has without its trailer. */
void kv_command_require_version(struct blob *command, unsigned version);

#endif
