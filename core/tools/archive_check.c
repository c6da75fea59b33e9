#include "tools/archive_check.h"

#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/exit_codes.h"
#include "archive/store/bucket.h"
#include "conf/conf.h"

#define PROBE_PREFIX "check/"

enum { TIMELINE_DIGITS = 32, TIMELINES_MAX = 64 };

/* In the order of names, a timeline begins with its oldest base and ends with its newest segment.
 * These two show whether a key was dropped too early, or added on other nodes only. */
struct timeline {
    char first[ARCHIVE_NAME_MAX], last[ARCHIVE_NAME_MAX];
};

struct check {
    struct archive_store *store;
    char probe[ARCHIVE_NAME_MAX]; /* the name of a test object, and its content */
    bool is_probe_listed;
    struct timeline timelines[TIMELINES_MAX];
    size_t timelines_count;
    int status; /* of the first failure */
};

static int try_put(struct check *c, struct dkv_error *err)
{
    struct dkv_slice content = {c->probe, strlen(c->probe)};

    return c->store->ops->put(c->store, c->probe, content, err);
}

/* The envelope verifies the content. */
static int read_object(struct check *c, const char *name, struct dkv_error *err)
{
    struct buf content = {0};
    int status = c->store->ops->get(c->store, name, &content, err);

    buf_fini(&content);
    return status;
}

static int try_get(struct check *c, struct dkv_error *err)
{
    return read_object(c, c->probe, err);
}

static void note_probe(void *ctx, const char *name, uint64_t bytes)
{
    struct check *c = ctx;

    (void)bytes;
    c->is_probe_listed |= strcmp(name, c->probe) == 0;
}

static int try_list(struct check *c, struct dkv_error *err)
{
    int status = c->store->ops->list(c->store, PROBE_PREFIX, "", note_probe, c, err);

    if (status == DKV_OK && !c->is_probe_listed)
        return dkv_error_set(err, DKV_EIO, "bucket: a listing lacks the object that was just put");
    return status;
}

static int try_delete(struct check *c, struct dkv_error *err)
{
    int status = c->store->ops->remove(c->store, c->probe, err);

    if (status == DKV_OK && read_object(c, c->probe, err) == DKV_OK)
        return dkv_error_set(err, DKV_EIO, "bucket: the deleted object is still there");
    return status;
}

static void note_object(void *ctx, const char *name, uint64_t bytes)
{
    struct check *c = ctx;
    struct timeline *t = c->timelines, *end = t + c->timelines_count;

    (void)bytes;
    if (strspn(name, "0123456789abcdef") != TIMELINE_DIGITS || name[TIMELINE_DIGITS] != '/' ||
        strlen(name) >= ARCHIVE_NAME_MAX)
        return;
    while (t < end && strncmp(t->first, name, TIMELINE_DIGITS) != 0)
        t++;
    if (t == c->timelines + TIMELINES_MAX)
        return;
    if (t == end || strcmp(name, t->first) < 0)
        snprintf(t->first, sizeof(t->first), "%s", name);
    if (t == end || strcmp(name, t->last) > 0)
        snprintf(t->last, sizeof(t->last), "%s", name);
    if (t == end)
        c->timelines_count++;
}

/* Retention may have deleted the object since the listing. */
static int read_sample(struct check *c, const char *name, struct dkv_error *err)
{
    int status = read_object(c, name, err);

    return status == DKV_OK || status == DKV_ENOENT ? DKV_OK : dkv_error_wrap(err, "%s", name);
}

static int try_read(struct check *c, struct dkv_error *err)
{
    int status = c->store->ops->list(c->store, "", "", note_object, c, err);

    for (size_t i = 0; i < c->timelines_count && status == DKV_OK; i++) {
        status = read_sample(c, c->timelines[i].first, err);
        if (status == DKV_OK)
            status = read_sample(c, c->timelines[i].last, err);
    }
    return status;
}

static void run_step(struct check *c, const char *name,
                     int (*step)(struct check *c, struct dkv_error *err))
{
    struct dkv_error err = {0};
    int status = step(c, &err);

    if (status == DKV_OK)
        printf("  %-7s ok\n", name);
    else
        printf("  %-7s FAILED: %s\n", name, err.text);
    (void)fflush(stdout);
    if (c->status == DKV_OK)
        c->status = status;
}

static int check_url(struct conf *conf, const char *url, bool writes)
{
    struct dkv_error err = {0};
    struct check c = {0};

    if (bucket_open(conf, url, &c.store, &err) != DKV_OK) {
        fprintf(stderr, "dkvd: %s\n", err.text);
        return err.status;
    }
    puts(url);
    snprintf(c.probe, sizeof(c.probe), PROBE_PREFIX "%" PRId64 "-%d", clock_wall_us(), getpid());
    if (writes)
        run_step(&c, "put", try_put);
    if (writes && c.status == DKV_OK) {
        run_step(&c, "get", try_get);
        run_step(&c, "list", try_list);
        run_step(&c, "delete", try_delete);
    }
    /* Credentials that may only read are enough for an extraction. */
    if (c.status == DKV_OK || c.status == DKV_EPERM)
        run_step(&c, "read", try_read);
    bucket_close(&c.store);
    return c.status;
}

int archive_check_main(struct conf *conf)
{
    const struct settings_archive *s = &conf_settings(conf)->archive;
    int status = check_url(conf, s->url, true);

    if (status == DKV_OK && strcmp(s->source_url, s->url) != 0)
        status = check_url(conf, s->source_url, false);
    if (status == DKV_OK)
        puts("dkvd: the archive works");
    else
        fputs("dkvd: the archive has failed the check\n", stderr);
    return exit_code_of(status);
}
