/* The bytes of files in memory.  Most of a log is zeros, and tests copy whole disks all the time.  So a page
 * leaves out the zeros at its end, and copies share their pages until one of them writes.  One thread. */
#include "fs_mem_private.h"

#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "base/mem.h"

enum { PAGE = 4096, FILLED_MIN = 192 };

struct page {
    uint32_t users, filled;
    uint8_t bytes[];
};

struct pages {
    size_t users, count;
    struct page *page[]; /* NULL: zeros, as are those behind the last */
};

static size_t least(size_t a, size_t b)
{
    return a < b ? a : b;
}

static bool is_blank(const uint8_t *bytes, size_t len)
{
    static const uint8_t zeros[PAGE];

    for (size_t at = 0; at < len; at += PAGE) {
        if (memcmp(bytes + at, zeros, least(PAGE, len - at)) != 0)
            return false;
    }
    return true;
}

static size_t next_size(size_t size)
{
    return size == 0 ? FILLED_MIN : 2 * size;
}

size_t fs_mem__filled(const uint8_t *bytes, size_t len)
{
    size_t filled = 0;

    while (bytes != NULL && filled < len && !is_blank(bytes + filled, len - filled))
        filled = next_size(filled);
    return least(filled, len);
}

/* --- pages --- */

static struct page *page_at(const struct image *image, size_t number)
{
    return image->pages != NULL && number < image->pages->count ? image->pages->page[number] : NULL;
}

static void drop_page(struct page *page)
{
    if (page != NULL && --page->users == 0)
        free(page);
}

static void drop_pages(struct pages *pages)
{
    if (pages == NULL || --pages->users > 0)
        return;
    for (size_t i = 0; i < pages->count; i++)
        drop_page(pages->page[i]);
    free(pages);
}

/* The place of that page, in a list that no other image uses. */
static struct page **own_place(struct image *image, size_t number)
{
    struct pages *old = image->pages, *own;
    size_t count = image->len / PAGE + 1;

    if (old != NULL && old->users == 1 && number < old->count)
        return &old->page[number];
    own = xcalloc(1, sizeof(*own) + count * sizeof(own->page[0]));
    own->users = 1;
    own->count = count;
    for (size_t i = 0; i < count; i++) {
        own->page[i] = page_at(image, i);
        if (own->page[i] != NULL)
            own->page[i]->users++;
    }
    drop_pages(old);
    image->pages = own;
    return &own->page[number];
}

/* Answers at least so many bytes of a page that no other image uses. */
static uint8_t *own_bytes(struct page **place, size_t len)
{
    struct page *old = *place, *own;
    size_t had = old == NULL ? 0 : old->filled, size = had;

    if (old != NULL && old->users == 1 && len <= had)
        return old->bytes;
    while (size < len)
        size = least(next_size(size), PAGE);
    own = *place = xmalloc(sizeof(*own) + size);
    own->users = 1;
    own->filled = (uint32_t)size;
    if (old != NULL)
        memcpy(own->bytes, old->bytes, had);
    memset(own->bytes + had, 0, size - had);
    drop_page(old);
    return own->bytes;
}

static void put_in_page(struct image *image, size_t offset, const uint8_t *bytes, size_t len)
{
    size_t number = offset / PAGE, at = offset % PAGE;
    size_t filled = len == PAGE || bytes == NULL ? fs_mem__filled(bytes, len) : len;
    struct page *old = page_at(image, number);

    if (old != NULL && filled == 0 && len == PAGE) {
        *own_place(image, number) = NULL;
        drop_page(old);
    } else if (old != NULL && filled < len && at + filled < old->filled) {
        size_t end = least(at + len, old->filled);

        memset(own_bytes(own_place(image, number), end) + at, 0, end - at);
    }
    if (filled > 0)
        memcpy(own_bytes(own_place(image, number), at + filled) + at, bytes, filled);
}

/* --- images --- */

void fs_mem__free_image(struct image *image)
{
    drop_pages(image->pages);
    free(image->flat);
    *image = (struct image){0};
}

