/* Takes an input apart from its front.  Behind its end come zeros and empty pieces. */
#ifndef TESTS_FUZZ_INPUT_H
#define TESTS_FUZZ_INPUT_H

#include <stdint.h>

#include "dkv/types.h"

static inline struct dkv_slice input_take(struct dkv_slice *input, size_t len)
{
    struct dkv_slice piece = {input->data, len < input->len ? len : input->len};

    *input = (struct dkv_slice){(const uint8_t *)input->data + piece.len, input->len - piece.len};
    return piece;
}

static inline uint8_t input_byte(struct dkv_slice *input)
{
    return input->len == 0 ? 0 : *(const uint8_t *)input_take(input, 1).data;
}

/* A byte with a length, and so many bytes. */
static inline struct dkv_slice input_piece(struct dkv_slice *input)
{
    size_t len = input_byte(input);

    return input_take(input, len);
}

#endif
