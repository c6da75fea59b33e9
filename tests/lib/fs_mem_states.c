#include "fs_mem_states.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "base/mem.h"
#include "fs_mem_private.h"

enum { BLOCK = 4096, SUBSETS_OF = 6, TEARS_MAX = 12 };

enum fate_kind {
    FATE_LOST,
    FATE_KEPT,
    FATE_BEFORE, /* what is before `at` is there, */
    FATE_BEHIND, /* or the rest */
    FATE_ZEROS,  /* the file is long enough, the bytes never came */
    FATE_GARBAGE /* of the sector at `at`; the rest is there */
};

/* Of one pending op. */
struct fate {
    enum fate_kind kind;
    size_t at; /* in the file */
};

struct walk {
    const struct fs_mem *m;
    struct fate *fates; /* one for each pending op */
    bool is_news;
    unsigned left;
    fs_mem_state_fn *each;
    void *ctx;
};

/* --- one state --- */

static const char *path_of(const struct fs_mem *m, const struct op *op)
{
    if (fs_mem__is_name_op(op))
        return op->path;
    for (size_t i = 0; i < m->now.count; i++) {
        if (m->now.items[i].inode == op->inode)
            return m->now.items[i].path;
    }
    return "a file without a name";
}

static void describe(const struct walk *w, char *to, size_t size)
{
    static const char *const fates[] = {
        "lost", "kept", "torn, there before", "torn, there from", "zeros", "garbage at"};
    static const char *const kinds[] = {"write", "size", "new name", "removal", "rename"};
    size_t len = (size_t)snprintf(to, size, "%zu pending", w->m->ops_count);

    for (size_t i = 0; i < w->m->ops_count && len < size; i++) {
        const struct op *op = &w->m->ops[i];

        if (w->fates[i].kind != FATE_KEPT)
            len += (size_t)snprintf(to + len, size - len, "; %s %s %zu+%zu: %s %zu",
                                    kinds[op->kind], path_of(w->m, op), op->offset, op->len,
                                    fates[w->fates[i].kind], w->fates[i].at);
    }
}

static void put_part(struct image *disk, const struct op *op, const struct fate *fate)
{
    size_t end = op->offset + op->len, from = op->offset, to = end;
    uint8_t garbage[SECTOR];

    if (fate->kind == FATE_ZEROS) {
        fs_mem__put(disk, op->offset, NULL, op->len);
        return;
    }
    if (fate->kind == FATE_BEFORE)
        to = fate->at;
    if (fate->kind == FATE_BEHIND)
        from = fate->at;
    fs_mem__put_part(disk, op, from, to);
    if (fate->kind == FATE_GARBAGE) {
        to = end - fate->at < SECTOR ? end : fate->at + SECTOR;
        memset(garbage, 0x5a, sizeof(garbage));
        fs_mem__put(disk, fate->at, garbage, to - fate->at);
    }
}

static bool touches(const struct op *a, const char *path)
{
    return strcmp(a->path, path) == 0 || (a->kind == OP_RENAME && strcmp(a->to, path) == 0);
}

/* A name that is lost takes with it all that was done to that name later. */
static bool follows_from_lost(const struct walk *w, const bool *is_lost, size_t n)
{
    const struct op *op = &w->m->ops[n];

    for (size_t i = 0; i < n; i++) {
        if (is_lost[i] && (touches(&w->m->ops[i], op->path) ||
                           (op->kind == OP_RENAME && touches(&w->m->ops[i], op->to))))
            return true;
    }
    return false;
}

static struct fs *make(const struct walk *w)
{
    struct fs_mem *to = fs_mem__copy_disk(w->m);
    bool *is_lost = xcalloc(w->m->ops_count + 1, sizeof(*is_lost));

    for (size_t i = 0; i < w->m->ops_count; i++) {
        const struct fate *fate = &w->fates[i];
        struct op op = w->m->ops[i];

        op.inode = op.inode == NULL ? NULL : to->inodes[op.inode->number];
        if (fs_mem__is_name_op(&op)) {
            is_lost[i] = fate->kind == FATE_LOST || follows_from_lost(w, is_lost, i);
            if (!is_lost[i])
                fs_mem__apply_name(&to->disk, &op);
        } else if (fate->kind != FATE_LOST) {
            if (op.kind == OP_SIZE)
                fs_mem__resize(&op.inode->disk, op.len);
            else
                put_part(&op.inode->disk, &op, fate);
        }
    }
    free(is_lost);
    fs_mem__lose_cache(to);
    return &to->base;
}