void fs_mem__copy_image(struct image *to, const struct image *from)
{
    fs_mem__free_image(to);
    *to = (struct image){.len = from->len, .pages = from->pages};
    if (from->pages != NULL)
        from->pages->users++;
    if (from->flat != NULL)
        fs_mem__put(to, 0, from->flat, from->len);
}

void fs_mem__resize(struct image *image, size_t len)
{
    if (len < image->len)
        fs_mem__put(image, len, NULL, image->len - len);
    if (len > image->len && image->flat != NULL) {
        image->flat = xrealloc(image->flat, len);
        memset(image->flat + image->len, 0, len - image->len);
    }
    image->len = len;
}

void fs_mem__put(struct image *image, size_t offset, const uint8_t *bytes, size_t len)
{
    if (offset + len > image->len)
        fs_mem__resize(image, offset + len);
    if (image->flat != NULL && bytes != NULL) {
        memmove(image->flat + offset, bytes, len);
    } else if (image->flat != NULL) {
        memset(image->flat + offset, 0, len);
    } else {
        for (size_t done = 0, part; done < len; done += part) {
            part = least(len - done, PAGE - (offset + done) % PAGE);
            put_in_page(image, offset + done, bytes == NULL ? NULL : bytes + done, part);
        }
    }
}

void fs_mem__put_part(struct image *image, const struct op *op, size_t from, size_t to)
{
    size_t zeros_from = least(op->offset + op->filled, to);

    if (from < zeros_from) {
        fs_mem__put(image, from, op->bytes + (from - op->offset), zeros_from - from);
        from = zeros_from;
    }
    fs_mem__put(image, from, NULL, to - from);
}

void fs_mem__put_op(struct image *image, const struct op *op)
{
    fs_mem__put_part(image, op, op->offset, op->offset + op->len);
}

void fs_mem__get(const struct image *image, size_t offset, uint8_t *to, size_t len)
{
    if (image->flat != NULL) {
        memcpy(to, image->flat + offset, len);
        return;
    }
    memset(to, 0, len);
    for (size_t done = 0, at; done < len; done += PAGE - at) {
        const struct page *page = page_at(image, (offset + done) / PAGE);

        at = (offset + done) % PAGE;
        if (page != NULL && at < page->filled)
            memcpy(to + done, page->bytes + at, least(page->filled - at, len - done));
    }
}

uint8_t *fs_mem__all(struct image *image)
{
    if (image->flat == NULL) {
        uint8_t *flat = xmalloc(image->len);

        fs_mem__get(image, 0, flat, image->len);
        drop_pages(image->pages);
        *image = (struct image){.len = image->len, .flat = flat};
    }
    return image->flat;
}

/* Whether zeros were written makes no difference. */
uint64_t fs_mem__digest(const struct image *image)
{
    struct image paged = {0};
    uint64_t digest = image->len;

    fs_mem__copy_image(&paged, image);
    for (size_t i = 0; i * PAGE < paged.len; i++) {
        const struct page *page = page_at(&paged, i);
        size_t filled = page == NULL ? 0 : fs_mem__filled(page->bytes, page->filled);

        if (filled > 0)
            digest = XXH3_64bits_withSeed(page->bytes, filled, digest + i);
    }
    fs_mem__free_image(&paged);
    return digest;
}

/* --- files that are gone --- */

/* A name or a pending op can still lead to it. */
static bool is_known(const struct fs_mem *m, const struct inode *inode)
{
    for (size_t i = 0; i < m->disk.count; i++) {
        if (m->disk.items[i].inode == inode)
            return true;
    }
    for (size_t i = 0; i < m->now.count; i++) {
        if (m->now.items[i].inode == inode)
            return true;
    }
    for (size_t i = 0; i < m->ops_count; i++) {
        if (m->ops[i].inode == inode)
            return true;
    }
    return false;
}

void fs_mem__free_forgotten(struct fs_mem *m)
{
    size_t kept = 0;

    for (size_t i = 0; i < m->inodes_count; i++) {
        struct inode *inode = m->inodes[i];

        if (inode->opens > 0 || is_known(m, inode)) {
            m->inodes[kept++] = inode;
            continue;
        }
        fs_mem__free_image(&inode->now);
        fs_mem__free_image(&inode->disk);
        free(inode);
    }
    m->inodes_count = kept;
}
