/* The objects of an archive. An extraction from any bucket succeeds, or fails with a text.
 *
 * The input is a goal and its value, and then objects, which get valid checksums:
 *
 *   u8 goal | u8 value | { u8 kind | u8 timeline | u8 index | u8 first or part | u16 len | body }*
 *
 * The bucket also has an empty base at entry 1 of timeline 0. */
#include <stdio.h>
#include <string.h>

#include "archive/marker.h"
#include "base/assert.h"
#include "bucket_mem.h"
#include "kv/files/backup.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* The body of a fourth kind is tried as a name, and as an object. The highest kinds are claims. */
enum { AS_TEXT = ARCHIVE_SEGMENT + 1, KINDS, GOALS = ARCHIVE_AT_TIME + 1, FIRST_CLAIM = 224 };

static void put(struct bucket_mem *bucket, const struct archive_name *name, const void *body,
                size_t len)
{
    struct archive_bucket access = {.store = &bucket->store};
    struct dkv_error err = {0};
    struct buf object = {0};

    archive_object_begin(&object);
    buf_add(&object, body, len);
    (void)archive_remove(&access, name, &err);
    (void)archive_put(&access, name, &object, &err);
    buf_fini(&object);
}

static void put_empty_base(struct bucket_mem *bucket)
{
    struct kv_backup_writer writer;
    struct buf body = {0};

    kv_backup_begin(&writer, &(struct kv_backup_info){.revision = 1}, &body);
    kv_backup_end(&writer, &body);
    kv_backup_writer_fini(&writer);
    put(bucket, &(struct archive_name){.kind = ARCHIVE_PART, .index = 1}, body.data, body.len);
    buf_reset(&body);
    archive_add_base(&body, &(struct archive_base){.state = {.index = 1, .term = 1}, .parts = 1});
    put(bucket, &(struct archive_name){.kind = ARCHIVE_DONE, .index = 1}, body.data, body.len);
    buf_fini(&body);
}

static void try_text(const uint8_t *bytes, size_t len)
{
    struct dkv_error err = {0};
    char formatted[ARCHIVE_NAME_MAX];
    struct archive_marker marker;
    struct archive_name name;
    struct dkv_slice body;
    struct buf text = {0};

    buf_add(&text, bytes, len);
    (void)archive_object_open(&text, "name", &body, &err);
    buf_add_u8(&text, 0);
    if (archive_name_parse((const char *)text.data, &name))
        dkv_assert(name.index > 0 && (name.kind != ARCHIVE_SEGMENT || name.first <= name.index));
    if (archive_marker_parse((const char *)text.data, &marker)) {
        archive_marker_format(&marker, formatted);
        dkv_assert(strcmp(formatted, (const char *)text.data) == 0);
    }
    buf_fini(&text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct archive_extraction x = {0};
    struct bucket_mem bucket;
    struct decoder d = decoder_of(data, size);

    x.goal = (enum archive_goal)(decoder_u8(&d) % GOALS);
    x.at = decoder_u8(&d);
    /* Times before 2020 count as unknown, so the high values stand for later ones. */
    if (x.goal == ARCHIVE_AT_TIME && x.at >= 128)
        x.at = (x.at << 34) * 1000;
    bucket_mem_init(&bucket);
    put_empty_base(&bucket);
    for (;;) {
        const uint8_t *head = decoder_bytes(&d, 4);
        size_t len = decoder_u16(&d);
        const uint8_t *body = decoder_bytes(&d, len);

        if (head == NULL || body == NULL)
            break;
        if (head[0] >= FIRST_CLAIM)
            put(&bucket,
                &(struct archive_name){.kind = ARCHIVE_CLAIM,
                                       .timeline = {{head[1] % 8}},
                                       .index = head[2],
                                       .reason = head[3] % (ARCHIVE_TAKEOVER + 1U)},
                body, len);
        else if (head[0] % KINDS == AS_TEXT)
            try_text(body, len);
        else
            put(&bucket,
                &(struct archive_name){.kind = (enum archive_kind)(head[0] % KINDS),
                                       .timeline = {{head[1] % 8}},
                                       .index = head[2],
                                       .first = head[3]},
                body, len);
    }
    if (bucket_mem_extract(&bucket, &x, NULL) == DKV_OK && x.goal == ARCHIVE_AT_REVISION)
        dkv_assert(kv_state_revision(&x.state) == x.at);
    bucket_mem_clear(&bucket);
    return 0;
}
