#include "database.h"

#include <endian.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>

#include "status.h"
#include "store.h"

enum {
    /* The state record lies under the empty key: u8 version, u64 index in little-endian order. */
    STATE_VERSION = 1,
    STATE_BYTES = 9,

    /* A compaction of level 0 rewrites all of the next level, so the two have about the same size. */
    LEVEL0_FILES = 8,
    BASE_LEVEL_BUFFERS = 5,
    LEVEL0_SLOWDOWN = 20,
    /* Near the stop, the daemon's usual limit of 4 MiB for a batch takes a second. */
    DELAY_NS_PER_BYTE_MAX = 240,
    BLOOM_BITS = 10,
    /* Both hold several keys of 4 KiB. With one key a block, an index is as large as its table. */
    BLOCK_BYTES = 8 << 10,
    INDEX_PARTITION_BYTES = 32 << 10,
    INDEX_RESTART_INTERVAL = 8,
    /* A file with so many tombstones among consecutive entries is compacted at once. */
    TOMBSTONE_WINDOW = 8192,
    TOMBSTONE_TRIGGER = 4096,
    FLUSH_POLL_NS = 200000000
};

static const char fixed_options[] =
    /* With assertions on, as in Debian, a line that does not fit on the disk aborts the process. */
    "info_log_level=HEADER_LEVEL;keep_log_file_num=1;"
    "stats_dump_period_sec=0;stats_persist_period_sec=0;"
    /* Otherwise the end of a scan may delete files on an event loop. */
    "avoid_unnecessary_blocking_io=true;"
    "avoid_flush_during_shutdown=true;"
    /* Raft's log shares the disk, so its syncs must not meet large bursts. */
    "bytes_per_sync=1048576;"
    /* Collecting blobs can take minutes. From twice LEVEL0_FILES on, a second compaction merges the
     * new files within level 0 meanwhile. */
    "max_background_flushes=1;max_background_compactions=2;"
    "allow_fallocate=false;max_manifest_file_size=16777216;"
    "max_file_opening_threads=1;table_cache_numshardbits=2;"
    "allow_concurrent_memtable_write=false;"
    "memtable_whole_key_filtering=true;memtable_prefix_bloom_size_ratio=0.02;"
    "level_compaction_dynamic_level_bytes=true;"
    "compaction_readahead_size=262144;blob_compaction_readahead_size=65536;"
    "enable_blob_files=true;blob_garbage_collection_force_threshold=0.5";

/* An overlay has a limit of its own, and never flushes. */
static const char overlay_options[] =
    "create_if_missing=true;info_log_level=HEADER_LEVEL;avoid_flush_during_shutdown=true;"
    "stats_dump_period_sec=0;stats_persist_period_sec=0;"
    "write_buffer_size=4000000000;arena_block_size=65536";

static uint64_t state_index(const char *state)
{
    uint64_t index;

    memcpy(&index, state + 1, sizeof(index));
    return le64toh(index);
}

/* --- the hook in each flush ---
 *
 * The daemon must hear of a flush before it is durable, also of one that RocksDB begins by itself.
 * The C API has no listeners, but it has merge operators. Each batch writes its state as a put and a
 * merge on top. A flush has to combine the two, on its own thread and before its file counts. No
 * reader looks at this key in a memtable, and no operand reaches a file. */

void batch_set_index(rocksdb_writebatch_t *batch, uint64_t index)
{
    char state[STATE_BYTES] = {STATE_VERSION};
    uint64_t stored = htole64(index);

    memcpy(state + 1, &stored, sizeof(stored));
    rocksdb_writebatch_put(batch, "", 0, state, sizeof(state));
    rocksdb_writebatch_merge(batch, "", 0, state, sizeof(state));
}

static void before_flush(struct database *database, uint64_t index)
{
    struct store *store = database->store;
    const struct dkv_host *host = store->host;

    reserve_update(&store->reserve, true);
    if (database->number == FOLDER_NEW || index <= atomic_load(&database->announced))
        return;
    atomic_store(&database->deletes, 0);
    if (host->size > offsetof(struct dkv_host, before_commit) && host->before_commit != NULL)
        host->before_commit(host->ctx, index);
    atomic_store(&database->announced, index);
    atomic_fetch_add(&store->counters.flushes, 1);
}

