#include "base/utf8.h"

size_t utf8_encode(uint32_t code, uint8_t *bytes_out)
{
    static const uint8_t lead[] = {0x00, 0xc0, 0xe0, 0xf0};
    size_t more = (size_t)(code >= 0x80) + (code >= 0x800) + (code >= 0x10000);

    for (size_t i = more; i > 0; i--, code >>= 6)
        bytes_out[i] = (uint8_t)(0x80 | (code & 0x3f));
    bytes_out[0] = (uint8_t)(lead[more] | code);
    return more + 1;
}
