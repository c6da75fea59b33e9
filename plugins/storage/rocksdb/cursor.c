#include "cursor.h"

#include <string.h>
#include <sys/param.h>

#include "common/storage.h"
#include "overlay.h"

enum { SKIPS_IN_MEMORY_MAX = 256 };

static struct dkv_slice from_of(const struct cursor *cursor)
{
    return (struct dkv_slice){cursor->from, cursor->from_len};
}

/* No stored key lies between a longer one and its first KEY_MAX bytes with a zero byte. */
static void move_after(struct cursor *cursor, struct dkv_slice key)
{
    size_t len = MIN(key.len, (size_t)KEY_MAX);

    if (len != 0)
        memcpy(cursor->from, key.data, len);
    cursor->from[len] = '\0';
    cursor->from_len = cursor->is_reverse && len == key.len ? len : len + 1;
}

/* Without the bound, an iterator would walk through the tombstones behind the prefix. */
static void begin_forward(struct cursor *cursor, struct dkv_slice prefix, struct dkv_slice after)
{
    struct dkv_slice until = key_after_prefix(prefix, cursor->until);

    if (key_compare(after, prefix) < 0) {
        memcpy(cursor->from, prefix.data, prefix.len);
        cursor->from_len = prefix.len;
    } else {
        /* Without any bound, this skips the state record under the empty key. */
        move_after(cursor, after);
    }
    if (until.len == 0)
        return;
    rocksdb_readoptions_set_iterate_upper_bound(cursor->options, until.data, until.len);
    cursor->is_at_end = key_compare(from_of(cursor), until) >= 0;
}

static void begin_reverse(struct cursor *cursor, struct dkv_slice prefix, struct dkv_slice after)
{
    /* The state record lies under the empty key. */
    struct dkv_slice lowest = prefix.len > 0 ? prefix : (struct dkv_slice){"", 1};

    move_after(cursor, key_above_scan(prefix, after, cursor->until));
    memcpy(cursor->until, lowest.data, lowest.len);
    rocksdb_readoptions_set_iterate_lower_bound(cursor->options, cursor->until, lowest.len);
    cursor->is_at_end = cursor->from_len > 0 && key_compare(from_of(cursor), lowest) <= 0;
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
                 struct dkv_slice after, bool is_reverse)
{
    cursor->database = store_acquire(store);
    take_snapshots(cursor);
    cursor->options = database_read_options(TIER_ALL);
    cursor->is_reverse = is_reverse;
    cursor->is_at_end = prefix.len > KEY_MAX;
    if (!cursor->is_at_end)
        (is_reverse ? begin_reverse : begin_forward)(cursor, prefix, after);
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

static void advance(const struct cursor *cursor, struct source *source, char **error_out)
{
    (cursor->is_reverse ? rocksdb_iter_prev : rocksdb_iter_next)(source->iterator);
    look(source, error_out);
}

static struct source seek(const struct cursor *cursor, const struct database *database,
                          const rocksdb_snapshot_t *snapshot, char **error_out)
{
    struct source source = {0};

    rocksdb_readoptions_set_snapshot(cursor->options, snapshot);
    source.iterator = rocksdb_create_iterator(database->db, cursor->options);
    if (cursor->is_reverse)
        rocksdb_iter_seek_to_last(source.iterator);
    else
        rocksdb_iter_seek(source.iterator, cursor->from, cursor->from_len);
    look(&source, error_out);
    return source;
}

static bool comes_before(const struct cursor *cursor, struct dkv_slice a, struct dkv_slice b)
{
    return (cursor->is_reverse ? key_compare(b, a) : key_compare(a, b)) < 0;
}

/* In reverse the position becomes the upper bound, as a copy, because it moves during the walk. */
static void prepare_walk(struct cursor *cursor, enum tier tier)
{
    rocksdb_readoptions_set_read_tier(cursor->options, (int)tier);
    rocksdb_readoptions_set_max_skippable_internal_keys(
        cursor->options, tier == TIER_MEMORY ? SKIPS_IN_MEMORY_MAX : 0);
    if (!cursor->is_reverse || cursor->from_len == 0)
        return;
    memcpy(cursor->above, cursor->from, cursor->from_len);
    rocksdb_readoptions_set_iterate_upper_bound(cursor->options, cursor->above, cursor->from_len);
}

int cursor_walk(struct cursor *cursor, enum tier tier, cursor_visit *visit, void *ctx)
{
    struct source stored, newer = {0};
    unsigned skips = 0;
    char *text = NULL;
    int status;

    if (cursor->is_at_end)
        return DKV_OK;
    prepare_walk(cursor, tier);
    stored = seek(cursor, cursor->database, cursor->snapshot, &text);
    if (cursor->overlay != NULL)
        newer = seek(cursor, cursor->overlay, cursor->overlay_snapshot, &text);
    while (text == NULL && (stored.is_valid || newer.is_valid)) {
        bool is_newer =
            newer.is_valid && !(stored.is_valid && comes_before(cursor, stored.key, newer.key));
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
        if (is_newer && stored.is_valid && !comes_before(cursor, newer.key, stored.key))
            advance(cursor, &stored, &text);
        advance(cursor, next, &text);
    }
    cursor->is_at_end = text == NULL && !stored.is_valid && !newer.is_valid;
    rocksdb_iter_destroy(stored.iterator);
    if (newer.iterator != NULL)
        rocksdb_iter_destroy(newer.iterator);
    status = store_check(cursor->database->store, text);
    return status == DKV_PENDING ? DKV_OK : status;
}
