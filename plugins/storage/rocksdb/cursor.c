#include "cursor.h"

#include <string.h>
#include <sys/param.h>

enum { SKIPS_IN_MEMORY_MAX = 256 };

static bool is_before(struct dkv_slice a, struct dkv_slice b)
{
    size_t common = MIN(a.len, b.len);
    int order = common != 0 ? memcmp(a.data, b.data, common) : 0;

    return order < 0 || (order == 0 && a.len < b.len);
}

/* No stored key lies between a longer one and its first KEY_MAX bytes. */
static void move_after(struct cursor *cursor, struct dkv_slice key)
{
    size_t len = MIN(key.len, (size_t)KEY_MAX);

    if (len != 0)
        memcpy(cursor->from, key.data, len);
    cursor->from[len] = '\0';
    cursor->from_len = len + 1;
}

/* Without the bound, an iterator would walk through the tombstones behind the prefix. */
static void end_after_prefix(struct cursor *cursor, struct dkv_slice prefix)
{
    const unsigned char *bytes = prefix.data;
    size_t len = prefix.len;

    while (len > 0 && bytes[len - 1] == UCHAR_MAX)
        len--;
    if (len == 0)
        return;
    memcpy(cursor->until, bytes, len);
    cursor->until[len - 1] = (char)(bytes[len - 1] + 1);
    rocksdb_readoptions_set_iterate_upper_bound(cursor->options, cursor->until, len);
    cursor->is_at_end = !is_before((struct dkv_slice){cursor->from, cursor->from_len},
                                   (struct dkv_slice){cursor->until, len});
}

void cursor_open(struct cursor *cursor, struct store *store, struct dkv_slice prefix,
                 struct dkv_slice after)
{
    cursor->database = store_acquire(store);
    cursor->snapshot = rocksdb_create_snapshot(cursor->database->db);
    cursor->options = database_read_options(TIER_ALL);
    rocksdb_readoptions_set_snapshot(cursor->options, cursor->snapshot);
    cursor->is_at_end = prefix.len > KEY_MAX;
    if (cursor->is_at_end)
        return;
    if (is_before(after, prefix)) {
        memcpy(cursor->from, prefix.data, prefix.len);
        cursor->from_len = prefix.len;
    } else {
        /* Without any bound, this skips the state record under the empty key. */
        move_after(cursor, after);
    }
    end_after_prefix(cursor, prefix);
}

void cursor_close(struct cursor *cursor)
{
    rocksdb_readoptions_destroy(cursor->options);
    rocksdb_release_snapshot(cursor->database->db, cursor->snapshot);
    store_release(cursor->database);
}

void cursor_spare_cache(struct cursor *cursor)
{
    rocksdb_readoptions_set_fill_cache(cursor->options, false);
}

int cursor_walk(struct cursor *cursor, enum tier tier, cursor_visit *visit, void *ctx)
{
    rocksdb_iterator_t *iterator;
    char *text = NULL;
    int status;

    if (cursor->is_at_end)
        return DKV_OK;
    rocksdb_readoptions_set_read_tier(cursor->options, (int)tier);
    rocksdb_readoptions_set_max_skippable_internal_keys(
        cursor->options, tier == TIER_MEMORY ? SKIPS_IN_MEMORY_MAX : 0);
    iterator = rocksdb_create_iterator(cursor->database->db, cursor->options);
    rocksdb_iter_seek(iterator, cursor->from, cursor->from_len);
    for (; rocksdb_iter_valid(iterator); rocksdb_iter_next(iterator)) {
        struct dkv_slice key, value;

        key.data = rocksdb_iter_key(iterator, &key.len);
        value.data = rocksdb_iter_value(iterator, &value.len);
        move_after(cursor, key);
        if (!visit(ctx, key, value))
            break;
    }
    rocksdb_iter_get_error(iterator, &text);
    cursor->is_at_end = text == NULL && !rocksdb_iter_valid(iterator);
    rocksdb_iter_destroy(iterator);
    status = store_check(cursor->database->store, text);
    return status == DKV_PENDING ? DKV_OK : status;
}
