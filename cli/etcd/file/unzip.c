#include "cli/etcd/file/unzip.h"

#include "cli/exit.h"
#include "cli/term/term.h"

#ifdef HAVE_ETCD

#include <errno.h>
#include <zlib.h>

#include "base/assert.h"
#include "base/codec.h"
#include "cli/files/backup_file.h"
#include "cli/term/progress.h"

enum { PIECE_BYTES = 256 << 10 };

static bool read_at(FILE *zip, off_t offset, int whence, void *to, size_t len)
{
    return fseeko(zip, offset, whence) == 0 && fread(to, len, 1, zip) == 1;
}

static int refuse(FILE *zip, const char *name, const char *why)
{
    if (ferror(zip))
        return say_error(CTL_FAILED, "cannot read %s: %s", name, strerror(errno));
    return say_error(CTL_FAILED, "the zip file %s %s", name, why);
}

/* Only the last record tells how many entries there are.  Zip64 has it too, with a count of 65535. */
static int check_end(FILE *zip, const char *name)
{
    enum { ENTRIES = 10, END_BYTES = 22 };
    uint8_t end[END_BYTES];

    if (!read_at(zip, -END_BYTES, SEEK_END, end, sizeof(end)) || memcmp(end, "PK\5\6", 4) != 0)
        return refuse(zip, name, "is truncated, or has a comment; copy it again, or unpack it");
    if (get_u16(end + ENTRIES) != 1 && get_u16(end + ENTRIES) != UINT16_MAX)
        return refuse(zip, name, "has several files; unpack the snapshot first");
    return CTL_OK;
}

/* False if the data is malformed or cannot be written. */
static bool inflate_all(z_stream *stream, FILE *zip, FILE *to, uLong *crc)
{
    struct buf in = {0}, out = {0};
    struct progress progress;
    int status = Z_OK;

    progress_start(&progress, "Unpacking", NULL, 0);
    while (status == Z_OK && !ferror(to)) {
        if (stream->avail_in == 0) {
            stream->next_in = buf_reserve(&in, PIECE_BYTES);
            stream->avail_in = (uInt)fread(in.data, 1, PIECE_BYTES, zip);
        }
        stream->next_out = buf_reserve(&out, PIECE_BYTES);
        stream->avail_out = PIECE_BYTES;
        status = inflate(stream, Z_NO_FLUSH);
        *crc = crc32(*crc, out.data, PIECE_BYTES - stream->avail_out);
        progress_update(&progress, stream->total_out);
        (void)fwrite(out.data, 1, PIECE_BYTES - stream->avail_out, to);
    }
    (void)progress_finish(&progress);
    buf_fini(&in);
    buf_fini(&out);
    return status == Z_STREAM_END;
}

/* A writer that cannot seek puts the checksum behind the data, mostly with a signature. */
static bool descriptor_has_crc(FILE *zip, off_t offset, uLong crc)
{
    uint8_t descriptor[8];

    return read_at(zip, offset, SEEK_SET, descriptor, sizeof(descriptor)) &&
           get_u32(descriptor + (memcmp(descriptor, "PK\7\10", 4) == 0 ? 4 : 0)) == crc;
}

int unzip(FILE *zip, const char *name, FILE *to)
{
    enum { FLAGS = 6, METHOD = 8, CRC = 14, NAME_LEN = 26, EXTRA_LEN = 28, HEADER_BYTES = 30 };
    enum { IS_ENCRYPTED = 1, HAS_DESCRIPTOR = 8 };
    uint8_t header[HEADER_BYTES];
    z_stream stream = {0};
    uLong crc = 0;
    off_t start;
    bool is_intact;
    int status, exit = check_end(zip, name);

    if (exit != CTL_OK)
        return exit;
    if (!read_at(zip, 0, SEEK_SET, header, sizeof(header)) || (header[FLAGS] & IS_ENCRYPTED) != 0 ||
        get_u16(header + METHOD) != Z_DEFLATED)
        return refuse(zip, name, "is encrypted, or not deflated; unpack it first");
    start = HEADER_BYTES + get_u16(header + NAME_LEN) + get_u16(header + EXTRA_LEN);
    status = inflateInit2(&stream, -MAX_WBITS);
    dkv_assert(status == Z_OK); /* It fails only where xmalloc would. */
    is_intact = fseeko(zip, start, SEEK_SET) == 0 && inflate_all(&stream, zip, to, &crc) &&
                ((header[FLAGS] & HAS_DESCRIPTOR) != 0
                     ? descriptor_has_crc(zip, start + (off_t)stream.total_in, crc)
                     : get_u32(header + CRC) == crc);
    (void)inflateEnd(&stream);
    if (ferror(to) || fflush(to) != 0)
        return backup_file_refuse_copy(name);
    return is_intact ? CTL_OK : refuse(zip, name, "is corrupted");
}

#else

int unzip(FILE *zip, const char *name, FILE *to)
{
    (void)zip, (void)to;
    return say_error(CTL_FAILED, "%s is a zip file, and this build has no zlib; unpack it first",
                     name);
}

#endif
