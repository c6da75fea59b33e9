/* Bytes as hexadecimal digits.  Pure functions; any thread. */
#ifndef BASE_HEX_H
#define BASE_HEX_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/hex.h"

/* Reads 2 * len digits in lower case, and nothing after the first byte that is none. */
static inline bool hex_parse(const char *text, size_t len, uint8_t *bytes_out)
{
    for (size_t i = 0; i < 2 * len; i++) {
        bool is_letter = text[i] >= 'a' && text[i] <= 'f';
        int digit = is_letter ? text[i] - 'a' + 10 : text[i] - '0';

        if (!is_letter && (digit < 0 || digit > 9))
            return false;
        bytes_out[i / 2] = (uint8_t)(i % 2 == 0 ? digit << 4 : bytes_out[i / 2] | digit);
    }
    return true;
}

#endif
