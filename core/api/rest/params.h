/* Private to core/api: numbers, durations, lease ids and idempotency keys as clients write them.
 *
 * The params_take functions read the call's query or headers.  For a bad value they answer 400,
 * which frees the call, and return false. */
#ifndef API_REST_PARAMS_H
#define API_REST_PARAMS_H

#include "api/rest/call.h"

enum { PARAMS_LEASE_TEXT_SIZE = 17 };

/* Each returns NULL, or what is wrong, worded to follow the quoted text. */
const char *params_parse_duration(struct dkv_slice text, uint64_t *ms_out);
const char *params_parse_ttl(struct dkv_slice text, uint64_t *ms_out);
const char *params_parse_lease(struct dkv_slice text, uint64_t *lease_out);

/* Returns `text`. */
const char *params_format_lease(uint64_t lease, char text[PARAMS_LEASE_TEXT_SIZE]);

/* The precision for "%.*s" that quotes a client's text in a problem document. */
static inline int params_quoted_len(struct dkv_slice text)
{
    return text.len < 40 ? (int)text.len : 40;
}

/* An absent parameter gives 0 in all of these. */
bool params_take_duration(struct call *call, const char *name, uint64_t max_ms, uint64_t *ms_out);
bool params_take_number(struct call *call, const char *name, uint64_t *number_out,
                        bool *is_there_out);
bool params_take_switch(struct call *call, const char *name, bool *is_on_out);
bool params_take_lease_id(struct call *call, const char *name, uint64_t *lease_out);
bool params_take_ttl(struct call *call, uint64_t *ttl_ms_out);
/* ?locks=end. */
bool params_take_locks(struct call *call, bool *ends_locks_out);
/* ?lease= or ?ttl=, but not both. */
bool params_take_lease(struct call *call, uint64_t *lease_out, uint64_t *ttl_ms_out);

/* A signed number of 64 bits.  It stays as it is if the parameter is absent. */
bool params_take_integer(struct call *call, const char *name, int64_t *number);

/* ?limit= of a page, which is `max` if absent. */
bool params_take_limit(struct call *call, uint64_t max, uint64_t *limit_out);
/* ?prefix=, and ?after= or ?after_b64=, of a page of keys. */
bool params_take_bounds(struct call *call, struct buf *prefix_out, struct buf *after_out);

/* Appends the bytes of a parameter in base64.  False, without an answer, if it has none. */
bool params_decode_base64(const struct call *call, const char *name, struct buf *to);

/* Borrows from the request, and is empty without the header.  "a" and a are the same key. */
bool params_take_idempotency_key(struct call *call, struct dkv_slice *key_out);

#endif