static char *merge_operands(void *database, const char *key, size_t key_len,
                            const char *const *operands, const size_t *lengths, int count,
                            unsigned char *success_out, size_t *len_out)
{
    char *state = key_len == 0 && lengths[count - 1] == STATE_BYTES ? malloc(STATE_BYTES) : NULL;

    (void)key;
    *success_out = state != NULL;
    *len_out = state != NULL ? STATE_BYTES : 0;
    if (state != NULL) {
        memcpy(state, operands[count - 1], STATE_BYTES);
        before_flush(database, state_index(state));
    }
    return state;
}

static char *merge_onto_value(void *database, const char *key, size_t key_len, const char *value,
                              size_t value_len, const char *const *operands, const size_t *lengths,
                              int count, unsigned char *success_out, size_t *len_out)
{
    (void)value;
    (void)value_len;
    return merge_operands(database, key, key_len, operands, lengths, count, success_out, len_out);
}

static const char *merge_name(void *database)
{
    (void)database;
    return "dkv.state";
}

static void merge_destroy(void *database)
{
    (void)database;
}

/* --- opening --- */

static void tune_tables(rocksdb_options_t *options, const struct store *store)
{
    rocksdb_block_based_table_options_t *table = rocksdb_block_based_options_create();

    /* A fixed version keeps the files readable after a downgrade of the library. */
    rocksdb_block_based_options_set_format_version(table, 5);
    rocksdb_block_based_options_set_block_cache(table, store->cache);
    rocksdb_block_based_options_set_filter_policy(
        table, rocksdb_filterpolicy_create_bloom_full(BLOOM_BITS));
    rocksdb_block_based_options_set_block_size(table, BLOCK_BYTES);
    /* Indexes and filters are in the cache, in partitions, and nothing is pinned there. */
    rocksdb_block_based_options_set_cache_index_and_filter_blocks(table, true);
    rocksdb_block_based_options_set_pin_top_level_index_and_filter(table, false);
    rocksdb_block_based_options_set_index_type(
        table, rocksdb_block_based_table_index_type_two_level_index_search);
    rocksdb_block_based_options_set_partition_filters(table, true);
    rocksdb_block_based_options_set_metadata_block_size(table, INDEX_PARTITION_BYTES);
    rocksdb_block_based_options_set_index_block_restart_interval(table, INDEX_RESTART_INTERVAL);
    rocksdb_options_set_block_based_table_factory(options, table);
    rocksdb_block_based_options_destroy(table);
}

static void tune(rocksdb_options_t *options, struct database *database)
{
    static const int compressions[] = {[COMPRESSION_LZ4] = rocksdb_lz4_compression,
                                       [COMPRESSION_ZSTD] = rocksdb_zstd_compression,
                                       [COMPRESSION_NONE] = rocksdb_no_compression};
    const struct store *store = database->store;
    const struct options *own = &store->options;
    bool is_new = database->number == FOLDER_NEW;

    rocksdb_options_set_create_if_missing(options, is_new);
    rocksdb_options_set_error_if_exists(options, is_new);
    rocksdb_options_set_max_open_files(options, is_new ? RESTORE_OPEN_FILES : (int)own->open_files);
    rocksdb_options_set_write_buffer_size(options, (size_t)store->memtable_bytes);
    /* During a restore, the old database keeps one memtable. */
    rocksdb_options_set_max_write_buffer_number(options, is_new ? MEMTABLES - 1 : MEMTABLES);
    rocksdb_options_set_disable_auto_compactions(options,
                                                 atomic_load(&database->is_compaction_off));
    rocksdb_options_set_num_levels(options, LEVELS);
    /* The index of a table is in memory while the table is written. */
    rocksdb_options_set_target_file_size_base(
        options, MIN(2 * own->write_buffer, 8 * store->memtable_bytes));
    rocksdb_options_set_max_bytes_for_level_base(options,
                                                 BASE_LEVEL_BUFFERS * store->memtable_bytes);
    rocksdb_options_set_level0_file_num_compaction_trigger(options, LEVEL0_FILES);
    rocksdb_options_set_max_compaction_bytes(options, 16 * own->write_buffer);
    /* database_update_delay takes the place of RocksDB's slowdown. */
    rocksdb_options_set_level0_slowdown_writes_trigger(options, LEVEL0_STOP);
    rocksdb_options_set_level0_stop_writes_trigger(options, LEVEL0_STOP);
    rocksdb_options_set_compression(options, compressions[own->compression]);
    rocksdb_options_set_min_blob_size(options, own->blob_min);
    rocksdb_options_set_blob_file_size(options, 2 * own->write_buffer);
    rocksdb_options_set_blob_compression_type(options, compressions[own->compression]);
    rocksdb_options_set_blob_cache(options, store->cache);
    rocksdb_options_add_compact_on_deletion_collector_factory(options, TOMBSTONE_WINDOW,
                                                              TOMBSTONE_TRIGGER);
    rocksdb_options_set_merge_operator(
        options, rocksdb_mergeoperator_create(database, merge_destroy, merge_onto_value,
                                              merge_operands, NULL, merge_name));
    tune_tables(options, store);
}

