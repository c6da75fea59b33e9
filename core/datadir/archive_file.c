#include "datadir/archive_file.h"

#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <xxhash.h>

#include "base/hex.h"
#include "datadir/internal.h"

#define FILE_NAME "ARCHIVE"
#define HEX       " %016" PRIx64

enum { TEXT_SIZE = 160, ID_DIGITS = 32 };

static uint64_t hash_url(const char *url, uint64_t seed)
{
    size_t len = strlen(url);

    while (len > 0 && url[len - 1] == '/')
        len--;
    return XXH3_64bits_withSeed(url, len, seed);
}

uint64_t archive_file_bucket(const char *url, const char *endpoint)
{
    return hash_url(url, hash_url(endpoint, 0));
}

static uint64_t hash_machine_id(void)
{
    char id[ID_DIGITS];
    int fd = open("/etc/machine-id", O_RDONLY | O_CLOEXEC);
    ssize_t len;

    if (fd < 0)
        return 0;
    len = read(fd, id, sizeof(id));
    (void)close(fd);
    return len > 0 ? XXH3_64bits(id, (size_t)len) : 0;
}

/* An inode number alone may come again on another disk. Older versions of musl lack statx. */
static uint64_t birth_time_ns(const char *path)
{
#ifdef STATX_BTIME
    struct statx file;

    if (statx(AT_FDCWD, path, 0, STATX_BTIME, &file) == 0 && (file.stx_mask & STATX_BTIME) != 0)
        return (uint64_t)file.stx_btime.tv_sec * 1000000000 + file.stx_btime.tv_nsec;
#endif
    (void)path;
    return 0;
}

/* LOCK is never replaced. Its device is left out, because that number can change in a reboot. */
uint64_t archive_file_location(const char *data_dir)
{
    uint64_t facts[2];
    char path[PATH_MAX];
    struct stat lock;

    (void)snprintf(path, sizeof(path), "%s/LOCK", data_dir);
    facts[0] = stat(path, &lock) == 0 ? lock.st_ino : 0;
    facts[1] = birth_time_ns(path);
    return XXH3_64bits_withSeed(facts, sizeof(facts), hash_machine_id());
}

static void format(const struct archive_file *f, char text_out[TEXT_SIZE])
{
    size_t len = ID_DIGITS;

    (void)hex_format(f->timeline, sizeof(f->timeline), text_out);
    len += (size_t)snprintf(text_out + len, TEXT_SIZE - len, HEX HEX HEX HEX HEX " %d", f->claim,
                            f->nonce, f->index, f->bucket, f->location, f->has_stopped);
    (void)snprintf(text_out + len, TEXT_SIZE - len, HEX "\n", XXH3_64bits(text_out, len));
}

/* Only a text that would be written back byte for byte is accepted. */
static bool parse(const char *text, struct archive_file *f)
{
    char again[TEXT_SIZE], *rest;

    if (strlen(text) < ID_DIGITS || !hex_parse(text, sizeof(f->timeline), f->timeline))
        return false;
    f->claim = strtoull(text + ID_DIGITS, &rest, 16);
    f->nonce = strtoull(rest, &rest, 16);
    f->index = strtoull(rest, &rest, 16);
    f->bucket = strtoull(rest, &rest, 16);
    f->location = strtoull(rest, &rest, 16);
    f->has_stopped = strtoull(rest, NULL, 16) != 0;
    format(f, again);
    return strcmp(text, again) == 0;
}

int archive_file_read(struct fs *fs, uint64_t bucket, struct archive_file *file_out)
{
    char text[TEXT_SIZE];
    int status = datadir__read_text(fs, FILE_NAME, text, sizeof(text));

    if (status == DKV_ETOOBIG || (status == DKV_OK && !parse(text, file_out)))
        return DKV_ECORRUPT;
    return status == DKV_OK && file_out->bucket != bucket ? DKV_ENOENT : status;
}

int archive_file_write(struct fs *fs, const struct archive_file *file)
{
    char text[TEXT_SIZE];

    format(file, text);
    return datadir__write_text(fs, FILE_NAME, text);
}
