/* Writes bytes as hexadecimal digits. Any thread, for the daemon and for plugins. */
#ifndef COMMON_HEX_H
#define COMMON_HEX_H

#include <stddef.h>
#include <stdint.h>

/* Writes 2 * len digits in lower case and a NUL.  Returns text_out. */
static inline char *hex_format(const uint8_t *bytes, size_t len, char *text_out)
{
    for (size_t i = 0; i < 2 * len; i++)
        text_out[i] = "0123456789abcdef"[bytes[i / 2] >> (i % 2 == 0 ? 4 : 0) & 15];
    text_out[2 * len] = '\0';
    return text_out;
}

#endif
