/* One bit is flipped in a real data.mdb, in every kind of page, before the store opens or while it
 * is open.  Then every answer is right or DKV_ECORRUPT: gets of present and absent keys, scans, a
 * snapshot, and all of them again after two commits.  A signal fails the test.  What any of them
 * finds in a file, the node's check (an open and a snapshot) and the salvage must find too.
 *
 * LMDB_FLIPS is the number of flips for each kind of page, LMDB_FLIP_SEED their seed. */
/* stages: gcc full:asan */
#include "lmdb_image.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "plugins/storage/lmdb/format/guard.h"

enum { FLIPS = 280, FULL_FLIPS = 1000 };

static const char *const kind_names[KINDS] = {"meta", "catalog",  "branch",
                                              "leaf", "overflow", "free list"};

static struct sigaction guard_action;
static char trial_name[128];

/* --- answers --- */

/* Returns 1 if damage was reported. */
static unsigned outcome(int status, bool is_right, const char *what)
{
    if (status == DKV_ECORRUPT)
        return 1;
    if (!is_right)
        fail_msg("%s: wrong answer to %s (status %d)", trial_name, what, status);
    return 0;
}

static bool is_value(const struct content *content, unsigned key, struct dkv_slice value)
{
    return key_compare(value_at(key, content->written[key]), value) == 0;
}

/* The stride keeps a reader's memory of its last miss from answering for the next key. */
static unsigned gets_check(struct fixture *f, const struct content *content)
{
    static char value[VALUE_MAX];
    unsigned found = 0;

    for (unsigned n = 0; n < KEYS; n++) {
        unsigned i = n * 37 % KEYS;
        size_t len;
        int status = get_from(f->reader, keys[i], value, sizeof(value), &len);

        found += outcome(status,
                         content->written[i] == 0
                             ? status == DKV_ENOENT
                             : status == DKV_OK && len <= sizeof(value) &&
                                   is_value(content, i, (struct dkv_slice){value, len}),
                         keys[i]);
    }
    return found;
}

struct listing {
    union {
        struct dkv_scan scan;
        struct dkv_snapshot_read snapshot;
    };
    const struct content *content;
    unsigned next, end;
    uint64_t count;
    bool is_keys_only;
};

static unsigned next_present(struct listing *listing)
{
    while (listing->next < listing->end && listing->content->written[listing->next] == 0)
        listing->next++;
    return listing->next;
}

static int row_check(struct dkv_read *read, struct dkv_slice key, struct dkv_slice value)
{
    struct listing *listing = (struct listing *)read;
    unsigned i = next_present(listing);
    struct dkv_slice want = value_at(i, i < KEYS ? listing->content->written[i] : 0);

    if (listing->is_keys_only && want.len > value.len && value.len == DKV_VALUE_HEAD_BYTES)
        want.len = DKV_VALUE_HEAD_BYTES;
    if (i == listing->end || key_compare(key, (struct dkv_slice){keys[i], strlen(keys[i])}) != 0 ||
        key_compare(want, value) != 0)
        fail_msg("%s: wrong row in place of key %u", trial_name, i);
    listing->next++;
    listing->count++;
    return 0;
}

/* Each prefix has ten keys; the second scan of it is a page of three, after its third key. */
static unsigned scans_check(struct fixture *f, const struct content *content)
{
    unsigned found = 0;

    for (unsigned i = 0; i < 2 * KEYS / 10; i++) {
        unsigned first = i / 2 * 10;
        struct listing listing = {
            .scan = {.read = {.emit = row_check}, .prefix = {keys[first], 3}, .after = {"", 0}},
            .content = content,
            .is_keys_only = i % 3 == 0,
            .next = first,
            .end = first + 10};
        int status;

        if (i % 2 == 1) {
            listing.scan.after = (struct dkv_slice){keys[first + 2], strlen(keys[first + 2])};
            listing.scan.limit = 3;
            listing.next += 3;
        }
        status = (listing.is_keys_only ? lmdb_scan_keys : lmdb_scan)(f->reader, &listing.scan);
        found += outcome(status,
                         status == DKV_OK && (next_present(&listing) == listing.end ||
                                              (i % 2 == 1 && listing.count == 3)),
                         "a scan");
    }
    return found;
}

static int reverse_row_check(struct dkv_read *read, struct dkv_slice key, struct dkv_slice value)
{
    struct listing *listing = (struct listing *)read;

    while (listing->end > 0 && listing->content->written[listing->end - 1] == 0)
        listing->end--;
    listing->next = listing->end > 0 ? listing->end - 1 : 0;
    (void)row_check(read, key, value);
    listing->end--;
    return 0;
}

