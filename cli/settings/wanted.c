#include "cli/settings/wanted.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"
#include "base/text.h"
#include "cli/fields.h"
#include "kv/txn.h"

static int compare(const void *a, const void *b)
{
    const struct wanted_key *one = a, *other = b;
    int order = kv_key_compare(one->key, other->key);

    return order != 0 ? order : (one->offset > other->offset) - (one->offset < other->offset);
}

static bool read_keys(struct wanted *wanted, const struct records *records)
{
    struct spool_record record = {0};
    size_t used = 0;

    while (wanted->count < records->count) {
        struct wanted_key *next = &wanted->keys[wanted->count];

        next->number = wanted->count;
        next->offset = ftell(wanted->spool);
        if (!spool_read(wanted->spool, &record))
            break;
        dkv_assert(used + record.key.len <= records->footprint.key_bytes);
        memcpy(wanted->names + used, record.key.data, record.key.len);
        next->key = (struct dkv_slice){wanted->names + used, record.key.len};
        next->digest = kv_digest_of(next->key, slice_of_buf(&record.value));
        next->ttl_ms = record.ttl_ms;
        used += record.key.len;
        wanted->count++;
    }
    spool_record_fini(&record);
    return wanted->count == records->count;
}

bool wanted_is_overridden(const struct wanted *wanted, size_t index)
{
    return index + 1 < wanted->count &&
           kv_key_compare(wanted->keys[index].key, wanted->keys[index + 1].key) == 0;
}

int wanted_index(const struct records *records, struct wanted *wanted_out)
{
    dkv_assert(records->count > 0);
    *wanted_out = (struct wanted){.keys = xcalloc(records->count, sizeof(struct wanted_key)),
                                  .names = xcalloc(1, records->footprint.key_bytes),
                                  .spool = records->spool};
    if (!spool_rewind(records->spool) || !read_keys(wanted_out, records))
        return spool_report("the keys");
    qsort(wanted_out->keys, wanted_out->count, sizeof(struct wanted_key), compare);
    return CTL_OK;
}

int wanted_read(const struct wanted *wanted, const struct wanted_key *key,
                struct spool_record *record_out)
{
    if (fseek(wanted->spool, key->offset, SEEK_SET) != 0 || !spool_read(wanted->spool, record_out))
        return spool_report("the keys");
    return CTL_OK;
}

static int compare_with_key(const void *key, const void *wanted)
{
    return kv_key_compare(*(const struct dkv_slice *)key, ((const struct wanted_key *)wanted)->key);
}

bool wanted_has(const struct wanted *wanted, struct dkv_slice key)
{
    return bsearch(&key, wanted->keys, wanted->count, sizeof(struct wanted_key),
                   compare_with_key) != NULL;
}

struct dkv_slice wanted_common_prefix(const struct wanted *wanted, const struct key_set *excluded)
{
    struct dkv_slice prefix = wanted->keys[0].key, last = wanted->keys[wanted->count - 1].key;

    while (prefix.len > last.len || memcmp(prefix.data, last.data, prefix.len) != 0 ||
           slice_find_control(prefix) != NULL || !text_is_utf8(prefix.data, prefix.len) ||
           key_set_has(excluded, prefix))
        prefix.len--;
    return prefix;
}

void wanted_fini(struct wanted *wanted)
{
    free(wanted->keys);
    free(wanted->names);
}
