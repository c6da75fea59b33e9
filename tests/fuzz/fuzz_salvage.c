/* The salvage of a corrupted data.mdb must end, and emit only records that were once written.
 *
 * Random bytes would pass no checksum, so an input is a list of edits of a real file. */
#include <stdlib.h>
#include <unistd.h>

#include "tests/conformance/lmdb_image.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum action { FLIP, STORE, COPY_WORD, COPY_PAGE, ZERO, POINT_ALL, TRUNCATE, ACTIONS };

struct edit {
    uint8_t action, kind, page;
    uint8_t node; /* 0: the offset is in the page.  Then follow each node and its data in turn. */
    uint8_t offset, value;
};

static struct fixture *fixture;
static struct image image;

static void clean_up(void)
{
    (void)fixture_teardown(&(void *){fixture});
}

static void prepare(void)
{
    void *state = NULL;

    keys_make();
    (void)image_setup(&state);
    fixture = state;
    fixture->options.commit_interval_ms = 3600000;
    image_make(fixture, &image);
    (void)atexit(clean_up);
}

/* `bytes` has two spare pages at its end. */
static void edit_apply(struct edit edit, uint8_t *bytes, size_t *size)
{
    unsigned kind = edit.kind % KINDS;
    uint64_t number = image.pages[kind][edit.page % image.counts[kind]];
    const uint8_t *other = image.bytes + edit.value % image.map.pages * PAGE_BYTES;
    size_t start = number * PAGE_BYTES, at = start + edit.offset;
    struct page page;
    struct node node;
    bool has_nodes =
        page_open(&image.map, number, true, &page) || page_open(&image.map, number, false, &page);

    if (has_nodes && edit.node > 0 && page_node(&page, (edit.node - 1u) / 2 % page.count, &node))
        at += edit.node % 2 == 1 ? node.offset : (size_t)(node.data - page.bytes);
    switch (edit.action % ACTIONS) {
    case FLIP:
        bytes[at] ^= (uint8_t)(1u << edit.value % 8);
        break;
    case STORE:
        bytes[at] = edit.value;
        break;
    case COPY_WORD:
        memcpy(bytes + at, other + edit.offset, sizeof(uint64_t));
        break;
    case COPY_PAGE:
        memcpy(bytes + start + sizeof(number), other + sizeof(number), PAGE_BYTES - sizeof(number));
        break;
    case ZERO:
        memset(bytes + at, 0, (size_t)edit.value * edit.value / 16);
        break;
    case POINT_ALL:
        for (uint32_t i = 0; has_nodes && i < page.count && page_node(&page, i, &node); i++)
            bytes[start + node.offset] = (uint8_t)(number + edit.value);
        break;
    default:
        *size = at;
    }
}

static int record_check(struct dkv_read *read, struct dkv_slice key, struct dkv_slice value)
{
    (void)read;
    if (key.len == 0 && value.len <= NODE_KEY_MAX)
        return 0;
    for (unsigned i = 0; i < KEYS; i++) {
        if (key.len >= KEY_MAX || keys[i][3] != ((const char *)key.data)[3] ||
            key_compare(key, (struct dkv_slice){keys[i], strlen(keys[i])}) != 0)
            continue;
        for (uint64_t index = 1; index <= ROUNDS; index++) {
            if (key_compare(value, value_at(i, index)) == 0)
                return 0;
        }
    }
    abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct dkv_read read = {.emit = record_check};
    int fd, status = DKV_OK;
    struct edit edit;
    size_t file_size;
    uint8_t *bytes;

    if (fixture == NULL)
        prepare();
    file_size = image.size;
    bytes = calloc(1, image.size + (size_t)2 * PAGE_BYTES);
    if (bytes == NULL)
        abort();
    memcpy(bytes, image.bytes, image.size);
    for (size_t at = 0; at + sizeof(edit) <= size; at += sizeof(edit)) {
        memcpy(&edit, data + at, sizeof(edit));
        edit_apply(edit, bytes, &file_size);
    }
    fd = file_open(fixture);
    assert_int_equal(pwrite(fd, bytes, file_size, 0), file_size);
    assert_int_equal(ftruncate(fd, (off_t)file_size), 0);
    (void)close(fd);
    free(bytes);
    for (uint32_t attempt = 0; status != DKV_ENOENT; attempt++) {
        uint64_t index = 0;

        status = lmdb_salvage(fixture->path, attempt, &read, &index);
        assert_true(status == DKV_OK || status == DKV_ECORRUPT || status == DKV_ENOENT);
        assert_true(index <= ROUNDS);
    }
    return 0;
}
