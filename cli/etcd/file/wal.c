#include "cli/etcd/file/wal.h"

#include <dirent.h>
#include <errno.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <libgen.h>
#include <limits.h>
#include <stdlib.h>

#include "base/minmax.h"
#include "cli/etcd/file/protobuf.h"
#include "cli/exit.h"
#include "cli/fields.h"
#include "cli/term/term.h"

/* Fields of etcd's InternalRaftRequest. */
enum { REQUEST_V2 = 2, REQUEST_PUT = 4 };

static bool is_write(uint64_t field)
{
    static const uint16_t writes[] = {
        4,    5,    6,                /* put, delete, transaction */
        8,    9,                      /* grant and revoke a lease */
        1000, 1011,                   /* enable and disable authentication */
        1100, 1101, 1103, 1104, 1105, /* change users */
        1200, 1201, 1203, 1204        /* change roles */
    };

    for (size_t i = 0; i < sizeof(writes) / sizeof(writes[0]); i++) {
        if (field == writes[i])
            return true;
    }
    return false;
}

static void note_write(struct etcd_wal_lag *lag, uint64_t index, bool is_certain)
{
    if (index > lag->applied && lag->possible == 0)
        lag->possible = index;
    if (index > lag->applied && lag->certain == 0 && is_certain)
        lag->certain = index;
}

/* The commit index is not synced with each write, so entries beyond it count too. */
static bool take_entry(struct etcd_wal_lag *lag, struct dkv_slice message)
{
    enum { TYPE = 1, TERM, INDEX, DATA, FIELDS };
    enum { TYPE_NORMAL = 0 };
    struct protobuf_field entry[FIELDS], field;
    struct decoder request;

    if (!protobuf_read(message, FIELDS, entry) || entry[INDEX].number == 0)
        return false;
    /* An entry replaces all earlier ones from its index on. */
    if (entry[INDEX].number <= lag->possible)
        lag->possible = 0;
    if (entry[INDEX].number <= lag->certain)
        lag->certain = 0;
    request = decoder_of(entry[DATA].bytes.data, entry[DATA].bytes.len);
    while (entry[TYPE].number == TYPE_NORMAL && protobuf_next(&request, &field) &&
           field.id != REQUEST_V2) {
        if (is_write(field.id))
            note_write(lag, entry[INDEX].number, field.id == REQUEST_PUT);
    }
    return true;
}

static bool take_record(struct etcd_wal_lag *lag, struct dkv_slice message)
{
    enum { TYPE = 1, CRC, DATA, FIELDS };
    enum { TYPE_ENTRY = 2, TYPE_SNAPSHOT = 5 };
    enum { SNAPSHOT_INDEX = 1, SNAPSHOT_FIELDS };
    struct protobuf_field record[FIELDS], snapshot[SNAPSHOT_FIELDS];

    if (!protobuf_read(message, FIELDS, record))
        return false;
    /* A snapshot from the leader may not have replaced the database yet. */
    if (record[TYPE].number == TYPE_SNAPSHOT &&
        protobuf_read(record[DATA].bytes, SNAPSHOT_FIELDS, snapshot))
        note_write(lag, snapshot[SNAPSHOT_INDEX].number, true);
    return record[TYPE].number != TYPE_ENTRY || take_entry(lag, record[DATA].bytes);
}

/* A frame is a length of 56 bits, a byte of flags, and the record, padded to a multiple of 8 bytes. */
static bool read_record(FILE *segment, struct buf *record)
{
    enum { STEP = 1 << 20, RECORD_MAX = 512 << 20 };
    uint64_t len, padded;

    if (fread(&len, sizeof(len), 1, segment) != 1)
        return false;
    len &= UINT64_MAX >> 8;
    padded = (len + 7) / 8 * 8;
    for (buf_reset(record); record->len < padded;) {
        size_t step = min_u64(padded - record->len, STEP);

        if (len > RECORD_MAX || fread(buf_reserve(record, step), step, 1, segment) != 1)
            return false;
        record->len += step;
    }
    record->len = len;
    return len > 0;
}

void etcd_wal_scan(struct etcd_wal_lag *lag, FILE *segment)
{
    struct buf record = {0};
    bool has_more = true;

    while (has_more)
        has_more = read_record(segment, &record) && take_record(lag, slice_of_buf(&record));
    buf_fini(&record);
}

/* --- the directory --- */

/* A segment is named SEQUENCE-INDEX.wal, in hexadecimal, after its first entry. */
static int is_segment(const struct dirent *file)
{
    return fnmatch("*-*.wal", file->d_name, 0) == 0;
}

static uint64_t first_index(const struct dirent *segment)
{
    return strtoull(segment->d_name + strcspn(segment->d_name, "-") + 1, NULL, 16);
}

static int scan_segment(struct etcd_wal_lag *lag, const char *directory, const char *name)
{
    struct buf path = {0};
    FILE *segment;
    int exit = CTL_OK;

    buf_addf(&path, "%s/%s", directory, name);
    segment = fopen(buf_to_text(&path), "re");
    if (segment != NULL)
        etcd_wal_scan(lag, segment);
    if (segment == NULL || ferror(segment))
        exit = say_error(CTL_FAILED, "cannot read %s: %s", buf_to_text(&path), strerror(errno));
    if (segment != NULL)
        (void)fclose(segment);
    buf_fini(&path);
    return exit;
}

static int report(const char *path, const struct etcd_wal_lag *lag, bool is_index_exact)
{
    if (lag->certain != 0 || (lag->possible != 0 && is_index_exact))
        return say_error(CTL_CONDITION,
                         "%s lacks writes that are only in the member's WAL, from entry %" PRIu64
                         " on. Start etcd, and use \"etcdctl snapshot save\". To do without those "
                         "writes, copy the file out of the data directory",
                         path, lag->possible);
    if (lag->possible != 0)
        say_warning("etcd 3.4 has not recorded whether %s has the last requests of the WAL; it "
                    "has them if etcd was stopped in an orderly way",
                    path);
    return CTL_OK;
}

int etcd_wal_check(const char *path, const struct buckets_meta *meta)
{
    struct etcd_wal_lag lag = {.applied = meta->consistent_index};
    struct dirent **segments = NULL;
    struct buf directory = {0};
    char real[PATH_MAX];
    int count = 0, exit = CTL_OK;

    if (realpath(path, real) != NULL) {
        buf_addf(&directory, "%s/wal", dirname(dirname(real)));
        count = scandir(buf_to_text(&directory), &segments, is_segment, alphasort);
    }
    if (count <= 0)
        say_warning("no WAL was found beside %s, which lacks the last writes if etcd was running "
                    "or killed when it was copied",
                    path);
    for (int i = 0; i < count; i++) {
        if (exit == CTL_OK && (i + 1 == count || first_index(segments[i + 1]) > lag.applied))
            exit = scan_segment(&lag, buf_to_text(&directory), segments[i]->d_name);
        free(segments[i]);
    }
    free(segments);
    buf_fini(&directory);
    return exit == CTL_OK ? report(path, &lag, meta->is_index_exact) : exit;
}
