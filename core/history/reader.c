#include "history/reader.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/file.h"
#include "base/mem.h"
#include "kv/txn.h"
#include "history/disk/format.h"
#include "history/private.h"

/* Most blocks end a little after HISTORY_BLOCK_BYTES. */
enum { BLOCK_READ_BYTES = HISTORY_BLOCK_BYTES + 512, PAGES_READ_BYTES = 6 * BLOCK_READ_BYTES };
/* Beyond one for each reader.  More could take the descriptors that are reserved for the log. */
enum { OPEN_FILES_MAX = 32 };

/* Sums of history_cursor_growth for one page: of all its changes, and of those after the revision
 * that was asked for last.  Threads share them, so each is one word, with a tag above the sum. */
struct page_growth {
    _Atomic uint64_t whole, partial;
};

struct history_directory {
    struct history_table pages;
    uint8_t bytes[];
};

/* The block that was read last for one purpose. */
struct cached_block {
    struct history_file *file; /* with a reference; NULL: there is none */
    uint64_t offset;
    struct history_buffer buffer;
    struct history_block block;
};

struct history_reader {
    struct history *history;
    struct fs *fs;
    struct open_file {
        struct history_file *file; /* with a reference */
        struct fs_file *handle;
        uint64_t used;
    } open[HISTORY_READER_FILES];
    uint64_t uses;
    struct cached_block changes, times;
};

struct history_cursor {
    struct history_reader *reader;
    struct history_file *file;
    struct history_buffer buffer;
    struct history_table page; /* empty if none is loaded */
    size_t page_number, row;
    struct buf key, bound; /* copies, because a key may lie in a page that is replaced */
};

/* --- files and blocks --- */

struct history_reader *history_reader_new(struct history *history, struct fs *fs)
{
    struct history_reader *reader = xcalloc(1, sizeof(*reader));

    reader->history = history;
    reader->fs = fs;
    reader->changes.buffer.read_ahead = BLOCK_READ_BYTES;
    return reader;
}

static void close_file(struct history_reader *r, struct open_file *open)
{
    if (open->file == NULL)
        return;
    atomic_fetch_sub(&r->history->open_files, 1);
    file_close(open->handle);
    history__file_unref(open->file);
    *open = (struct open_file){0};
}

static void forget_block(struct cached_block *cached)
{
    history__file_unref(cached->file);
    cached->file = NULL;
    buf_reset(&cached->buffer.bytes);
}

void history_reader_rest(struct history_reader *reader)
{
    for (size_t i = 0; i < HISTORY_READER_FILES; i++)
        close_file(reader, &reader->open[i]);
}

void history_reader_drop_block(struct history_reader *reader)
{
    forget_block(&reader->changes);
    history_buffer_fini(&reader->changes.buffer);
}

void history_reader_free(struct history_reader **reader)
{
    struct history_reader *r = *reader;

    if (r == NULL)
        return;
    *reader = NULL;
    history_reader_rest(r);
    forget_block(&r->changes);
    forget_block(&r->times);
    history_buffer_fini(&r->changes.buffer);
    history_buffer_fini(&r->times.buffer);
    free(r);
}

/* A lack of descriptors or memory passes, and says nothing about the file. */
static int fail(struct history_file *file, int status)
{
    if (status != DKV_EUNAVAIL && status != DKV_ENOMEM)
        atomic_store(&file->is_damaged, true);
    return HISTORY_EFETCHING;
}

/* The file's own slot, or a free one, or the one that was used least recently. */
static struct open_file *choose_slot(struct history_reader *r, const struct history_file *file)
{
    bool may_open_more = atomic_load(&r->history->open_files) < OPEN_FILES_MAX;
    struct open_file *slot = &r->open[0];

    for (struct open_file *at = r->open; at < r->open + HISTORY_READER_FILES; at++) {
        if (at->file == file)
            return at;
        if (at->used < slot->used && (at->file != NULL || may_open_more))
            slot = at;
    }
    return slot;
}

