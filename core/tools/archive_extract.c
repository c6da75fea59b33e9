/* Works beside the file that it makes, which gets its name only when it is complete and synced. */
#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include "access/timestamp.h"
#include "base/buf_text.h"
#include "base/clock.h"
#include "base/error.h"
#include "base/exit_codes.h"
#include "base/list.h"
#include "base/log.h"
#include "base/mem.h"
#include "archive/store/bucket.h"
#include "node/storage/archive_scratch.h"
#include "os/backup_publish.h"
#include "tools/archive_read.h"

enum { REPORT_US = 2 * 1000 * 1000, TEMPORARY_MAX = 64 };

struct tool {
    struct archive_extraction x;
    char temporary[TEMPORARY_MAX];
    uint64_t reported_us;
    bool overwrites;
};

static atomic_bool is_interrupted;

/* --- the command line --- */

static bool refuse(const char *flag, const char *why)
{
    fprintf(stderr, "dkvd: %s: %s\n", flag, why);
    return false;
}

static bool parse_goal(const char *revision, const char *time, struct archive_extraction *x)
{
    if (revision != NULL && time != NULL)
        return refuse("--revision", "it excludes --time");
    if (revision != NULL) {
        errno = 0;
        x->goal = ARCHIVE_AT_REVISION;
        x->at = strtoull(revision, NULL, 10);
        if (errno != 0 || x->at == 0 || revision[strspn(revision, "0123456789")] != '\0')
            return refuse("--revision", "expected a positive number");
    } else if (time != NULL) {
        int64_t time_ms = 0;
        const char *wrong = access_time_parse_ms(time, &time_ms);

        if (wrong != NULL)
            return refuse("--time", wrong);
        x->goal = ARCHIVE_AT_TIME;
        x->at = time_ms < 0 ? 0 : (uint64_t)time_ms * 1000;
    }
    return true;
}

/* A rename would replace a device or a link, instead of writing to it. */
static bool check_file(const char *file)
{
    struct stat found;

    if (file[0] == '\0' || strcmp(file, "-") == 0 ||
        (lstat(file, &found) == 0 && !S_ISREG(found.st_mode)))
        return refuse("--archive-extract", "expected the path of a regular file");
    return true;
}

/* --- the work --- */

static void on_signal(int number)
{
    (void)number;
    atomic_store(&is_interrupted, true);
}

/* The first signal lets the temporary files be removed, and the second kills. */
static void catch_signals(void)
{
    struct sigaction action = {.sa_handler = on_signal,
                               .sa_flags = (int)(SA_RESETHAND | SA_RESTART)};

    (void)sigaction(SIGINT, &action, NULL);
    (void)sigaction(SIGTERM, &action, NULL);
}

static void report(struct archive_extraction *x, enum archive_phase phase, uint64_t done,
                   uint64_t total)
{
    static const char *const units[] = {[ARCHIVE_SEARCHING] = "entries",
                                        [ARCHIVE_LOADING] = "bytes",
                                        [ARCHIVE_REPLAYING] = "entries",
                                        [ARCHIVE_WRITING] = "keys"};
    struct tool *t = container_of(x, struct tool, x);

    if (done < total && clock_now_us() < t->reported_us + REPORT_US)
        return;
    t->reported_us = clock_now_us();
    fprintf(stderr, "%s: %" PRIu64 " of %" PRIu64 " %s\n", archive_phase_text(phase), done, total,
            units[phase]);
}

static int prepare(struct conf *conf, const char *url, const char *dir, struct tool *t,
                   struct dkv_error *err)
{
    struct archive_extraction *x = &t->x;
    char scratch[TEMPORARY_MAX];
    uint64_t random[3];
    int status;

    if (getrandom(random, sizeof(random), 0) != (ssize_t)sizeof(random))
        return dkv_error_set(err, DKV_EIO, "getrandom: %s", strerror(errno));
    memcpy(x->hash_key, random, sizeof(x->hash_key));
    (void)snprintf(t->temporary, TEMPORARY_MAX, "dkv-extract-%016" PRIx64 ".tmp", random[2]);
    (void)snprintf(scratch, TEMPORARY_MAX, "dkv-extract-%016" PRIx64 ".scratch", random[2]);
    (void)log_set_level(NULL, LOG_WARN);
    catch_signals();
    x->is_cancelled = &is_interrupted;
    x->path = t->temporary;
    status = fs_posix_open(dir, &x->fs, err);
    if (status == DKV_OK)
        status = archive_scratch_new(conf, dir, scratch, &x->scratch, err);
    if (status == DKV_OK)
        status = bucket_open(conf, url, &x->store, err);
    return status;
}

