/* Values that are numbers: a signed 64-bit integer in decimal, as an add writes it, and optionally
 * a final line feed.  These rules are part of the replicated format.  Pure; any thread. */
#ifndef KV_NUMBER_H
#define KV_NUMBER_H

#include "kv/record.h"

enum { KV_NUMBER_BYTES_MAX = 20, KV_NUMBER_TEXT_SIZE = KV_NUMBER_BYTES_MAX + 1 };

/* False for any other spelling, such as "007", "+5", "-0" and "". */
bool kv_number_parse(struct dkv_slice text, int64_t *number_out);
/* The same for a key, whose record is NULL if it is absent.  That counts as 0. */
bool kv_number_of_record(const struct kv_record *record, int64_t *number_out);
/* Writes into `to`, and gives a slice of it. */
struct dkv_slice kv_number_format(char to[KV_NUMBER_TEXT_SIZE], int64_t number);

/* The bounds are inclusive, and apply to the sum. */
struct kv_addition {
    int64_t by, min, max;
};

static inline struct kv_addition kv_addition_unbounded(int64_t by)
{
    return (struct kv_addition){by, INT64_MIN, INT64_MAX};
}

/* False if the sum overflows or passes a bound. */
bool kv_addition_apply(const struct kv_addition *addition, int64_t number, int64_t *sum_out);

#endif
