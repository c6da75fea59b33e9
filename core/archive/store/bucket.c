#include "archive/store/bucket.h"

#include <pthread.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/list.h"
#include "base/mem.h"
#include "archive/store/directory.h"
#include "archive/store/fingerprints.h"
#include "archive/store/io_thread.h"
#include "archive/store/key_file.h"
#include "common/archive.h"
#include "common/secret_file.h"
#include "conf/conf.h"
#include "plugin/archive.h"
#include "setup/files.h"

/* No object has this prefix, so its listing is cheap. */
#define UNUSED_PREFIX "none/"

_Static_assert((int)ARCHIVE_OBJECT_MAX <= (int)ENVELOPE_CONTENT_MAX, "every object fits");

/* An instance of a plugin takes one call at a time, so each object that is read ahead has its own.
 * The last thread serves all other calls. */
enum { MAIN = ARCHIVE_READ_AHEAD_MAX, THREADS };

struct bucket {
    struct archive_store store;
    const struct settings_archive *settings;
    struct io_thread *threads[THREADS];
    size_t threads_count;
    struct archive_read_ahead ahead; /* what each thread fetches, or "" */
    pthread_mutex_t lock;            /* of the fingerprints */
    struct archive_fingerprints fingerprints;
};

static struct bucket *bucket_of(struct archive_store *store)
{
    return container_of(store, struct bucket, store);
}

static void note_fingerprints(struct bucket *b, const struct envelope_keys *keys)
{
    const struct settings_archive *s = b->settings;
    struct archive_fingerprints fingerprints;
    struct buf credentials = {0};
    struct stat facts;

    /* A pipe can be read only once, and the plugin needs it. */
    if (stat(s->credentials_file, &facts) == 0 && S_ISREG(facts.st_mode))
        (void)files_read(s->credentials_file, &credentials, NULL);
    fingerprints = archive_fingerprints_of(s->url, s->endpoint, buf_to_text(&credentials), keys);
    mem_free_secret(credentials.data, credentials.len);
    pthread_mutex_lock(&b->lock);
    b->fingerprints = fingerprints;
    pthread_mutex_unlock(&b->lock);
}

struct archive_fingerprints bucket_get_fingerprints(struct archive_store *store)
{
    struct bucket *b = bucket_of(store);
    struct archive_fingerprints fingerprints;

    pthread_mutex_lock(&b->lock);
    fingerprints = b->fingerprints;
    pthread_mutex_unlock(&b->lock);
    return fingerprints;
}

/* Whatever is wrong with the key file says nothing about an object, and may pass. */
static int read_keys(struct bucket *b, struct envelope_keys *keys_out, struct dkv_error *err)
{
    const char *path = b->settings->key_file;

    *keys_out = (struct envelope_keys){.encrypts = b->settings->encrypt};
    if (path[0] != '\0' && key_file_read(path, keys_out, err) != DKV_OK)
        return err->status = DKV_EUNAVAIL;
    note_fingerprints(b, keys_out);
    return DKV_OK;
}

static struct io_call call_for(enum io_verb verb, const char *name)
{
    struct io_call call = {.verb = verb};

    dkv_assert(verb == IO_LIST || archive_is_object_name(name));
    snprintf(call.name, sizeof(call.name), "%s", name);
    return call;
}

/* --- reading ahead --- */

/* Returns window->count if it lacks the name. */
static size_t find_name(const struct archive_read_ahead *window, const char *name)
{
    size_t i = 0;

    while (i < window->count && strcmp(window->names[i], name) != 0)
        i++;
    return i;
}

static bool begin_fetch(struct bucket *b, const char *name)
{
    struct io_call call = call_for(IO_GET, name);
    struct dkv_error ignored;

    for (size_t i = 0; i < b->ahead.count; i++) {
        if (b->ahead.names[i][0] != '\0' || !io_thread_discard(b->threads[i]))
            continue;
        if (io_thread_begin(b->threads[i], &call, &ignored) != DKV_OK)
            return false;
        snprintf(b->ahead.names[i], ARCHIVE_NAME_MAX, "%s", name);
        return true;
    }
    return false;
}

static void read_ahead(struct archive_store *store, const struct archive_read_ahead *next)
{
    struct bucket *b = bucket_of(store);

    for (size_t i = 0; i < b->ahead.count; i++) {
        if (b->ahead.names[i][0] != '\0' && find_name(next, b->ahead.names[i]) == next->count) {
            (void)io_thread_discard(b->threads[i]);
            b->ahead.names[i][0] = '\0';
        }
    }
    for (size_t i = 0; i < next->count; i++) {
        if (find_name(&b->ahead, next->names[i]) == b->ahead.count &&
            !begin_fetch(b, next->names[i]))
            break;
    }
}