static int open_file(struct history_reader *r, struct history_file *file,
                     struct fs_file **handle_out)
{
    struct open_file *open = choose_slot(r, file);
    int status = DKV_OK;

    if (open->file != file) {
        close_file(r, open);
        atomic_fetch_add(&r->history->open_files, 1);
        open->file = history__file_ref(file);
        status = r->fs->ops->open(r->fs, file->path, FS_READ, &open->handle);
        /* A copy from a peer may have taken the name of a removed file. */
        if (atomic_load(&file->is_removed))
            status = DKV_ENOENT;
    }
    open->used = ++r->uses;
    if (status != DKV_OK)
        close_file(r, open);
    *handle_out = open->handle;
    return status;
}

static int read_block(struct history_reader *r, struct history_file *file,
                      struct history_buffer *buffer, uint64_t offset,
                      struct history_block *block_out)
{
    struct fs_file *handle;
    int status = open_file(r, file, &handle);

    if (status == DKV_OK)
        status = history_block_read(buffer, handle, offset, file->bytes, block_out);
    if (status == DKV_OK)
        return DKV_OK;
    (void)fail(file, status);
    return HISTORY_EFETCHING;
}

static int read_cached(struct history_reader *r, struct cached_block *cached,
                       struct history_file *file, uint64_t offset, enum history_block_type type)
{
    int status;

    if (cached->file == file && cached->offset == offset)
        return DKV_OK;
    forget_block(cached);
    status = read_block(r, file, &cached->buffer, offset, &cached->block);
    if (status != DKV_OK)
        return status;
    if (cached->block.type != type)
        return fail(file, DKV_ECORRUPT);
    cached->file = history__file_ref(file);
    cached->offset = offset;
    return DKV_OK;
}

/* Borrowed from the file; NULL if it cannot be read. */
static const struct history_directory *directory_of(struct history_reader *r,
                                                    struct history_file *file)
{
    struct history_directory *known = atomic_load(&file->directory), *loaded;
    struct history_buffer buffer = {0};
    struct history_block block;

    if (known == NULL && read_block(r, file, &buffer, file->directory_offset, &block) == DKV_OK) {
        size_t len = decoder_left(&block.payload);

        loaded = xmalloc(sizeof(*loaded) + len);
        memcpy(loaded->bytes, block.payload.at, len);
        block.payload = decoder_of(loaded->bytes, len);
        if (block.type != HISTORY_DIRECTORY ||
            history_table_decode(block.payload, &loaded->pages) != DKV_OK)
            (void)fail(file, DKV_ECORRUPT);
        else if (atomic_compare_exchange_strong(&file->directory, &known, loaded))
            known = loaded;
        if (known != loaded)
            free(loaded);
    }
    history_buffer_fini(&buffer);
    return known;
}

static bool covers(const struct history_file *file, uint64_t revision)
{
    return revision > file->after && revision <= file->through;
}

/* --- by key --- */

struct history_cursor *history_cursor_new(struct history_reader *reader, struct history_file *file)
{
    struct history_cursor *cursor = xcalloc(1, sizeof(*cursor));

    cursor->reader = reader;
    cursor->file = file;
    cursor->buffer.read_ahead = BLOCK_READ_BYTES;
    return cursor;
}

void history_cursor_free(struct history_cursor **cursor)
{
    if (*cursor == NULL)
        return;
    history_buffer_fini(&(*cursor)->buffer);
    buf_fini(&(*cursor)->key);
    buf_fini(&(*cursor)->bound);
    free(*cursor);
    *cursor = NULL;
}