/* The first scan begins at the end of the tree, and the others below a key.  Each reads to its first. */
static unsigned reverse_scans_check(struct fixture *f, const struct content *content)
{
    unsigned found = 0;

    for (unsigned end = KEYS; end > KEYS / 8; end = end * 2 / 3) {
        struct listing listing = {.scan.read.emit = reverse_row_check,
                                  .content = content,
                                  .is_keys_only = end % 2 == 1,
                                  .end = end};
        int status;

        if (end < KEYS)
            listing.scan.after = (struct dkv_slice){keys[end], strlen(keys[end])};
        status = (listing.is_keys_only ? lmdb_scan_keys_reverse : lmdb_scan_reverse)(f->reader,
                                                                                     &listing.scan);
        listing.next = 0;
        found += outcome(status, status == DKV_OK && next_present(&listing) == listing.end,
                         "a reverse scan");
    }
    return found;
}

static unsigned snapshot_check(struct fixture *f, const struct content *content)
{
    struct listing listing = {.snapshot = {.read = {.emit = row_check}, .bytes_max = 16 << 10},
                              .content = content,
                              .end = KEYS};
    struct dkv_snapshot *snapshot;
    int status = f->store->ops->snapshot_open(f->store, &snapshot);

    if (status != DKV_OK)
        return outcome(status, false, "a new snapshot");
    do
        status = f->store->ops->snapshot_read(snapshot, &listing.snapshot);
    while (status == DKV_OK && !listing.snapshot.end);
    f->store->ops->snapshot_close(snapshot);
    return outcome(status, status == DKV_OK && next_present(&listing) == KEYS, "a snapshot");
}

static unsigned reads_check(struct fixture *f, const struct content *content)
{
    return gets_check(f, content) + scans_check(f, content) + reverse_scans_check(f, content) +
           snapshot_check(f, content);
}

/* The second commit reuses the pages that the free list names. */
static unsigned store_check(struct fixture *f, struct content content, uint64_t seed)
{
    unsigned found = reads_check(f, &content);

    for (unsigned i = 0; i < 2; i++) {
        int status = commit_round(f, &content, seed + i);

        found += outcome(status, status == DKV_OK, "a commit");
    }
    return found + reads_check(f, &content);
}

struct remains {
    struct dkv_read read;
    const struct content *content;
    unsigned differences; /* The daemon sees them in its digest. */
};

static int remains_add(struct dkv_read *read, struct dkv_slice key, struct dkv_slice value)
{
    struct remains *remains = (struct remains *)read;

    if (key.len > 0) {
        unsigned i = (unsigned)strtoul((const char *)key.data + 1, NULL, 10);

        if (remains->content->written[i] != 0 && is_value(remains->content, i, value))
            remains->differences--;
        else
            remains->differences++;
    }
    return 0;
}

/* Whether the tools would call the file intact.  Some attempt must lose at most one key; an old
 * value counts as two differences, and only more than one flipped bit may lead to it. */
static bool salvage_check(const struct fixture *f, const struct image *image, uint8_t mask)
{
    for (uint32_t attempt = 0;; attempt++) {
        struct remains remains = {.read.emit = remains_add, .content = &image->newest};
        uint64_t index = 0;
        int status;

        for (unsigned i = 0; i < KEYS; i++)
            remains.differences += image->newest.written[i] != 0;
        status = lmdb_salvage(f->path, attempt, &remains.read, &index);
        if (status == DKV_ENOENT)
            fail_msg("%s: the salvage loses more than one key", trial_name);
        if (index == image->newest.index &&
            remains.differences <= ((mask & (mask - 1)) == 0 ? 1u : 2u))
            return status == DKV_OK && remains.differences == 0;
    }
}

/* --- one flip --- */

struct flip {
    size_t offset;
    uint8_t mask;
    bool is_while_open;
};

static void flip_write(int fd, const struct image *image, struct flip flip)
{
    uint8_t byte = image->bytes[flip.offset] ^ flip.mask;

    assert_int_equal(pwrite(fd, &byte, 1, (off_t)flip.offset), 1);
}