/* --- the calls --- */

static int finish_get(struct bucket *b, struct io_thread *thread, const char *name, struct buf *to,
                      struct dkv_error *err)
{
    struct envelope_keys keys;
    struct buf sealed = {0};
    int status = io_thread_wait(thread, &sealed, err);

    if (status == DKV_OK)
        status = read_keys(b, &keys, err);
    if (status == DKV_OK)
        status = envelope_open(&keys, name, &sealed, to, err);
    explicit_bzero(&keys, sizeof(keys));
    buf_fini(&sealed);
    return status;
}

static int fetch(struct bucket *b, const char *name, struct buf *to, struct dkv_error *err)
{
    struct io_call call = call_for(IO_GET, name);
    size_t i = find_name(&b->ahead, name);
    struct dkv_error ignored;
    int status;

    /* A server or a plugin may refuse parallel calls, so their errors do not count. */
    if (i < b->ahead.count) {
        b->ahead.names[i][0] = '\0';
        if (finish_get(b, b->threads[i], name, to, &ignored) == DKV_OK)
            return DKV_OK;
    }
    status = io_thread_begin(b->threads[MAIN], &call, err);
    return status == DKV_OK ? finish_get(b, b->threads[MAIN], name, to, err) : status;
}

/* Takes call->object. */
static int run_call(struct bucket *b, struct io_call *call, struct dkv_error *err)
{
    int status = io_thread_begin(b->threads[MAIN], call, err);

    if (status == DKV_OK)
        status = io_thread_wait(b->threads[MAIN], &call->object, err);
    buf_fini(&call->object);
    return status;
}

static bool has_content(struct bucket *b, const char *name, struct dkv_slice data)
{
    struct dkv_error ignored;
    struct buf found = {0};
    bool is_equal = fetch(b, name, &found, &ignored) == DKV_OK && found.len == data.len &&
                    (data.len == 0 || memcmp(found.data, data.data, data.len) == 0);

    buf_fini(&found);
    return is_equal;
}

static int put_object(struct archive_store *store, const char *name, struct dkv_slice data,
                      struct dkv_error *err)
{
    struct bucket *b = bucket_of(store);
    struct io_call call = call_for(IO_PUT, name);
    struct envelope_keys keys;
    int status = read_keys(b, &keys, err);

    if (status == DKV_OK)
        status = envelope_seal(&keys, name, data, &call.object, err);
    explicit_bzero(&keys, sizeof(keys));
    if (status == DKV_OK)
        status = run_call(b, &call, err);
    buf_fini(&call.object);
    /* A bucket that refuses overwrites also refuses to repeat a put whose answer was lost.  After
     * other errors an object may be readable without being durable. */
    if (status == DKV_EPERM && has_content(b, name, data)) {
        *err = (struct dkv_error){0};
        return DKV_OK;
    }
    return status;
}

static int list_objects(struct archive_store *store, const char *prefix, const char *after,
                        archive_name_fn *each, void *ctx, struct dkv_error *err)
{
    struct io_call call = call_for(IO_LIST, prefix);

    snprintf(call.after, sizeof(call.after), "%s", after);
    call.each = each;
    call.ctx = ctx;
    return run_call(bucket_of(store), &call, err);
}

static void ignore_name(void *ctx, const char *name, uint64_t bytes)
{
    (void)ctx;
    (void)name;
    (void)bytes;
}

/* A refusal counts as damage of the object, and credentials that are half written get one too.  So it
 * stands only if the store serves a listing, and then refuses the object again. */
static int get_object(struct archive_store *store, const char *name, struct buf *to,
                      struct dkv_error *err)
{
    int status = fetch(bucket_of(store), name, to, err);
    struct dkv_error ignored = {0};

    if (status != DKV_EPERM && status != DKV_EIO)
        return status;
    if (list_objects(store, UNUSED_PREFIX, "", ignore_name, NULL, &ignored) != DKV_OK)
        return err->status = DKV_EUNAVAIL;
    *err = (struct dkv_error){0};
    return fetch(bucket_of(store), name, to, err);
}

static int remove_object(struct archive_store *store, const char *name, struct dkv_error *err)
{
    struct io_call call = call_for(IO_REMOVE, name);

    return run_call(bucket_of(store), &call, err);
}