static int load_page(struct history_cursor *c, size_t number)
{
    const struct history_table *pages = &atomic_load(&c->file->directory)->pages;
    struct history_block block;
    int status;

    if (number == pages->count)
        return DKV_ENOENT;
    /* A list reads one page after another. */
    if (c->page.count == 0 || number != c->page_number + 1)
        c->buffer.read_ahead = BLOCK_READ_BYTES;
    else if (c->buffer.read_ahead < PAGES_READ_BYTES)
        c->buffer.read_ahead += BLOCK_READ_BYTES;
    c->page.count = c->row = 0;
    c->page_number = number;
    status =
        read_block(c->reader, c->file, &c->buffer, history_table_row(pages, number).value, &block);
    if (status != DKV_OK)
        return status;
    if (block.type != HISTORY_PAGE || history_table_decode(block.payload, &c->page) != DKV_OK)
        return fail(c->file, DKV_ECORRUPT);
    return DKV_OK;
}

static int current_entry(struct history_cursor *c, struct history_entry *entry_out)
{
    struct history_row row;

    if (c->row >= c->page.count)
        return fail(c->file, DKV_ECORRUPT);
    row = history_table_row(&c->page, c->row);
    if (row.key.len == 0 || !covers(c->file, row.revision))
        return fail(c->file, DKV_ECORRUPT);
    *entry_out = (struct history_entry){.key = row.key,
                                        .revision = row.revision,
                                        .has_old = (row.value & HISTORY_HAS_OLD) != 0,
                                        .has_new = (row.value & HISTORY_HAS_NEW) != 0,
                                        .place = row.value};
    return DKV_OK;
}

int history_cursor_seek(struct history_cursor *cursor, struct dkv_slice key, uint64_t after,
                        struct history_entry *entry_out)
{
    const struct history_directory *directory = directory_of(cursor->reader, cursor->file);
    size_t row = history_table_search(&cursor->page, key, after), number;
    int status;

    if (directory == NULL)
        return HISTORY_EFETCHING;
    number = row > 0 && row < cursor->page.count
                 ? cursor->page_number
                 : history_table_search(&directory->pages, key, after);
    if (number != cursor->page_number || cursor->page.count == 0) {
        /* The key may lie in the page that is about to be replaced. */
        buf_set(&cursor->key, key);
        key.data = cursor->key.data;
        status = load_page(cursor, number);
        if (status != DKV_OK)
            return status;
        row = history_table_search(&cursor->page, key, after);
    }
    cursor->row = row;
    return current_entry(cursor, entry_out);
}

int history_cursor_seek_back(struct history_cursor *cursor, struct dkv_slice key, uint64_t through,
                             struct history_entry *entry_out)
{
    size_t number;
    int status;

    buf_set(&cursor->bound, key);
    key.data = cursor->bound.data;
    status = history_cursor_seek(cursor, key, through, entry_out);
    number = cursor->page_number;
    if (status != DKV_OK && status != DKV_ENOENT)
        return status;
    if (status == DKV_ENOENT)
        number = atomic_load(&cursor->file->directory)->pages.count;
    if (status == DKV_ENOENT || cursor->row == 0) {
        status = number > 0 ? load_page(cursor, number - 1) : DKV_ENOENT;
        if (status != DKV_OK)
            return status;
        /* A page that contradicts the directory could make a walk go round in circles. */
        cursor->row = history_table_search(&cursor->page, key, through);
        if (cursor->row != cursor->page.count)
            return fail(cursor->file, DKV_ECORRUPT);
    }
    cursor->row--;
    return current_entry(cursor, entry_out);
}

int history_cursor_next_key(struct history_cursor *cursor, struct history_entry *entry_out)
{
    struct dkv_slice key = history_table_row(&cursor->page, cursor->row).key;
    size_t row = history_table_end_of_run(&cursor->page, cursor->row);

    if (row == cursor->page.count ||
        kv_key_compare(history_table_row(&cursor->page, row).key, key) <= 0)
        return history_cursor_seek(cursor, key, UINT64_MAX, entry_out);
    cursor->row = row;
    return current_entry(cursor, entry_out);
}

