#include "cli/etcd/file/convert.h"

#include <errno.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/slice.h"
#include "cli/ctl/ctl.h"
#include "cli/etcd/file/hash.h"
#include "cli/etcd/file/unzip.h"
#include "cli/etcd/file/wal.h"
#include "cli/files/backup_file.h"
#include "cli/files/spool.h"
#include "cli/files/stream.h"

struct conversion {
    struct bolt bolt;
    struct buckets_meta meta;
    struct etcd_backup backup;
    struct buf users;
};

/* --- the database --- */

static int read_content(struct conversion *c)
{
    int exit = buckets_read_users(&c->bolt, &c->users);

    return exit == CTL_OK ? buckets_copy_keys(&c->bolt, c->meta.compacted, &c->backup) : exit;
}

static int read_snapshot(struct conversion *c)
{
    struct hash_check hash;
    int exit;

    hash_check_start(&hash, &c->bolt);
    exit = buckets_read_meta(&c->bolt, &c->meta);
    if (exit == CTL_OK)
        exit = read_content(c);
    return hash_check_finish(&hash) == CTL_OK ? exit : CTL_FAILED;
}

static int read_member(struct conversion *c)
{
    int exit = buckets_read_meta(&c->bolt, &c->meta);

    if (exit == CTL_OK)
        exit = etcd_wal_check(c->bolt.name, &c->meta);
    if (exit == CTL_OK)
        exit = read_content(c);
    if (exit == CTL_OK)
        say_warning(
            "%s is a member's database: it has no hash that would reveal a corrupted value, "
            "and no writes that only other members got",
            c->bolt.name);
    return exit;
}

static int read_database(struct conversion *c)
{
    uint64_t trailer = c->bolt.size % c->bolt.page_size;

    if (trailer == HASH_CHECK_BYTES)
        return read_snapshot(c);
    if (trailer == 0)
        return read_member(c);
    if (trailer < HASH_CHECK_BYTES)
        return say_error(CTL_FAILED, "%s is truncated: it ends within its hash; copy it again",
                         c->bolt.name);
    return bolt_refuse(&c->bolt, "an end that is neither a page nor a hash",
                       c->bolt.size - trailer);
}

static int convert(FILE *file, const char *name, const struct etcd_backup_config *config)
{
    struct conversion c = {.backup.config = config};
    int exit = bolt_open(&c.bolt, fileno(file), name);

    if (exit == CTL_OK)
        exit = read_database(&c);
    if (exit == CTL_OK)
        exit = etcd_backup_end_keys(&c.backup);
    if (exit == CTL_OK)
        exit = etcd_backup_end(&c.backup, slice_of_buf(&c.users));
    etcd_backup_fini(&c.backup);
    buf_fini(&c.users);
    return exit;
}

/* --- pipes and zip files, which allow no random access --- */

static int copy_stream(FILE *from, const char *name, FILE *to)
{
    char piece[BUFSIZ];

    while (!feof(from)) {
        size_t len = fread(piece, 1, sizeof(piece), from);

        if (ferror(from))
            return say_error(CTL_FAILED, "cannot read %s: %s", name, strerror(errno));
        if (fwrite(piece, 1, len, to) != len)
            return backup_file_refuse_copy(name);
    }
    return fflush(to) == 0 ? CTL_OK : backup_file_refuse_copy(name);
}

static int convert_seekable(FILE *file, const char *name, const struct etcd_backup_config *config)
{
    char magic[sizeof(UNZIP_MAGIC)] = "";
    FILE *spool;
    int exit;

    if (pread(fileno(file), magic, sizeof(magic) - 1, 0) < 0 || strcmp(magic, UNZIP_MAGIC) != 0)
        return convert(file, name, config);
    spool = spool_open();
    if (spool == NULL)
        return backup_file_refuse_copy(name);
    exit = unzip(file, name, spool);
    if (exit == CTL_OK)
        exit = convert(spool, name, config);
    (void)fclose(spool);
    return exit;
}

static int convert_stream(FILE *file, const char *name, const struct etcd_backup_config *config)
{
    FILE *spool = spool_open();
    int exit;

    if (spool == NULL)
        return backup_file_refuse_copy(name);
    exit = copy_stream(file, name, spool);
    if (exit == CTL_OK)
        exit = convert_seekable(spool, name, config);
    (void)fclose(spool);
    return exit;
}

int convert_etcd_file(FILE *file, const char *path, const struct etcd_backup_config *config)
{
    const char *name = input_name(path);
    struct stat facts;

    if (fstat(fileno(file), &facts) == 0 && S_ISDIR(facts.st_mode))
        return say_error(CTL_USAGE, "%s is a directory; name a snapshot, or etcd's member/snap/db",
                         name);
    if (lseek(fileno(file), 0, SEEK_CUR) < 0)
        return convert_stream(file, name, config);
    /* A running etcd holds this lock, and reuses pages.  One that starts now waits for it. */
    if (flock(fileno(file), LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK)
        return say_error(
            CTL_CONDITION,
            "%s is in use by a running etcd; use \"etcdctl snapshot save\", or stop it", name);
    return convert_seekable(file, name, config);
}

bool convert_recognizes(const char *path)
{
    char bytes[64];
    struct dkv_slice start = {bytes, 0};
    struct stat facts;
    FILE *file = stat(path, &facts) == 0 && S_ISREG(facts.st_mode) ? fopen(path, "re") : NULL;

    if (file == NULL)
        return false;
    start.len = fread(bytes, 1, sizeof(bytes), file);
    (void)fclose(file);
    return bolt_has_magic(start) || slice_begins_with(start, UNZIP_MAGIC);
}
