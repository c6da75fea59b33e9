#ifndef BASE_UTF8_H
#define BASE_UTF8_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* How many of the `left` bytes at `text`, at least one, are its first character in UTF-8 (RFC 3629:
 * no surrogates, nothing overlong); 0 if they begin with none. */
size_t utf8_len(const void *text, size_t left);
/* The code point of a character whose length utf8_len has given. */
uint32_t utf8_decode(const uint8_t *at, size_t len);
/* Writes a code point in up to four bytes, and returns their number. */
size_t utf8_encode(uint32_t code, uint8_t *bytes_out);
/* Whether it controls a terminal, breaks a line, or changes the direction of the text. */
bool utf8_is_harmful(uint32_t code);

#endif
