#include "cursor.h"

#include <string.h>
#include <sys/param.h>

#include "common/storage.h"
#include "overlay.h"

enum { SKIPS_IN_MEMORY_MAX = 256 };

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
    cursor->is_at_end = key_compare((struct dkv_slice){cursor->from, cursor->from_len},
                                    (struct dkv_slice){cursor->until, len}) >= 0;
}

static void release_snapshots(const struct cursor *cursor)
{
    rocksdb_release_snapshot(cursor->database->db, cursor->snapshot);
    if (cursor->overlay != NULL) {
        rocksdb_release_snapshot(cursor->overlay->db, cursor->overlay_snapshot);
        store_release(cursor->overlay);
    }
}

/* The database's snapshot comes first, so it has no write that the overlay's lacks. That holds
 * only until the overlay is retired. */
static void take_snapshots(struct cursor *cursor)
{
    for (;;) {
        cursor->overlay = overlay_acquire(cursor->database);
        cursor->snapshot = rocksdb_create_snapshot(cursor->database->db);
        if (cursor->overlay == NULL)
            return;
        cursor->overlay_snapshot = rocksdb_create_snapshot(cursor->overlay->db);
        if (cursor->overlay == atomic_load(&cursor->database->overlay))
            return;
        release_snapshots(cursor);
    }
}

void cursor_open(struct cursor *cursor, struct store *store, struct dkv_slice prefix,
                 struct dkv_slice after)
{
    cursor->database = store_acquire(store);
    take_snapshots(cursor);
    cursor->options = database_read_options(TIER_ALL);
    cursor->is_at_end = prefix.len > KEY_MAX;
    if (cursor->is_at_end)
        return;
    if (key_compare(after, prefix) < 0) {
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
    release_snapshots(cursor);
    store_release(cursor->database);
}

void cursor_spare_cache(struct cursor *cursor)
{
    rocksdb_readoptions_set_fill_cache(cursor->options, false);
}

/* The position of an iterator. */
struct source {
    rocksdb_iterator_t *iterator;
    bool is_valid;
    struct dkv_slice key;
};

static void look(struct source *source, char **error_out)
{
    source->is_valid = rocksdb_iter_valid(source->iterator);
    if (source->is_valid)
        source->key.data = rocksdb_iter_key(source->iterator, &source->key.len);
    else
        rocksdb_iter_get_error(source->iterator, error_out);
}

static void advance(struct source *source, char **error_out)
{
    rocksdb_iter_next(source->iterator);
    look(source, error_out);
}

static struct source seek(const struct cursor *cursor, const struct database *database,
                          const rocksdb_snapshot_t *snapshot, char **error_out)
{
    struct source source = {0};

    rocksdb_readoptions_set_snapshot(cursor->options, snapshot);
    source.iterator = rocksdb_create_iterator(database->db, cursor->options);
    rocksdb_iter_seek(source.iterator, cursor->from, cursor->from_len);
    look(&source, error_out);
    return source;
}

int cursor_walk(struct cursor *cursor, enum tier tier, cursor_visit *visit, void *ctx)
{
    struct source stored, newer = {0};
    unsigned skips = 0;
    char *text = NULL;
    int status;

    if (cursor->is_at_end)
        return DKV_OK;
    rocksdb_readoptions_set_read_tier(cursor->options, (int)tier);
    rocksdb_readoptions_set_max_skippable_internal_keys(
        cursor->options, tier == TIER_MEMORY ? SKIPS_IN_MEMORY_MAX : 0);
    stored = seek(cursor, cursor->database, cursor->snapshot, &text);
    if (cursor->overlay != NULL)
        newer = seek(cursor, cursor->overlay, cursor->overlay_snapshot, &text);
    while (text == NULL && (stored.is_valid || newer.is_valid)) {
        bool is_newer =
            newer.is_valid && !(stored.is_valid && key_compare(stored.key, newer.key) < 0);
        struct source *next = is_newer ? &newer : &stored;
        struct dkv_slice value;

        value.data = rocksdb_iter_value(next->iterator, &value.len);
        move_after(cursor, next->key);
        if (!is_newer || overlay_decode(&value)) {
            if (!visit(ctx, next->key, value))
                break;
        } else if (tier == TIER_MEMORY && ++skips == SKIPS_IN_MEMORY_MAX) {
            break;
        }
        if (is_newer && stored.is_valid && key_compare(newer.key, stored.key) >= 0)
            advance(&stored, &text);
        advance(next, &text);
    }
    cursor->is_at_end = text == NULL && !stored.is_valid && !newer.is_valid;
    rocksdb_iter_destroy(stored.iterator);
    if (newer.iterator != NULL)
        rocksdb_iter_destroy(newer.iterator);
    status = store_check(cursor->database->store, text);
    return status == DKV_PENDING ? DKV_OK : status;
}
