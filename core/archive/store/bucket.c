#include "archive/store/bucket.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/list.h"
#include "base/mem.h"
#include "archive/store/io_thread.h"
#include "archive/store/key_file.h"
#include "common/archive.h"
#include "conf/conf.h"

_Static_assert((int)ARCHIVE_OBJECT_MAX <= (int)ENVELOPE_CONTENT_MAX, "every object fits");

struct bucket {
    struct archive_store store;
    struct io_thread *io;
    char *key_file; /* "": there is none */
    bool encrypts;
};

static struct bucket *bucket_of(struct archive_store *store)
{
    return container_of(store, struct bucket, store);
}

static int read_keys(const struct bucket *b, struct envelope_keys *keys_out, struct dkv_error *err)
{
    *keys_out = (struct envelope_keys){.encrypts = b->encrypts};
    return b->key_file[0] == '\0' ? DKV_OK : key_file_read(b->key_file, keys_out, err);
}

static struct io_call call_for(enum io_verb verb, const char *name)
{
    struct io_call call = {.verb = verb};

    dkv_assert(verb == IO_LIST || archive_is_object_name(name));
    snprintf(call.name, sizeof(call.name), "%s", name);
    return call;
}

static int put_object(struct archive_store *store, const char *name, struct dkv_slice data,
                      struct dkv_error *err)
{
    const struct bucket *b = bucket_of(store);
    struct io_call call = call_for(IO_PUT, name);
    struct envelope_keys keys;
    int status = read_keys(b, &keys, err);

    if (status == DKV_OK)
        status = envelope_seal(&keys, name, data, &call.object, err);
    explicit_bzero(&keys, sizeof(keys));
    if (status == DKV_OK)
        status = io_thread_call(b->io, &call, err);
    buf_fini(&call.object);
    return status;
}

static int get_object(struct archive_store *store, const char *name, struct buf *to,
                      struct dkv_error *err)
{
    const struct bucket *b = bucket_of(store);
    struct io_call call = call_for(IO_GET, name);
    struct envelope_keys keys;
    int status = io_thread_call(b->io, &call, err);

    if (status == DKV_OK)
        status = read_keys(b, &keys, err);
    if (status == DKV_OK)
        status = envelope_open(&keys, name, &call.object, to, err);
    explicit_bzero(&keys, sizeof(keys));
    buf_fini(&call.object);
    return status;
}

static int list_objects(struct archive_store *store, const char *prefix, const char *after,
                        archive_name_fn *each, void *ctx, struct dkv_error *err)
{
    struct io_call call = call_for(IO_LIST, prefix);

    snprintf(call.after, sizeof(call.after), "%s", after);
    call.each = each;
    call.ctx = ctx;
    return io_thread_call(bucket_of(store)->io, &call, err);
}

static int remove_object(struct archive_store *store, const char *name, struct dkv_error *err)
{
    struct io_call call = call_for(IO_REMOVE, name);

    return io_thread_call(bucket_of(store)->io, &call, err);
}

static const struct archive_store_ops bucket_ops = {
    .put = put_object, .get = get_object, .list = list_objects, .remove = remove_object};

int bucket_open(struct conf *conf, const char *url, struct archive_store **store_out,
                struct dkv_error *err)
{
    const struct settings_archive *s = &conf_settings(conf)->archive;
    struct io_thread *io;
    struct bucket *b;
    int status = io_thread_open(conf, url, &io, err);

    if (status != DKV_OK)
        return status;
    b = xmalloc(sizeof(*b));
    *b = (struct bucket){.store.ops = &bucket_ops,
                         .io = io,
                         .key_file = xstrdup(s->key_file),
                         .encrypts = s->encrypt};
    *store_out = &b->store;
    return DKV_OK;
}

void bucket_cancel(struct archive_store *store)
{
    if (store != NULL)
        io_thread_cancel(bucket_of(store)->io);
}

void bucket_close(struct archive_store **store)
{
    struct bucket *b;

    if (*store == NULL)
        return;
    b = bucket_of(*store);
    *store = NULL;
    io_thread_close(&b->io);
    free(b->key_file);
    free(b);
}

static int check_url(struct conf *conf, const char *key, const char *url, struct dkv_error *err)
{
    struct archive_store *store = NULL;
    int status = bucket_open(conf, url, &store, err);

    if (status != DKV_OK)
        conf_error_once(conf, conf_origin(conf, key), "%s: %s", key, err->text);
    bucket_close(&store);
    return status;
}

static int check_key_file(struct conf *conf, const char *path, struct dkv_error *err)
{
    struct envelope_keys keys;
    int status = key_file_read(path, &keys, err);

    explicit_bzero(&keys, sizeof(keys));
    if (status != DKV_OK)
        conf_error(conf, conf_origin(conf, "archive.key_file"), "archive.key_file: %s", err->text);
    return status;
}

int bucket_check_conf(struct conf *conf, struct dkv_error *err)
{
    const struct settings_archive *s = &conf_settings(conf)->archive;
    int status;

    if (!s->is_on)
        return DKV_OK;
    status = check_url(conf, "archive.url", s->url, err);
    if (status == DKV_OK && strcmp(s->source_url, s->url) != 0)
        status = check_url(conf, "archive.restore_from", s->source_url, err);
    if (s->key_file[0] != '\0' && check_key_file(conf, s->key_file, err) != DKV_OK)
        status = err->status;
    return status;
}
