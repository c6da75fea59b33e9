#include "archive/bucket.h"

#include "base/assert.h"
#include "base/error.h"

enum { READ_AHEAD_BYTES = 16 << 20 };

bool archive_is_unusable(int status)
{
    return status == DKV_ENOENT || status == DKV_ECORRUPT || status == DKV_ENOTSUP ||
           status == ARCHIVE_EKEY;
}

bool archive_is_unreadable(int status)
{
    return archive_is_unusable(status) || status == DKV_EPERM || status == DKV_EIO;
}

int archive_blame(const struct archive_name *name, struct dkv_error *err)
{
    char text[ARCHIVE_NAME_MAX];
    size_t space = sizeof(err->text) - strlen(err->text);

    dkv_assert(err->status != DKV_OK);
    archive_name_format(name, text);
    if (strlen(text) + sizeof(": ") <= space || archive_is_unusable(err->status))
        return dkv_error_wrap(err, "%s", text);
    /* The end of a server's error has the id of the request, which says more than the name. */
    return err->status;
}

static int outcome(int status, const struct archive_name *name, struct dkv_error *err)
{
    if (status != DKV_OK) {
        err->status = status;
        (void)archive_blame(name, err);
    }
    return status;
}

int archive_put(struct archive_bucket *bucket, const struct archive_name *name, struct buf *object,
                struct dkv_error *err)
{
    struct archive_store *store = bucket->store;
    char text[ARCHIVE_NAME_MAX];
    size_t unsealed_len = object->len;
    int status;

    archive_name_format(name, text);
    archive_object_seal(object, text);
    bucket->requests++;
    status = store->ops->put(store, text, (struct dkv_slice){object->data, object->len}, err);
    if (status == DKV_OK)
        bucket->uploaded_bytes += object->len;
    object->len = unsealed_len;
    return outcome(status, name, err);
}

int archive_remove(struct archive_bucket *bucket, const struct archive_name *name,
                   struct dkv_error *err)
{
    char text[ARCHIVE_NAME_MAX];

    archive_name_format(name, text);
    bucket->requests++;
    return outcome(bucket->store->ops->remove(bucket->store, text, err), name, err);
}

static int get(struct archive_bucket *bucket, const struct archive_name *name,
               struct dkv_slice *body_out, struct dkv_error *err)
{
    char text[ARCHIVE_NAME_MAX];
    unsigned attempts = 0;
    int status;

    archive_name_format(name, text);
    do {
        *err = (struct dkv_error){0};
        bucket->requests++;
        status = bucket->store->ops->get(bucket->store, text, &bucket->object, err);
    } while ((status == DKV_EUNAVAIL || status == DKV_EIO) && attempts++ < bucket->retries);
    if (status == DKV_OK)
        status = archive_object_open(&bucket->object, text, body_out, err);
    return outcome(status, name, err);
}

int archive_get_claim(struct archive_bucket *bucket, const struct archive_name *claim,
                      struct dkv_error *err)
{
    return get(bucket, claim, &(struct dkv_slice){0}, err);
}

static int malformed(int status, const struct archive_name *name, struct dkv_error *err)
{
    (void)dkv_error_set(err, status, "%s",
                        status == DKV_ENOTSUP ? "a newer version of dkv has written it"
                                              : "its content is malformed");
    return outcome(status, name, err);
}

int archive_get_base(struct archive_bucket *bucket, const struct archive_name *done,
                     struct archive_base *base_out, struct dkv_error *err)
{
    struct dkv_slice body = {0};
    int status = get(bucket, done, &body, err);

    if (status != DKV_OK)
        return status;
    status = archive_base_decode(body, done, base_out);
    return status == DKV_OK ? DKV_OK : malformed(status, done, err);
}

int archive_get_segment(struct archive_bucket *bucket, const struct archive_name *name,
                        struct archive_segment *segment_out, struct dkv_error *err)
{
    struct dkv_slice body = {0};
    int status = get(bucket, name, &body, err);

    if (status != DKV_OK)
        return status;
    return archive_segment_decode(body, name, segment_out) ? DKV_OK
                                                           : malformed(DKV_ECORRUPT, name, err);
}

void archive_read_ahead(struct archive_bucket *bucket, const struct archive_listed *next,
                        size_t count)
{
    struct archive_read_ahead window = {0};
    uint64_t left = READ_AHEAD_BYTES;

    if (bucket->store == NULL || bucket->store->ops->read_ahead == NULL)
        return;
    for (size_t i = 0; i < count && i < ARCHIVE_READ_AHEAD_MAX && next[i].bytes <= left; i++) {
        left -= next[i].bytes;
        archive_name_format(&next[i].name, window.names[window.count++]);
    }
    bucket->store->ops->read_ahead(bucket->store, &window);
}

struct archive_name archive_part_name(const struct archive_name *done, uint64_t part)
{
    struct archive_name name = *done;

    dkv_assert(done->kind == ARCHIVE_DONE);
    name.kind = ARCHIVE_PART;
    name.part = part;
    return name;
}

int archive_get_part(struct archive_bucket *bucket, const struct archive_name *done,
                     const struct archive_base *base, uint64_t part, struct dkv_slice *body_out,
                     struct dkv_error *err)
{
    struct archive_listed next[ARCHIVE_READ_AHEAD_MAX];
    size_t count = 0;

    dkv_assert(part < base->parts);
    do {
        next[count++] =
            (struct archive_listed){archive_part_name(done, part), base->bytes / base->parts};
    } while (count < ARCHIVE_READ_AHEAD_MAX && ++part < base->parts);
    archive_read_ahead(bucket, next, count);
    return get(bucket, &next[0].name, body_out, err);
}