static int open_overlay(struct database *database, struct dkv_error *err)
{
    rocksdb_options_t *defaults = rocksdb_options_create(), *options = rocksdb_options_create();
    char *text = NULL;

    database->memory = rocksdb_create_mem_env();
    rocksdb_get_options_from_string(defaults, overlay_options, options, &text);
    if (text == NULL) {
        rocksdb_options_set_env(options, database->memory);
        database->db = rocksdb_open(options, "/overlay", &text);
    }
    rocksdb_options_destroy(options);
    rocksdb_options_destroy(defaults);
    return status_take(text, err);
}

static int open_files(struct database *database, struct dkv_error *err)
{
    rocksdb_options_t *defaults = rocksdb_options_create(), *options = rocksdb_options_create();
    char path[PATH_MAX], *text = NULL;

    folder_name(&database->store->folder, database->number, path);
    rocksdb_get_options_from_string(defaults, fixed_options, options, &text);
    if (text == NULL) {
        tune(options, database);
        database->db = database->is_read_only
                           ? rocksdb_open_for_read_only(options, path, false, &text)
                           : rocksdb_open(options, path, &text);
    }
    rocksdb_options_destroy(options);
    rocksdb_options_destroy(defaults);
    return status_take(text, err);
}

/* The probe comes first, because the head of the info log cannot be turned off. */
static int open_on_disk(struct database *database, struct dkv_error *err)
{
    const struct folder *folder = &database->store->folder;
    int status = reserve_probe(folder, OPENING_BYTES)
                     ? open_files(database, err)
                     : error_set(err, DKV_ENOSPC, "%s has no free space", folder->path);

    if (status != DKV_ENOSPC || database->number == FOLDER_NEW ||
        atomic_load(&database->is_compaction_off))
        return status;
    *err = (struct dkv_error){0};
    database->is_read_only = true;
    return open_files(database, err);
}

/* DKV_ENOENT: no file has the state record. */
static int read_durable_index(struct database *database, uint64_t *index_out, struct dkv_error *err)
{
    char *text = NULL;
    size_t len;
    char *state = rocksdb_get(database->db, database->read[TIER_PERSISTED], "", 0, &len, &text);
    int status = DKV_OK;

    if (state == NULL)
        return text != NULL ? status_take(text, err) : DKV_ENOENT;
    if (len > 0 && (unsigned char)state[0] > STATE_VERSION)
        status = error_set(err, DKV_ENOTSUP, "%s was written by a newer version of dkv",
                           database->store->folder.path);
    else if (len != STATE_BYTES || state[0] != STATE_VERSION)
        status = error_set(err, DKV_ECORRUPT, "the state record in %s is invalid",
                           database->store->folder.path);
    else
        *index_out = state_index(state);
    rocksdb_free(state);
    return status;
}

rocksdb_readoptions_t *database_read_options(enum tier tier)
{
    rocksdb_readoptions_t *options = rocksdb_readoptions_create();

    rocksdb_readoptions_set_read_tier(options, (int)tier);
    /* There are none. An iterator of 7.8 that looks for them overlooks an error or a cache miss at
     * the beginning of a file, and skips the rest of that level. */
    rocksdb_readoptions_set_ignore_range_deletions(options, true);
    return options;
}

static rocksdb_writeoptions_t *write_options(bool may_wait)
{
    rocksdb_writeoptions_t *options = rocksdb_writeoptions_create();

    rocksdb_writeoptions_disable_WAL(options, true);
    rocksdb_writeoptions_set_no_slowdown(options, !may_wait);
    return options;
}

static int open_database(struct store *store, uint64_t number, bool is_successor,
                         struct database **database_out, struct dkv_error *err)
{
    struct database *database = calloc(1, sizeof(*database));
    uint64_t index = 0;
    int status;

