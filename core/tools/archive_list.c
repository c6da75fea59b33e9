/* Prints what each timeline can give. It reads each `done` and the end of each chain, so only
 * --archive-check finds damage inside the other objects. */
#include <inttypes.h>
#include <stdlib.h>

#include "access/timestamp.h"
#include "base/error.h"
#include "base/exit_codes.h"
#include "archive/store/bucket.h"
#include "conf/conf.h"
#include "archive/catalogue.h"
#include "tools/archive_read.h"

struct listing {
    struct archive_bucket bucket;
    struct archive_catalogue catalogue;
    int exit_code;
};

static const char *format_time(uint64_t time_us, char text_out[ACCESS_TIME_MS_SIZE])
{
    /* Rounded up, the time can be given to --time. */
    return access_time_format_ms((int64_t)((time_us + 999) / 1000), text_out);
}

static void print_error(struct listing *l, const struct dkv_error *err)
{
    printf("  unreadable: %s\n", err->text);
    l->exit_code = err->status == DKV_ENOENT ? EXIT_CODE_DAMAGE : exit_code_of(err->status);
}

/* `end` is that of the chain before, or 0. Returns the end of this one. */
static raft_index print_chain(struct listing *l, const struct archive_timeline *t,
                              const struct archive_base *base, raft_index end)
{
    char from[ACCESS_TIME_MS_SIZE], to[ACCESS_TIME_MS_SIZE], parent[ARCHIVE_ID_TEXT_SIZE];
    struct dkv_error err = {0};
    uint64_t end_us;
    int status = archive_chain_time(&l->bucket, t, base, &end_us, &err);

    archive_id_format(&base->parent, parent);
    if (end != 0)
        puts(base->restore_index == end + 1 ? "  restore" : "  gap");
    else if (!archive_id_equal(&base->parent, &(struct archive_id){0}))
        printf("  continues %s\n", parent);
    end = archive_chain_end(t, base->state.index);
    printf("  revisions %" PRIu64 " to %" PRIu64 ", %s to %s\n", kv_state_revision(&base->state),
           base->state.base + end, format_time(base->time_us, from),
           status == DKV_OK ? format_time(end_us, to) : "an unknown time");
    if (status != DKV_OK)
        print_error(l, &err);
    return end;
}

static void print_chains(struct listing *l, const struct archive_timeline *t)
{
    char time[ACCESS_TIME_MS_SIZE];
    raft_index end = 0;

    for (size_t i = 0; i < t->bases_count; i++) {
        struct dkv_error err = {0};
        struct archive_base base;

        if (archive_get_base(&l->bucket, &t->bases[i].name, &base, &err) != DKV_OK ||
            archive_check_parts(t, &t->bases[i].name, &base, &err) != DKV_OK) {
            print_error(l, &err);
            continue;
        }
        if (base.state.index > end)
            end = print_chain(l, t, &base, end);
        printf("    base backup at revision %" PRIu64 ", %s, %" PRIu64 " keys\n",
               kv_state_revision(&base.state), format_time(base.time_us, time), base.state.keys);
    }
    if (t->bases_count == 0)
        puts("  no complete base backup");
    if (end < archive_timeline_end(t)) {
        puts("  gap: the rest of the log cannot be reached from a base backup");
        if (l->exit_code == EXIT_CODE_OK)
            l->exit_code = EXIT_CODE_DAMAGE;
    }
}

static void print_timeline(struct listing *l, const struct archive_timeline *t, bool is_latest)
{
    size_t count = t->bases_count + t->parts_count + t->segments_count;
    char id[ARCHIVE_ID_TEXT_SIZE];
    uint64_t bytes = 0;

    for (const struct archive_listed *at = t->bases; at < t->segments + t->segments_count; at++)
        bytes += at->bytes;
    archive_id_format(&t->id, id);
    printf("timeline %s%s: %zu objects, %" PRIu64 " bytes\n", id, is_latest ? " (latest)" : "",
           count, bytes);
    print_chains(l, t);
}

/* `bases` points to a timeline's first object of any kind, and a nonce begins with the time. */
static int compare_ages(const void *left, const void *right)
{
    uint64_t a = ((const struct archive_timeline *)left)->bases->name.nonce;
    uint64_t b = ((const struct archive_timeline *)right)->bases->name.nonce;

    return (a > b) - (a < b);
}

static int print_all(struct listing *l, const struct archive_id *wanted, struct dkv_error *err)
{
    const struct archive_timeline *latest = NULL;
    int status = archive_catalogue_add(&l->catalogue, &l->bucket, wanted, "", 0, err);

    if (status != DKV_OK)
        return status;
    if (wanted != NULL && l->catalogue.count == 0)
        return dkv_error_set(err, DKV_ENOENT, "the archive has no such timeline");
    if (l->catalogue.timelines_count > 1)
        qsort(l->catalogue.timelines, l->catalogue.timelines_count, sizeof(*latest), compare_ages);
    if (wanted == NULL && archive_find_latest(&l->bucket, &l->catalogue, &latest, err) != DKV_OK) {
        puts(err->text);
        latest = NULL;
    }
    for (size_t i = 0; i < l->catalogue.timelines_count; i++) {
        if (&l->catalogue.timelines[i] != latest)
            print_timeline(l, &l->catalogue.timelines[i], false);
    }
    if (latest != NULL)
        print_timeline(l, latest, true);
    return DKV_OK;
}

int archive_list_main(struct conf *conf, const struct archive_id *timeline)
{
    struct listing l = {.exit_code = EXIT_CODE_OK};
    struct dkv_error err = {0};
    int status = bucket_open(conf, conf_settings(conf)->archive.url, &l.bucket.store, &err);

    if (status == DKV_OK)
        status = print_all(&l, timeline, &err);
    if (status != DKV_OK)
        fprintf(stderr, "dkvd: %s\n", err.text);
    archive_catalogue_fini(&l.catalogue);
    buf_fini(&l.bucket.object);
    bucket_close(&l.bucket.store);
    return status == DKV_OK ? l.exit_code : exit_code_of(status);
}
