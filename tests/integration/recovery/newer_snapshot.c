/* newer_snapshot FILE: makes a snapshot file one of format 9, its header's checksum included. */
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>
#include <xxhash.h>

#include "base/codec.h"

int main(int argc, char **argv)
{
    static uint8_t header[64 << 10];
    int fd = argc == 2 ? open(argv[1], O_RDWR) : -1;
    ssize_t got = fd < 0 ? -1 : pread(fd, header, sizeof(header), 0);
    uint32_t len = got < 16 ? 0 : get_u32(header + 12);

    if (len < 16 || len > (size_t)got) {
        fprintf(stderr, "usage: newer_snapshot FILE, which is a snapshot\n");
        return 64;
    }
    put_u16(header + 8, 9);
    put_u64(header + len - 8, XXH3_64bits(header, len - 8));
    return pwrite(fd, header, len, 0) == (ssize_t)len && close(fd) == 0 ? 0 : 74;
}
