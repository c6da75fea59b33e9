#include "cli/files/spool.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/assert.h"
#include "cli/files/stream.h"
#include "cli/term/term.h"

void spool_record_fini(struct spool_record *record)
{
    buf_fini(&record->key);
    buf_fini(&record->value);
}

const char *spool_directory(void)
{
    const char *directory = getenv("TMPDIR");

    return directory != NULL && directory[0] != '\0' ? directory : "/var/tmp";
}

FILE *spool_open(void)
{
    char path[PATH_MAX];
    FILE *spool;
    int fd;

    snprintf(path, sizeof(path), "%s/dkvctl.XXXXXX", spool_directory());
    fd = mkostemp(path, O_CLOEXEC);
    if (fd < 0)
        return NULL;
    unlink(path);
    /* A limit on the size of files then gives an error that can be explained. */
    (void)signal(SIGXFSZ, SIG_IGN);
    spool = fdopen(fd, "w+");
    if (spool == NULL)
        close(fd);
    return spool;
}

static bool write_field(FILE *spool, struct dkv_slice bytes)
{
    uint32_t len = (uint32_t)bytes.len;

    dkv_assert(len == bytes.len);
    return fwrite(&len, sizeof(len), 1, spool) == 1 &&
           (len == 0 || fwrite(bytes.data, len, 1, spool) == 1);
}

bool spool_write(FILE *spool, struct dkv_slice key, struct dkv_slice value, uint64_t line,
                 uint64_t ttl_ms)
{
    return write_field(spool, key) && write_field(spool, value) &&
           fwrite(&line, sizeof(line), 1, spool) == 1 &&
           fwrite(&ttl_ms, sizeof(ttl_ms), 1, spool) == 1;
}

bool spool_rewind(FILE *spool)
{
    return fflush(spool) == 0 && fseek(spool, 0, SEEK_SET) == 0;
}

static bool read_field(FILE *spool, struct buf *to)
{
    uint32_t len;

    buf_reset(to);
    if (fread(&len, sizeof(len), 1, spool) != 1)
        return false;
    to->len = fread(buf_reserve(to, len), 1, len, spool);
    return to->len == len;
}

bool spool_read(FILE *spool, struct spool_record *record)
{
    if (read_field(spool, &record->key) && read_field(spool, &record->value) &&
        fread(&record->line, sizeof(record->line), 1, spool) == 1 &&
        fread(&record->ttl_ms, sizeof(record->ttl_ms), 1, spool) == 1)
        return true;
    if (!ferror(spool))
        errno = EIO;
    return false;
}

void spool_close(FILE *spool)
{
    if (spool != NULL)
        (void)fclose(spool);
}

struct spool_failure spool_describe(const char *what)
{
    struct spool_failure failure;

    (void)snprintf(failure.text, sizeof(failure.text),
                   "cannot keep %s in %s: %s; set TMPDIR to another directory", what,
                   spool_directory(), strerror(errno));
    return failure;
}

int spool_report(const char *what)
{
    int exit = exit_of_errno(errno);

    return say_error(exit, "%s", spool_describe(what).text);
}
