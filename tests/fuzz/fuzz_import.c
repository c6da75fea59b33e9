/* Any bytes as a file to import.  A refusal says why, and what is accepted is within the limits and
 * reads back the same from the transaction that would write it. */
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"
#include "cli/fields.h"
#include "cli/import/batch.h"
#include "cli/import/reader.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void expect_field(const json_t *put, const char *name, struct dkv_slice wanted)
{
    struct buf found = {0};

    dkv_assert(field_bytes(put, name, &found));
    dkv_assert(found.len == wanted.len);
    dkv_assert(found.len == 0 || memcmp(found.data, wanted.data, found.len) == 0);
    buf_fini(&found);
}

static bool on_record(struct import_reader *reader, struct dkv_slice key, struct dkv_slice value,
                      uint64_t line)
{
    struct batch batch = {0};
    const json_t *put;
    json_t *body;

    dkv_assert(key.len > 0 && key.len <= IMPORT_KEY_MAX);
    dkv_assert(line >= 1 && line <= reader->source.line);
    batch_add(&batch, batch_hash(key), key, value, reader->ttl_ms);
    body = json_loadb((const char *)batch.body.data, batch.body.len, 0, NULL);
    put = json_object_get(json_array_get(json_object_get(body, "then"), 0), "put");
    expect_field(put, "key", key);
    expect_field(put, "value", value);
    dkv_assert(field_exists(put, "ttl") == (reader->ttl_ms != 0));
    json_decref(body);
    buf_fini(&batch.body);
    return true;
}

static void read_as(enum import_format format, void *data, size_t size)
{
    struct import_reader *reader = xcalloc(1, sizeof(*reader));
    FILE *file = fmemopen(data, size, "r");

    dkv_assert(file != NULL);
    reader->format = format;
    reader->on_record = on_record;
    dkv_assert(import_read(reader, file) == (reader->source.error[0] == '\0'));
    dkv_assert(fclose(file) == 0);
    free(reader);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    void *copy;

    if (size == 0)
        return 0;
    copy = memcpy(xmalloc(size), data, size);
    read_as(IMPORT_AUTO, copy, size);
    read_as((enum import_format)(IMPORT_DKV + size % IMPORT_ETCD), copy, size);
    free(copy);
    return 0;
}