int history_cursor_next(struct history_cursor *cursor, struct history_entry *entry_out)
{
    int status = DKV_OK;

    dkv_assert(cursor->row < cursor->page.count);
    if (++cursor->row == cursor->page.count)
        status = load_page(cursor, cursor->page_number + 1);
    return status == DKV_OK ? current_entry(cursor, entry_out) : status;
}

int history_reader_change(struct history_reader *reader, struct history_file *file, uint64_t place,
                          struct kv_change *change_out)
{
    uint64_t offset = history_place_block(place);
    size_t inner = history_place_inner(place);
    int status = read_cached(reader, &reader->changes, file, offset, HISTORY_CHANGES);
    struct decoder payload;

    if (status != DKV_OK)
        return status;
    payload = reader->changes.block.payload;
    (void)decoder_bytes(&payload, inner);
    if (history_change_decode(&payload, file->version, file->after, change_out) != DKV_OK ||
        !covers(file, change_out->revision) || history_place(offset, inner, change_out) != place)
        return fail(file, DKV_ECORRUPT);
    return DKV_OK;
}

/* --- growth --- */

static struct page_growth *page_growths_of(struct history_file *file, size_t pages)
{
    struct page_growth *known = atomic_load(&file->page_growths), *made;

    if (known != NULL)
        return known;
    made = xcalloc(pages, sizeof(*made));
    if (atomic_compare_exchange_strong(&file->page_growths, &known, made))
        return made;
    free(made);
    return known;
}

static int32_t growth_in_page(const struct history_table *page, const struct kv_range *keys,
                              uint64_t after)
{
    int32_t sum = 0;

    for (size_t i = 0; i < page->count; i++) {
        struct history_row row = history_table_row(page, i);
        int growth = ((row.value & HISTORY_HAS_NEW) != 0) - ((row.value & HISTORY_HAS_OLD) != 0);

        if (growth != 0 && row.revision > after && kv_range_contains(keys, row.key))
            sum += growth;
    }
    return sum;
}

int history_cursor_growth(struct history_cursor *cursor, struct dkv_slice first,
                          struct dkv_slice end, uint64_t after, struct budget *budget,
                          int64_t *sum_out)
{
    const struct kv_range keys = {KV_RANGE_BETWEEN, first, end};
    struct history_file *file = cursor->file;
    const struct history_directory *directory = directory_of(cursor->reader, file);
    uint64_t tag = max_u64(after, file->after) - file->after + 1;
    size_t low, high;

    if (directory == NULL)
        return HISTORY_EFETCHING;
    low = history_table_search(&directory->pages, first, 0);
    high = end.len == 0 ? SIZE_MAX : history_table_search(&directory->pages, end, 0);
    *sum_out = 0;
    for (size_t i = low; i <= high && i < directory->pages.count; i++) {
        struct page_growth *sums = &page_growths_of(file, directory->pages.count)[i];
        _Atomic uint64_t *slot = tag == 1 ? &sums->whole : &sums->partial;
        bool is_shared = i != low && i != high && tag <= UINT32_MAX;
        uint64_t word = atomic_load(slot);

        if (!is_shared || word >> 32 != tag) {
            if (load_page(cursor, i) != DKV_OK)
                return HISTORY_EFETCHING;
            budget_spend(budget, HISTORY_BLOCK_BYTES);
            word = tag << 32 | (uint32_t)growth_in_page(&cursor->page, &keys, after);
            if (is_shared)
                atomic_store(slot, word);
        }
        *sum_out += (int32_t)(uint32_t)word;
    }
    return DKV_OK;
}

/* --- times --- */

int history_reader_periods(struct history_reader *reader, struct history_file *file,
                           struct kv_periods *to)
{
    int status = read_cached(reader, &reader->times, file, file->times_offset, HISTORY_TIMES);

    if (status == DKV_OK && history_periods_decode(reader->times.block.payload, file->version,
                                                   file->through, to) != DKV_OK)
        return fail(file, DKV_ECORRUPT);
    return status;
}
