#include "cli/files/tar.h"

#include <ctype.h>
#include <stdbool.h>
#include <string.h>

#include "base/assert.h"

enum { BLOCK = 512 };

struct header {
    char name[100], mode[8], uid[8], gid[8], size[12], time[12], checksum[8], type;
    char link[100], magic[6], version[2], owners[80], prefix[155], unused[12];
};

_Static_assert(sizeof(struct header) == BLOCK, "a header is one block");

static void add_part(char *to, size_t size, const char *part)
{
    size_t len = strlen(to);

    if (len > 0 && part[0] != '\0')
        to[len++] = '/';
    for (size_t i = 0; part[i] != '\0' && len + 2 < size; i++) {
        bool is_safe =
            isalnum((unsigned char)part[i]) || part[i] == '-' || (part[i] == '.' && i > 0);

        to[len++] = (char)(is_safe ? part[i] : '_');
    }
}

static void set_octal(char *field, size_t size, uint64_t value)
{
    for (size_t i = size - 1; i-- > 0; value /= 8)
        field[i] = (char)('0' + value % 8);
    dkv_assert(value == 0);
}

static void add_zeros(struct buf *to, size_t len)
{
    memset(buf_reserve(to, len), 0, len);
    to->len += len;
}

void tar_add(struct buf *to, const char *const path[3], struct dkv_slice content, int64_t time_s)
{
    struct header header = {.mode = "0000600",
                            .uid = "0000000",
                            .gid = "0000000",
                            .type = '0',
                            .magic = "ustar",
                            .version = {'0', '0'}};
    uint64_t sum = 0;

    add_part(header.prefix, sizeof(header.prefix), path[0]);
    add_part(header.prefix, sizeof(header.prefix), path[1]);
    add_part(header.name, sizeof(header.name), path[2]);
    set_octal(header.size, sizeof(header.size), content.len);
    set_octal(header.time, sizeof(header.time), (uint64_t)time_s % (UINT64_C(1) << 33));
    memset(header.checksum, ' ', sizeof(header.checksum));
    for (size_t i = 0; i < sizeof(header); i++)
        sum += ((const uint8_t *)&header)[i];
    set_octal(header.checksum, sizeof(header.checksum), sum);
    buf_add(to, &header, sizeof(header));
    buf_add(to, content.data, content.len);
    add_zeros(to, (BLOCK - content.len % BLOCK) % BLOCK);
}

void tar_end(struct buf *to)
{
    add_zeros(to, 2 * BLOCK);
}