/* True if the damage was reported. */
static bool trial(struct fixture *f, const struct image *image, struct flip flip)
{
    const struct content *content = &image->newest;
    struct dkv_error err = {0};
    int status, fd = file_open(f);
    bool passes_salvage, passes_check;
    unsigned found;

    (void)snprintf(trial_name, sizeof(trial_name), "page %zu, byte %zu ^ %#x, %s",
                   flip.offset / image->map.page_size, flip.offset % image->map.page_size,
                   (unsigned)flip.mask, flip.is_while_open ? "open" : "closed");
    assert_int_equal(pwrite(fd, image->bytes, image->size, 0), image->size);
    assert_int_equal(ftruncate(fd, (off_t)image->size), 0);
    if (!flip.is_while_open)
        flip_write(fd, image, flip);
    passes_salvage = !flip.is_while_open && salvage_check(f, image, flip.mask);
    status = store_try_open(f, &f->store, &err);
    if (status == DKV_OK)
        assert_int_equal(f->store->ops->reader_open(f->store, NULL, &f->reader, &err), DKV_OK);
    if (flip.is_while_open)
        flip_write(fd, image, flip);
    (void)close(fd);
    if (status != DKV_OK && passes_salvage)
        fail_msg("%s: the salvage misses that %s", trial_name, err.text);
    if (status != DKV_OK)
        return outcome(status, false, err.text) != 0;
    /* A wrong transaction number can select the older meta page, as after a crash. */
    if (flip.offset < 2 * (size_t)image->map.page_size && applied_now(f) == image->previous.index)
        content = &image->previous;
    assert_int_equal(applied_now(f), content->index);
    passes_check = !flip.is_while_open && snapshot_check(f, content) == 0;
    found = store_check(f, *content, flip.offset);
    store_shut(f);
    if (found != 0 && (passes_check || passes_salvage))
        fail_msg("%s: the %s misses it", trial_name, passes_check ? "check" : "salvage");
    return found != 0;
}

static uint64_t setting(const char *name, uint64_t fallback)
{
    const char *text = getenv(name);

    return text != NULL ? strtoull(text, NULL, 10) : fallback;
}

static bool is_full(void)
{
    const char *text = getenv("TEST_FULL");

    return text != NULL && text[0] != 0;
}

static struct image *image_new(struct fixture *f)
{
    struct image *image = calloc(1, sizeof(*image));

    assert_non_null(image);
    /* cmocka replaces the plugin's signal handlers before each test. */
    assert_int_equal(sigaction(SIGBUS, &guard_action, NULL), 0);
    assert_int_equal(sigaction(SIGSEGV, &guard_action, NULL), 0);
    f->options.commit_interval_ms = 3600000;
    f->options.map_size = 16 << 20;
    f->options.overlay_max = 1 << 20;
    image_make(f, image);
    assert_false(trial(f, image, (struct flip){0}));
    return image;
}

static void image_free(struct image *image)
{
    free(image->bytes);
    free(image);
}

static void test_no_flip_gives_a_wrong_answer(void **state)
{
    struct fixture *f = *state;
    struct image *image = image_new(f);
    uint64_t dice = setting("LMDB_FLIP_SEED", 1),
             flips = setting("LMDB_FLIPS", is_full() ? FULL_FLIPS : FLIPS);

    for (enum kind kind = META; kind < KINDS; kind++) {
        unsigned found = 0;

        assert_true(image->counts[kind] > 0);
        for (uint64_t i = 0; i < flips; i++) {
            struct flip flip = {.offset = offset_pick(image, kind, &dice)};

            flip.mask = (uint8_t)(1u << dice_roll(&dice) % 8);
            flip.is_while_open = i % 2 == 1;
            found += trial(f, image, flip);
        }
        print_message("%-9s %3zu pages, %llu flips: %u reported, the others harmless\n",
                      kind_names[kind], image->counts[kind], (unsigned long long)flips, found);
        assert_true(found > flips / 8);
    }
    image_free(image);
}

/* Each key in turn sorts far too high, then far too low, and the commits insert keys around it. */
static void test_writes_do_not_hide_a_key_that_is_out_of_order(void **state)
{
    struct fixture *f = *state;
    struct image *image = image_new(f);

    for (size_t i = 0; i < image->counts[LEAF]; i++) {
        struct page page;
        struct node node;

        assert_true(page_open(&image->map, image->pages[LEAF][i], true, &page));
        for (uint32_t j = 0; j < page.count && page_node(&page, j, &node); j++) {
            size_t digit = (size_t)((const uint8_t *)node.key.data - image->bytes) + 1;

            assert_true(trial(f, image, (struct flip){digit, 0x02, false}));
            assert_true(trial(f, image, (struct flip){digit, 0x10, false}));
        }
    }
    image_free(image);
}

