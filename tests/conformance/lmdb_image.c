#include "lmdb_image.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

char keys[KEYS][KEY_MAX];
static char noise[VALUE_MAX + 256];

/* Thousands of commits would take minutes on a disk, so the store is in memory where possible. */
int image_setup(void **state)
{
    char path[] = "/dev/shm/dkv-lmdb-test-XXXXXX";
    struct fixture *f;

    assert_int_equal(fixture_setup(state), 0);
    f = *state;
    if (mkdtemp(path) == NULL)
        return 0;
    assert_int_equal(rmdir(f->path), 0);
    memcpy(f->path, path, sizeof(path));
    return 0;
}

uint64_t dice_roll(uint64_t *dice)
{
    *dice = *dice * 6364136223846793005u + 1442695040888963407u;
    return *dice >> 33;
}

static size_t dice_below(uint64_t *dice, size_t limit)
{
    return (size_t)(dice_roll(dice) * limit >> 31);
}

/* Long keys make a deep tree of few pages.  Some exceed the limit of LMDB. */
void keys_make(void)
{
    uint64_t dice = 1;

    for (unsigned i = 0; i < KEYS; i++)
        (void)snprintf(keys[i], KEY_MAX, "k%03u-%0*d", i,
                       i % 5 == 0   ? 1
                       : i % 7 == 0 ? 1100
                                    : 371,
                       0);
    for (size_t i = 0; i < sizeof(noise); i++)
        noise[i] = (char)dice_roll(&dice);
}

/* A key keeps its size, so that an old copy of a page differs in nothing but the values. */
struct dkv_slice value_at(unsigned key, uint64_t index)
{
    size_t len = key % 16 == 3 ? 3000 + key * 6000 / KEYS : key % 2 == 0 ? 120 : key;

    return (struct dkv_slice){noise + (index * 7 + key) % 256, len};
}

int commit_round(struct fixture *f, struct content *content, uint64_t seed)
{
    struct dkv_mutation mutations[KEYS];
    struct content next = *content;
    unsigned cleared = (unsigned)(dice_roll(&seed) % KEYS);
    size_t count = 0;
    uint64_t durable;
    int status;

    next.index++;
    for (unsigned i = 0; i < KEYS; i++) {
        uint64_t roll = dice_roll(&seed) % 16;
        bool deletes = roll == 0 || (i >= cleared && i < cleared + 12);

        if (!deletes && roll > (next.index == 1 ? 14 : 4))
            continue;
        next.written[i] = deletes ? 0 : next.index;
        mutations[count++] = (struct dkv_mutation){.kind = deletes ? DKV_DELETE : DKV_PUT,
                                                   .key = {keys[i], strlen(keys[i])},
                                                   .value = value_at(i, next.index)};
    }
    status = apply_many(f, next.index, mutations, count);
    if (status != DKV_OK)
        return status;
    *content = next;
    return sync_status(f, &durable);
}

/* --- the image, and which pages are what --- */

static void page_note(struct image *image, enum kind kind, uint64_t number)
{
    assert_true(image->counts[kind] < PAGES_MAX);
    image->pages[kind][image->counts[kind]++] = number;
}

/* `kind` is LEAF for the content, whose other pages have kinds of their own. */
/* NOLINTNEXTLINE(misc-no-recursion): the tree is a few pages deep. */
static void tree_note(struct image *image, enum kind kind, uint64_t number, unsigned depth)
{
    struct page page;

    if (depth == 0)
        return;
    assert_true(page_open(&image->map, number, depth == 1, &page));
    page_note(image, kind == LEAF && depth > 1 ? BRANCH : kind, number);
    for (uint32_t i = 0; i < page.count; i++) {
        struct node node = {0};
        struct tree tree;
        struct dkv_slice value;
        struct extent extent;

        assert_true(page_node(&page, i, &node));
        if (depth > 1) {
            tree_note(image, kind, node_child(&node), depth - 1);
        } else if (node_tree(&node, &tree)) {
            image->depth = tree.depth > image->depth ? tree.depth : image->depth;
            tree_note(image, i + 1 < page.count ? LEAF : CATALOG, tree.root, tree.depth);
        } else {
            assert_true(node_value(&image->map, &node, &value, &extent));
            for (uint32_t j = 0; j < extent.count; j++)
                page_note(image, kind == LEAF ? OVERFLOW : kind, extent.first + j);
        }
    }
}

int file_open(const struct fixture *f)
{
    char name[128];
    int fd;

    (void)snprintf(name, sizeof(name), "%s/data.mdb", f->path);
    fd = open(name, O_RDWR | O_CLOEXEC);
    assert_true(fd >= 0);
    return fd;
}

void image_read(struct fixture *f, struct image *image)
{
    struct stat info;
    struct meta meta;
    int fd;

    store_shut(f);
    fd = file_open(f);
    assert_int_equal(fstat(fd, &info), 0);
    image->size = (size_t)info.st_size;
    image->bytes = malloc(image->size);
    assert_int_equal(pread(fd, image->bytes, image->size, 0), image->size);
    (void)close(fd);
    assert_true(meta_read(image->bytes, image->size, &meta));
    image->map = (struct map){image->bytes, image->size / meta.free_list.page_size,
                              meta.free_list.page_size};
    page_note(image, META, 0);
    page_note(image, META, 1);
    tree_note(image, CATALOG, meta.catalog.root, meta.catalog.depth);
    tree_note(image, FREE_LIST, meta.free_list.root, meta.free_list.depth);
}

void image_make(struct fixture *f, struct image *image)
{
    store_reopen(f);
    for (unsigned round = 0; round < ROUNDS; round++) {
        image->previous = image->newest;
        assert_int_equal(commit_round(f, &image->newest, round), DKV_OK);
    }
    image_read(f, image);
    assert_true(image->depth >= (image->map.page_size == 4096 ? 3 : 2));
}

/* Most bytes of a page are data or unused, so most flips aim at sizes, offsets and page numbers. */
size_t offset_pick(const struct image *image, enum kind kind, uint64_t *dice)
{
    uint64_t number = image->pages[kind][dice_below(dice, image->counts[kind])];
    size_t start = number * image->map.page_size;
    uint64_t aim = dice_roll(dice) % 8, roll = dice_roll(dice);
    struct page page;
    struct node node = {0};

    if (kind == META)
        return start + roll % (PAGE_HEADER + sizeof(struct meta));
    if (aim == 0)
        return start + roll % image->map.page_size;
    if (!page_open(&image->map, number, true, &page) &&
        !page_open(&image->map, number, false, &page))
        return start + roll % (aim < 5 ? PAGE_HEADER + 8 : image->map.page_size);
    if (aim < 3)
        return start + roll % (PAGE_HEADER + 2 * page.count);
    assert_true(page_node(&page, (uint32_t)(dice_roll(dice) % page.count), &node));
    if (aim < 6)
        return start + node.offset + roll % (aim == 3 ? 1 : NODE_HEADER + 4);
    if (aim == 6 && page.is_leaf)
        return (size_t)(node.data - image->bytes) +
               (kind == LEAF ? 0 : dice_below(dice, node.data_size));
    return start + node.offset + dice_below(dice, node.end - node.offset);
}