static void release(struct tool *t)
{
    bucket_close(&t->x.store);
    archive_scratch_free(&t->x.scratch);
    if (t->x.fs != NULL)
        t->x.fs->ops->free(t->x.fs);
}

int archive_try_extraction(struct conf *conf, const char *url, const struct archive_id *timeline,
                           struct dkv_error *err)
{
    struct tool t = {.x = {.wanted_timeline = timeline}};
    const char *dir = getenv("TMPDIR");
    int status = prepare(conf, url, dir != NULL && dir[0] != '\0' ? dir : "/var/tmp", &t, err);

    if (status == DKV_OK) {
        status = archive_extract(&t.x);
        if (status == DKV_OK)
            (void)t.x.fs->ops->remove(t.x.fs, t.x.path);
        else
            (void)dkv_error_set(err, status, "%s", t.x.error);
    }
    release(&t);
    return status;
}

static int publish_protecting(const struct tool *t, const char *file, const char *name)
{
    struct buf temporary = {0}, message = {0};
    int error;

    buf_addf(&temporary, "%.*s%s", (int)(name - file), file, t->x.path);
    error = backup_publish(buf_to_text(&temporary), file, &message);
    if (message.len > 0)
        (void)fprintf(stderr, "dkvd: %s\n", buf_to_text(&message));
    buf_fini(&temporary);
    buf_fini(&message);
    if (error == 0)
        return EXIT_CODE_OK;
    return error == EEXIST ? EXIT_CODE_DATA : EXIT_CODE_IO;
}

static int report_io(const char *file, int status)
{
    if (status == DKV_OK)
        return EXIT_CODE_OK;
    fprintf(stderr, "dkvd: %s: %s\n", file, status_text(status));
    return EXIT_CODE_IO;
}

/* Gives the extracted backup its name, or removes it. */
static int publish(const struct tool *t, const char *file, const char *name)
{
    struct fs *fs = t->x.fs;
    int code = t->overwrites ? report_io(file, fs->ops->rename(fs, t->x.path, name))
                             : publish_protecting(t, file, name);

    if (code == EXIT_CODE_OK)
        return report_io(file, fs->ops->sync_dir(fs, "."));
    (void)fs->ops->remove(fs, t->x.path);
    return code;
}

static int extract(struct tool *t, const char *file, const char *name)
{
    char time[ACCESS_TIME_MS_SIZE], timeline[ARCHIVE_ID_TEXT_SIZE];
    struct archive_extraction *x = &t->x;
    int code, status = archive_extract(x);

    if (status != DKV_OK) {
        fprintf(stderr, "dkvd: %s\n", x->error);
        return status == DKV_ENOENT ? EXIT_CODE_DATA : exit_code_of(status);
    }
    if (x->error[0] != '\0')
        fprintf(stderr, "dkvd: a base backup was passed over: %s\n", x->error);
    code = publish(t, file, name);
    if (code != EXIT_CODE_OK)
        return code;
    /* A node gives that revision for the time, but a backup also needs later changes of tokens. */
    if (x->goal == ARCHIVE_AT_TIME && kv_state_floor(&x->state) != kv_state_revision(&x->state))
        fprintf(stderr, "no key has changed between revision %" PRIu64 " and that time\n",
                kv_state_floor(&x->state));
    archive_id_format(&x->timeline, timeline);
    printf("%s: revision %" PRIu64 ", %" PRIu64 " keys, %s, timeline %s\n", file,
           kv_state_revision(&x->state), x->state.keys,
           access_time_format_ms((int64_t)(x->time_us / 1000), time), timeline);
    return EXIT_CODE_OK;
}

int archive_extract_main(struct conf *conf, const char *file, const char *revision,
                         const char *time, const struct archive_id *timeline, bool overwrites)
{
    struct tool t = {.x = {.wanted_timeline = timeline, .progress = report},
                     .overwrites = overwrites};
    const char *slash = strrchr(file, '/'), *name = slash == NULL ? file : slash + 1;
    struct dkv_error err = {0};
    char *dir;
    int code;

    if (!parse_goal(revision, time, &t.x) || !check_file(file))
        return EXIT_CODE_USAGE;
    dir = xstrdup(file);
    dir[name - file] = '\0';
    code = exit_code_of(
        prepare(conf, conf_settings(conf)->archive.url, slash == NULL ? "." : dir, &t, &err));
    if (code == EXIT_CODE_OK)
        code = extract(&t, file, name);
    else
        fprintf(stderr, "dkvd: %s\n", err.text);
    release(&t);
    free(dir);
    return code;
}