static int keeps_versions(struct archive_store *store, bool *keeps_out, struct dkv_error *err)
{
    struct io_thread *thread = bucket_of(store)->threads[MAIN];
    struct io_call call = {.verb = IO_VERSIONS};
    struct buf answer = {0};
    int status = io_thread_begin(thread, &call, err);

    if (status == DKV_OK)
        status = io_thread_wait(thread, &answer, err);
    dkv_assert(status != DKV_OK || answer.len == 1);
    *keeps_out = status == DKV_OK && answer.data[0] != 0;
    buf_fini(&answer);
    return status;
}

/* --- opening and closing --- */

int bucket_open(struct conf *conf, const char *url, struct archive_store **store_out,
                struct dkv_error *err)
{
    static const struct archive_store_ops ops = {.put = put_object,
                                                 .get = get_object,
                                                 .list = list_objects,
                                                 .remove = remove_object,
                                                 .keeps_versions = keeps_versions,
                                                 .read_ahead = read_ahead};
    struct bucket *b = xmalloc(sizeof(*b));

    *b = (struct bucket){.store.ops = &ops,
                         .settings = &conf_settings(conf)->archive,
                         .ahead.count = ARCHIVE_READ_AHEAD_MAX};
    pthread_mutex_init(&b->lock, NULL);
    b->fingerprints = archive_fingerprints_of(b->settings->url, b->settings->endpoint, "",
                                              &(struct envelope_keys){0});
    *store_out = &b->store;
    for (; b->threads_count < THREADS; b->threads_count++) {
        if (io_thread_open(conf, url, &b->threads[b->threads_count], err) != DKV_OK) {
            bucket_close(store_out);
            return err->status;
        }
    }
    return DKV_OK;
}

void bucket_cancel(struct archive_store *store)
{
    for (size_t i = 0; store != NULL && i < bucket_of(store)->threads_count; i++)
        io_thread_cancel(bucket_of(store)->threads[i]);
}

void bucket_close(struct archive_store **store)
{
    struct bucket *b;

    if (*store == NULL)
        return;
    b = bucket_of(*store);
    bucket_cancel(*store);
    *store = NULL;
    io_threads_close(b->threads, b->threads_count);
    pthread_mutex_destroy(&b->lock);
    free(b);
}

/* --- checking the configuration --- */

static int report(struct conf *conf, const char *key, bool may_wait, const struct dkv_error *err)
{
    if (!may_wait) {
        conf_file_error(conf, conf_origin(conf, key), err->status, "%s: %s", key, err->text);
        return err->status;
    }
    conf_warning(conf, conf_origin(conf, key), "%s: %s; the archive waits for it", key, err->text);
    return DKV_OK;
}

static bool is_unreadable(const char *path)
{
    return path[0] != '\0' && access(path, R_OK) != 0;
}

static int check_url(struct conf *conf, const char *key, const char *url, bool may_wait,
                     struct dkv_error *err)
{
    struct archive_plugin plugin;
    int status = archive_plugin_load(conf, url, &plugin, err);

    if (status != DKV_OK || secret_file_check(plugin.args.credentials_file, err) != DKV_OK) {
        status = report(conf, key, false, err);
    } else if (archive_plugin_open(&plugin, err) != DKV_OK) {
        /* A plugin may report a missing file as a wrong configuration. */
        bool may_pass = err->status != DKV_EINVAL || is_unreadable(plugin.args.credentials_file) ||
                        is_unreadable(plugin.args.ca_file);

        status = report(conf, key, may_wait && may_pass, err);
    }
    /* A start leaves this to the first listing, because a network disk may hang. */
    if (status == DKV_OK && !may_wait && archive_directory_check_place(url, err) != DKV_OK)
        status = report(conf, key, false, err);
    archive_plugin_close(&plugin);
    return status;
}

int bucket_check_conf(struct conf *conf, bool may_wait)
{
    const struct settings_archive *s = &conf_settings(conf)->archive;
    struct dkv_error err = {0};
    struct envelope_keys keys;
    int status;

    if (!s->is_on)
        return DKV_OK;
    status = check_url(conf, "archive.url", s->url, may_wait, &err);
    if (status == DKV_OK && strcmp(s->source_url, s->url) != 0)
        status = check_url(conf, "archive.restore_from", s->source_url, may_wait, &err);
    if (s->key_file[0] != '\0' && key_file_read(s->key_file, &keys, &err) != DKV_OK &&
        report(conf, "archive.key_file", may_wait && err.status != DKV_EPERM, &err) != DKV_OK)
        status = err.status;
    explicit_bzero(&keys, sizeof(keys));
    return status;
}