/* Whether `old` is a page of the same kind that starts with the same key, or value size. */
static bool is_old_copy(const struct image *image, uint64_t old, uint64_t live)
{
    const uint8_t *a = image->bytes + old * image->map.page_size;
    const uint8_t *b = image->bytes + live * image->map.page_size;
    struct page pages[2];
    struct node nodes[2];

    if (old == live || load_u64(a) != old)
        return false;
    if (!page_open(&image->map, live, true, &pages[1]))
        return memcmp(a + 8, b + 8, 8) == 0;
    return page_open(&image->map, old, true, &pages[0]) && page_node(&pages[0], 0, &nodes[0]) &&
           page_node(&pages[1], 0, &nodes[1]) && key_compare(nodes[0].key, nodes[1].key) == 0;
}

static unsigned redirect(struct fixture *f, const struct image *image, const uint8_t *pointer)
{
    uint64_t live = load_u32(pointer);
    unsigned tried = 0;

    for (uint64_t old = META_PAGES; old < image->map.pages && old < 256 && live < 256; old++) {
        struct flip flip = {(size_t)(pointer - image->bytes), (uint8_t)(old ^ live), false};

        if (!is_old_copy(image, old, live))
            continue;
        assert_true(trial(f, image, flip));
        flip.is_while_open = true;
        assert_true(trial(f, image, flip));
        tried++;
    }
    return tried;
}

/* Old copies have valid checksums and keys in order.  Random flips seldom lead to one. */
static void test_a_pointer_to_an_old_copy_is_reported(void **state)
{
    struct fixture *f = *state;
    struct image *image = image_new(f);

    for (enum kind kind = BRANCH; kind <= LEAF; kind++) {
        unsigned tried = 0;

        for (size_t i = 0; i < image->counts[kind]; i++) {
            struct page page;
            struct node node;

            assert_true(page_open(&image->map, image->pages[kind][i], kind == LEAF, &page));
            for (uint32_t j = 0; j < page.count && page_node(&page, j, &node); j++)
                if (kind == BRANCH || node.flags == NODE_OVERFLOW)
                    tried +=
                        redirect(f, image, kind == LEAF ? node.data : page.bytes + node.offset);
        }
        assert_true(tried > 0);
    }
    image_free(image);
}

/* No separator bounds the last child, and the rows of short keys have valid checksums too. */
static void test_a_pointer_from_long_keys_to_short_ones_is_reported(void **state)
{
    struct fixture *f = *state;
    struct image *image = image_new(f);
    uint64_t number = image->pages[BRANCH][image->counts[BRANCH] - 1];
    struct flip flip = {.is_while_open = true};
    struct page page;
    struct node node = {0};

    assert_true(page_open(&image->map, number, false, &page));
    assert_true(page_node(&page, page.count - 1, &node));
    flip.offset = number * page.size + node.offset;
    flip.mask = (uint8_t)(node_child(&node) ^ image->pages[LEAF][0]);
    assert_true(trial(f, image, flip));
    image_free(image);
}

/* Only a commit would notice this, by overwriting the end of the value. */
static void test_a_free_page_within_a_value_is_reported(void **state)
{
    struct fixture *f = *state;
    struct image *image = image_new(f);
    struct page page;
    struct node node = {.data = image->bytes};

    assert_true(page_open(&image->map, image->pages[FREE_LIST][0], true, &page));
    assert_true(page_node(&page, 0, &node));
    for (size_t i = 0; i < image->counts[OVERFLOW]; i++) {
        uint64_t used = image->pages[OVERFLOW][i];
        const uint8_t *at = node.data + 8, *last = node.data + 8 * load_u64(node.data);

        while (at < last && load_u64(at) > used)
            at += 8;
        assert_true(trial(
            f, image, (struct flip){(size_t)(at - image->bytes), (uint8_t)(*at ^ used), false}));
    }
    image_free(image);
}

static void flip_each_bit(struct fixture *f, const struct image *image, uint64_t page, size_t from,
                          size_t to)
{
    for (size_t bit = 8 * from; bit < 8 * to; bit++)
        (void)trial(
            f, image,
            (struct flip){page * image->map.page_size + bit / 8, (uint8_t)(1u << bit % 8), false});
}

/* All keys depend on these few bytes.  The short form takes only the header of the state's node. */
static void test_each_bit_of_the_roots(void **state)
{
    struct fixture *f = *state;
    struct image *image = image_new(f);
    struct page page;

    assert_true(page_open(&image->map, image->pages[CATALOG][1], true, &page));
    flip_each_bit(f, image, page.number, page.upper, page.upper + NODE_HEADER + 1);
    for (unsigned i = 0; i < 2 && is_full(); i++) {
        flip_each_bit(f, image, i, 0, PAGE_HEADER + sizeof(struct meta));
        assert_true(page_open(&image->map, image->pages[CATALOG][i], true, &page));
        flip_each_bit(f, image, page.number, 0, PAGE_HEADER + 2 * page.count);
        flip_each_bit(f, image, page.number, page.upper, page.size);
    }
    image_free(image);
}