    if (database == NULL)
        return error_set(err, DKV_ENOMEM, "out of memory");
    database->store = store;
    database->number = number;
    atomic_store(&database->is_compaction_off, is_successor);
    for (enum tier tier = TIER_ALL; tier < TIERS; tier++)
        database->read[tier] = database_read_options(tier);
    database->write_waiting = write_options(true);
    database->write_at_once = write_options(false);
    status = number == FOLDER_NONE ? open_overlay(database, err) : open_on_disk(database, err);
    if (status == DKV_OK && number != FOLDER_NEW && number != FOLDER_NONE)
        status = read_durable_index(database, &index, err);
    if (status == DKV_ENOENT)
        status = error_set(err, DKV_ECORRUPT, "%s has no state record", store->folder.path);
    if (status != DKV_OK) {
        database_close(database);
        return status;
    }
    atomic_store(&database->applied, index);
    atomic_store(&database->announced, index);
    *database_out = database;
    return DKV_OK;
}

int database_open(struct store *store, uint64_t number, struct database **database_out,
                  struct dkv_error *err)
{
    return open_database(store, number, false, database_out, err);
}

int database_open_successor(const struct database *read_only, struct database **database_out,
                            struct dkv_error *err)
{
    return open_database(read_only->store, read_only->number, true, database_out, err);
}

int database_inspect(const char *path, rocksdb_t **db_out, uint64_t *index_out)
{
    rocksdb_options_t *options = rocksdb_options_create();
    rocksdb_readoptions_t *read = database_read_options(TIER_ALL);
    char *text = NULL, *state = NULL;
    size_t len = 0;
    int status;

    rocksdb_options_set_max_open_files(options, RESTORE_OPEN_FILES);
    *db_out = rocksdb_open_for_read_only(options, path, false, &text);
    if (text == NULL)
        state = rocksdb_get(*db_out, read, "", 0, &len, &text);
    status = status_take(text, NULL);
    if (status == DKV_OK && state != NULL && len == STATE_BYTES && state[0] == STATE_VERSION)
        *index_out = state_index(state);
    else if (status == DKV_OK)
        status = DKV_ECORRUPT;
    if (status != DKV_OK && *db_out != NULL)
        rocksdb_close(*db_out);
    rocksdb_free(state);
    rocksdb_readoptions_destroy(read);
    rocksdb_options_destroy(options);
    return status;
}

/* The option takes effect even if RocksDB cannot record it in a file. */
void database_enable_compaction(struct database *database)
{
    static const char *const names[] = {"disable_auto_compactions"}, *const values[] = {"false"};
    char *text = NULL;

    pthread_mutex_lock(&database->store->write_lock);
    rocksdb_set_options(database->db, 1, names, values, &text);
    pthread_mutex_unlock(&database->store->write_lock);
    (void)store_check(database->store, text);
    atomic_store(&database->is_compaction_off, false);
}

static void close_one(struct database *database)
{
    if (database->db != NULL)
        rocksdb_close(database->db);
    if (database->memory != NULL)
        rocksdb_env_destroy(database->memory);
    for (enum tier tier = TIER_ALL; tier < TIERS; tier++)
        rocksdb_readoptions_destroy(database->read[tier]);
    rocksdb_writeoptions_destroy(database->write_waiting);
    rocksdb_writeoptions_destroy(database->write_at_once);
    free(database);
}

void database_close(struct database *database)
{
    if (atomic_load(&database->overlay) != NULL)
        close_one(atomic_load(&database->overlay));
    close_one(database);
}

uint64_t database_property(const struct database *database, const char *name)
{
    uint64_t value = 0;

    return rocksdb_property_int(database->db, name, &value) == 0 ? value : 0;
}

uint64_t database_file_bytes(const struct database *database)
{
    return database_property(database, "rocksdb.live-sst-files-size") +
           database_property(database, "rocksdb.live-blob-file-size");
}

/* --- writing --- */

int batch_add(rocksdb_writebatch_t *batch, const struct dkv_mutation *mutations, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const struct dkv_mutation *m = &mutations[i];

        if (m->key.len == 0 || (m->kind != DKV_PUT && m->kind != DKV_DELETE))
            return DKV_EINVAL;
        if (m->key.len > KEY_MAX || (m->kind == DKV_PUT && m->value.len > VALUE_MAX))
            return DKV_ETOOBIG;
        if (m->kind == DKV_PUT)
            rocksdb_writebatch_put(batch, m->key.data, m->key.len,
                                   m->value.len != 0 ? m->value.data : "", m->value.len);
        else
            rocksdb_writebatch_delete(batch, m->key.data, m->key.len);
    }
    return DKV_OK;
}

