#include "bucket_mem.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/error.h"
#include "base/mem.h"
#include "fs_mem.h"
#include "kv/files/backup_io.h"

struct bucket_object *bucket_mem_find(struct bucket_mem *bucket, const char *text, size_t nth)
{
    for (size_t i = 0; i < bucket->count; i++) {
        if (strstr(bucket->objects[i].name, text) != NULL && nth-- == 0)
            return &bucket->objects[i];
    }
    return NULL;
}

size_t bucket_mem_count(struct bucket_mem *bucket, const char *text)
{
    size_t count = 0;

    for (size_t i = 0; i < bucket->count; i++)
        count += strstr(bucket->objects[i].name, text) != NULL;
    return count;
}

/* --- the store --- */

/* Returns the bucket if the call takes effect, and leaves its status in `err`. */
static struct bucket_mem *begin(struct archive_store *store, enum bucket_call call,
                                struct dkv_error *err)
{
    struct bucket_mem *b = container_of(store, struct bucket_mem, store);

    if (b->before_call != NULL)
        b->before_call(b, call);
    b->calls[call]++;
    err->status = DKV_OK;
    if (b->status[call] != DKV_OK)
        (void)dkv_error_set(err, b->status[call], "the bucket refuses");
    return err->status == DKV_OK || err->status == DKV_EUNCERTAIN ? b : NULL;
}

static int put(struct archive_store *store, const char *name, struct dkv_slice data,
               struct dkv_error *err)
{
    struct bucket_mem *b = begin(store, BUCKET_PUT, err);
    struct bucket_object *o = b == NULL ? NULL : bucket_mem_find(b, name, 0);

    if (o != NULL) {
        dkv_assert(o->is_damaged ||
                   (o->bytes.len == data.len && memcmp(o->bytes.data, data.data, data.len) == 0));
    } else if (b != NULL) {
        b->objects = xreallocarray(b->objects, b->count + 1, sizeof(*b->objects));
        o = &b->objects[b->count++];
        *o = (struct bucket_object){0};
        (void)snprintf(o->name, sizeof(o->name), "%s", name);
        buf_add(&o->bytes, data.data, data.len);
    }
    return err->status;
}

static int get(struct archive_store *store, const char *name, struct buf *to, struct dkv_error *err)
{
    struct bucket_mem *b = begin(store, BUCKET_GET, err);
    const struct bucket_object *o;

    if (b == NULL)
        return err->status;
    o = bucket_mem_find(b, name, 0);
    if (o == NULL)
        return dkv_error_set(err, DKV_ENOENT, "it is missing");
    if (o->get_status != DKV_OK)
        return dkv_error_set(err, o->get_status, "it is inaccessible");
    buf_reset(to);
    buf_add(to, o->bytes.data, o->bytes.len);
    return err->status;
}

static int list(struct archive_store *store, const char *prefix, const char *after,
                archive_name_fn *each, void *ctx, struct dkv_error *err)
{
    const struct bucket_mem *b = begin(store, BUCKET_LIST, err);

    for (size_t i = b == NULL ? 0 : b->count; i > 0; i--) {
        const struct bucket_object *o = &b->objects[i - 1];

        if (strncmp(o->name, prefix, strlen(prefix)) == 0 && strcmp(o->name, after) > 0)
            each(ctx, o->name, o->bytes.len);
    }
    return err->status;
}

static int remove_object(struct archive_store *store, const char *name, struct dkv_error *err)
{
    struct bucket_mem *b = begin(store, BUCKET_REMOVE, err);
    struct bucket_object *o = b == NULL ? NULL : bucket_mem_find(b, name, 0);

    if (o != NULL) {
        buf_fini(&o->bytes);
        b->count--;
        memmove(o, o + 1, (size_t)(b->objects + b->count - o) * sizeof(*o));
    }
    return err->status;
}

/* --- the scratch storage --- */

static int open_scratch(struct archive_scratch *scratch, struct dkv_store **store_out,
                        struct event_base **home_out, struct dkv_error *err)
{
    struct bucket_mem *b = container_of(scratch, struct bucket_mem, scratch);

    (void)err;
    b->scratch_store = fake_store_new();
    b->scratch_store->late = b->count % 2 == 0;
    *store_out = &b->scratch_store->base;
    *home_out = NULL;
    return DKV_OK;
}

static void wait_for_scratch(struct archive_scratch *scratch)
{
    size_t calls = fake_store_run(container_of(scratch, struct bucket_mem, scratch)->scratch_store);

    dkv_assert(calls > 0);
}

static void close_scratch(struct archive_scratch *scratch)
{
    fake_store_free(container_of(scratch, struct bucket_mem, scratch)->scratch_store);
}

void bucket_mem_init(struct bucket_mem *bucket)
{
    static const struct archive_store_ops ops = {
        .put = put, .get = get, .list = list, .remove = remove_object};

    *bucket = (struct bucket_mem){.store = {&ops},
                                  .scratch = {open_scratch, wait_for_scratch, close_scratch}};
}

void bucket_mem_clear(struct bucket_mem *bucket)
{
    while (bucket->count > 0)
        buf_fini(&bucket->objects[--bucket->count].bytes);
    free(bucket->objects);
    bucket->objects = NULL;
}

/* --- extraction --- */

static int add_record(void *ctx, struct dkv_slice key, struct dkv_slice stored,
                      struct dkv_error *err)
{
    (void)err;
    fake_store_add(ctx, key, stored);
    return DKV_OK;
}

int bucket_mem_extract(const struct bucket_mem *bucket, struct archive_extraction *x,
                       struct fake_store **content_out)
{
    struct bucket_mem *healthy = xmalloc(sizeof(*healthy));
    struct kv_backup_info info;
    struct dkv_error err = {0};
    int status;

    bucket_mem_init(healthy);
    healthy->objects = bucket->objects;
    healthy->count = bucket->count;
    x->store = &healthy->store;
    x->scratch = &healthy->scratch;
    x->fs = fs_mem_new();
    x->path = "backup";
    status = archive_extract(x);
    dkv_assert(status == DKV_OK || (x->error[0] != '\0' && fs_mem_used(x->fs) == 0));
    if (status == DKV_OK && content_out != NULL) {
        *content_out = fake_store_new();
        status =
            kv_backup_read_file(x->fs, x->path, 0, add_record, *content_out, NULL, &info, &err);
        dkv_assert(status == DKV_OK && info.revision == kv_state_revision(&x->state) &&
                   info.clock_ms == x->state.clock_ms);
    }
    x->fs->ops->free(x->fs);
    free(healthy);
    return status;
}