/* A free list that names a value in place of its old copy looks like a pointer to an old copy. */
static void test_a_flipped_free_list_brings_no_old_value_back(void **state)
{
    enum { LARGE = 3 };
    struct fixture *f = *state;

    for (uint64_t index = 1; index <= ROUNDS; index++) {
        struct dkv_mutation put = {.kind = DKV_PUT,
                                   .key = {keys[LARGE], strlen(keys[LARGE])},
                                   .value = value_at(LARGE, index)};
        struct image *image = calloc(1, sizeof(*image));
        struct page page;
        int fd;

        assert_non_null(image);
        store_reopen(f);
        assert_int_equal(apply_many(f, index, &put, 1), DKV_OK);
        assert_int_equal(sync_status(f, &image->newest.index), DKV_OK);
        image->newest.written[LARGE] = index;
        image_read(f, image);
        fd = file_open(f);
        assert_true(page_open(&image->map, image->pages[FREE_LIST][0], true, &page));
        for (size_t bit = 8 * (size_t)page.upper; bit < 8 * (size_t)page.size; bit++) {
            struct flip flip = {page.number * page.size + bit / 8, (uint8_t)(1u << bit % 8), false};

            if ((image->bytes[flip.offset] ^ flip.mask) != image->pages[OVERFLOW][0])
                continue;
            (void)snprintf(trial_name, sizeof(trial_name), "bit %zu of the free list", bit);
            flip_write(fd, image, flip);
            (void)salvage_check(f, image, flip.mask);
            flip_write(fd, image, (struct flip){.offset = flip.offset});
        }
        (void)close(fd);
        image_free(image);
    }
}

/* Splits, merges and reused pages must never look like damage. */
static void test_an_intact_file_is_never_reported(void **state)
{
    struct fixture *f = *state;
    struct content content = {0};

    (void)snprintf(trial_name, sizeof(trial_name), "no flip");
    for (unsigned round = 0; round < 300; round++) {
        if (round % 25 == 0)
            store_reopen(f);
        assert_int_equal(commit_round(f, &content, round), DKV_OK);
        assert_int_equal(reads_check(f, &content), 0);
    }
    assert_int_equal(f->errors_logged, 0);
}

/* Touching a page behind the end of the file raises SIGBUS, as a sector that cannot be read does. */
static void test_every_thread_survives_unreadable_pages(void **state)
{
    struct fixture *f = *state;
    struct image *image = image_new(f);
    int fd = file_open(f);

    for (size_t pages = 0; pages < image->map.pages; pages += 1 + pages / 2) {
        struct dkv_restore *restore;
        int status;

        (void)snprintf(trial_name, sizeof(trial_name), "%zu pages left", pages);
        assert_int_equal(pwrite(fd, image->bytes, image->size, 0), image->size);
        store_reopen(f);
        assert_int_equal(ftruncate(fd, (off_t)(pages * image->map.page_size)), 0);
        if (pages % 2 == 0)
            (void)store_check(f, image->newest, pages);
        status = f->store->ops->restore_open(f->store, 100, &restore);
        if (status == DKV_OK)
            f->store->ops->restore_abort(restore);
        (void)outcome(status, status == DKV_OK, "a restore");
        assert_true(pages > image->map.pages / 4 || status == DKV_ECORRUPT);
        store_shut(f);
    }
    (void)close(fd);
    image_free(image);
}

#define T(test) cmocka_unit_test_setup_teardown(test, image_setup, fixture_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(test_an_intact_file_is_never_reported),
        T(test_no_flip_gives_a_wrong_answer),
        T(test_writes_do_not_hide_a_key_that_is_out_of_order),
        T(test_a_pointer_to_an_old_copy_is_reported),
        T(test_a_pointer_from_long_keys_to_short_ones_is_reported),
        T(test_a_free_page_within_a_value_is_reported),
        T(test_each_bit_of_the_roots),
        T(test_a_flipped_free_list_brings_no_old_value_back),
        T(test_every_thread_survives_unreadable_pages),
    };

    guard_install();
    (void)sigaction(SIGBUS, NULL, &guard_action);
    keys_make();
    return cmocka_run_group_tests_name("lmdb_flips", tests, NULL, NULL);
}