int database_write(struct database *database, rocksdb_writebatch_t *batch, bool may_wait,
                   struct dkv_error *err)
{
    char *text = NULL;
    int status;

    if (database->is_read_only)
        return error_set(err, DKV_ENOSPC, "%s is opened read-only until its disk has free space",
                         database->store->folder.path);
    rocksdb_write(database->db, may_wait ? database->write_waiting : database->write_at_once, batch,
                  &text);
    status = status_take(text, err);
    /* A background error ends the wait in this way. The next attempt reports the error itself. */
    if (status == DKV_PENDING && may_wait)
        return error_set(err, DKV_EUNAVAIL, "a flush or a compaction has failed");
    return status;
}

static int flush(struct database *database, bool waits, struct dkv_error *err)
{
    rocksdb_flushoptions_t *options = rocksdb_flushoptions_create();
    char *text = NULL;

    rocksdb_flushoptions_set_wait(options, waits);
    rocksdb_flush(database->db, options, &text);
    rocksdb_flushoptions_destroy(options);
    return status_take(text, err);
}

uint64_t database_level_files(const struct database *database, unsigned level)
{
    char name[48], *text;
    uint64_t files;

    (void)snprintf(name, sizeof(name), "rocksdb.num-files-at-level%u", level);
    text = rocksdb_property_value(database->db, name);
    files = text != NULL ? strtoull(text, NULL, 10) : 0;
    rocksdb_free(text);
    return files;
}

/* RocksDB's own slowdown cuts the rate by a third with each flush until a compaction ends, and the
 * next one begins near that rate. One batch then takes so long that the storage counts as stuck. */
void database_update_delay(struct database *database)
{
    uint64_t files = database_level_files(database, 0);
    uint64_t excess = files > LEVEL0_SLOWDOWN ? files - LEVEL0_SLOWDOWN : 0;

    atomic_store(&database->delay_ns_per_byte,
                 DELAY_NS_PER_BYTE_MAX * excess / (LEVEL0_STOP - LEVEL0_SLOWDOWN));
}

bool database_is_backlogged(const struct database *database)
{
    return database_level_files(database, 0) >= LEVEL0_SLOWDOWN ||
           database_property(database, "rocksdb.actual-delayed-write-rate") != 0;
}

void database_compact(struct database *database, bool rewrites_last_level)
{
    enum { SKIP = 0, FORCE_OPTIMIZED = 3 }; /* of RocksDB's BottommostLevelCompaction */
    rocksdb_compactoptions_t *options = rocksdb_compactoptions_create();

    rocksdb_compactoptions_set_bottommost_level_compaction(
        options, rewrites_last_level ? FORCE_OPTIMIZED : SKIP);
    /* Writes may return meanwhile, and need their own compactions. */
    rocksdb_compactoptions_set_exclusive_manual_compaction(options, false);
    rocksdb_compact_range_opt(database->db, options, NULL, 0, NULL, 0);
    rocksdb_compactoptions_destroy(options);
}

void database_begin_flush(struct database *database)
{
    if (database_property(database, "rocksdb.num-immutable-mem-table") == 0 &&
        !database_is_backlogged(database))
        (void)flush(database, false, NULL);
}

/* Once 7.8 has recovered from a full disk, its flushes report success without waiting. So only the
 * files are believed. */
int database_sync(struct database *database, uint64_t *durable_out, struct dkv_error *err)
{
    uint64_t wanted = atomic_load(&database->applied);

    for (;;) {
        bool has_overlay = atomic_load(&database->overlay) != NULL;
        int status = database->is_read_only ? DKV_OK : flush(database, true, err);

        if (status == DKV_OK)
            status = read_durable_index(database, durable_out, err);
        if (status != DKV_ENOENT && (status != DKV_OK || *durable_out >= wanted))
            return status;
        if (has_overlay)
            return DKV_ENOSPC;
        if (atomic_load(&database->store->is_closing))
            return DKV_ECANCELED;
        (void)nanosleep(&(struct timespec){.tv_nsec = FLUSH_POLL_NS}, NULL);
    }
}