static void emit(struct walk *w)
{
    char what[2000];
    struct fs *image;

    if (w->left == 0 ||
        (w->is_news && w->m->ops_count > 0 && w->fates[w->m->ops_count - 1].kind == FATE_LOST))
        return;
    w->left--;
    image = make(w);
    describe(w, what, sizeof(what));
    w->each(w->ctx, image, what);
    image->ops->free(image);
}

/* --- which there are --- */

static void set_all(struct walk *w, size_t from, size_t to, enum fate_kind kind)
{
    for (size_t i = from; i < to; i++)
        w->fates[i] = (struct fate){.kind = kind};
}

static void each_prefix(struct walk *w)
{
    size_t count = w->m->ops_count;

    for (size_t kept = 0; kept <= count; kept++) {
        set_all(w, 0, kept, FATE_KEPT);
        set_all(w, kept, count, FATE_LOST);
        emit(w);
    }
}

static void each_subset(struct walk *w)
{
    size_t count = w->m->ops_count;

    for (unsigned set = 0; count <= SUBSETS_OF && set < 1u << count; set++) {
        for (size_t i = 0; i < count; i++)
            w->fates[i] = (struct fate){.kind = (set >> i & 1) != 0 ? FATE_KEPT : FATE_LOST};
        emit(w);
    }
    for (size_t i = 0; count > SUBSETS_OF && i < count; i++) {
        set_all(w, 0, count, FATE_LOST);
        w->fates[i].kind = FATE_KEPT;
        emit(w);
        set_all(w, 0, count, FATE_KEPT);
        w->fates[i].kind = FATE_LOST;
        for (size_t j = i; j < count; j++) {
            w->fates[j].kind = FATE_LOST;
            emit(w);
            w->fates[j].kind = j == i ? FATE_LOST : FATE_KEPT;
        }
    }
}

static void tear(struct walk *w, size_t n, enum fate_kind kind, size_t at)
{
    w->fates[n] = (struct fate){.kind = kind, .at = at};
    emit(w);
}

/* At the first and the last sectors, and at each block of the page cache. */
static void each_tear(struct walk *w, size_t n)
{
    const struct op *op = &w->m->ops[n];
    size_t end = op->offset + op->len, tears = 0;

    tear(w, n, FATE_ZEROS, 0);
    tear(w, n, FATE_GARBAGE, op->offset);
    if (op->len > SECTOR)
        tear(w, n, FATE_GARBAGE, (end - 1) / SECTOR * SECTOR);
    for (size_t at = (op->offset / SECTOR + 1) * SECTOR; at < end && tears < TEARS_MAX; tears++) {
        tear(w, n, FATE_BEFORE, at);
        tear(w, n, FATE_BEHIND, at);
        at = at < op->offset + 2 * SECTOR || at + BLOCK >= end ? at + SECTOR
                                                               : (at / BLOCK + 1) * BLOCK;
    }
}

/* While all others are there, while those before are, and while none is. */
static void each_torn_write(struct walk *w)
{
    size_t count = w->m->ops_count;

    for (size_t n = count; n-- > 0;) {
        if (w->m->ops[n].kind != OP_WRITE)
            continue;
        set_all(w, 0, count, FATE_KEPT);
        each_tear(w, n);
        if (n + 1 < count) {
            set_all(w, n + 1, count, FATE_LOST);
            each_tear(w, n);
        }
        if (n > 0) {
            set_all(w, 0, count, FATE_LOST);
            each_tear(w, n);
        }
    }
}

void fs_mem_each_state(const struct fs *fs, bool is_news, unsigned most, fs_mem_state_fn *each,
                       void *ctx)
{
    struct walk w = {.m = mem_of(fs), .is_news = is_news, .left = most, .each = each, .ctx = ctx};

    w.fates = xcalloc(w.m->ops_count + 1, sizeof(w.fates[0]));
    each_prefix(&w);
    each_torn_write(&w);
    each_subset(&w);
    free(w.fates);
}

uint64_t fs_mem_digest(const struct fs *fs)
{
    const struct fs_mem *m = mem_of(fs);
    uint64_t sum = 0;

    for (size_t i = 0; i < m->now.count; i++) {
        const struct name *name = &m->now.items[i];
        uint64_t bytes = fs_mem__digest(&name->inode->now);

        sum += XXH3_64bits_withSeed(name->path, strlen(name->path), bytes);
    }
    return sum;
}
