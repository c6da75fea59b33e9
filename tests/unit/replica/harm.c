#include "tests/unit/replica/harm.h"

#include <stdio.h>
#include <string.h>

#include "wal/format.h"

void harm_kill_all(struct replicas *all)
{
    for (uint32_t n = 0; n < all->count; n++) {
        if (all->nodes[n].replica != NULL)
            replicas_kill(all, n);
    }
}

void harm_start_all(struct replicas *all)
{
    for (uint32_t n = 0; n < all->count; n++) {
        if (all->nodes[n].replica == NULL)
            replicas_start(all, n);
    }
}

struct trio harm_begin(struct replicas *all)
{
    uint32_t leader;

    replicas_skip_checks(all, CHECK_DISKS);
    all->log_size = 4 << 20;
    all->segment_size = 128 << 10;
    harm_kill_all(all);
    harm_start_all(all);
    leader = replicas_leader(all);
    return (struct trio){leader, (leader + 1) % 3, (leader + 2) % 3};
}

static void value_of(char to[HARM_VALUE_BYTES + 1], unsigned number)
{
    (void)snprintf(to, HARM_VALUE_BYTES + 1, "the value with the no %010u", number);
}

void harm_ask(struct replicas *all, uint32_t n, struct client_write *w, unsigned number)
{
    char key[16], value[HARM_VALUE_BYTES + 1];

    (void)snprintf(key, sizeof(key), "k%u", number);
    value_of(value, number);
    replicas_write(all, n, w, key, value);
}

void harm_write(struct replicas *all, uint32_t n, unsigned first, unsigned last)
{
    for (unsigned number = first; number <= last; number++) {
        struct client_write w;

        harm_ask(all, n, &w, number);
        replicas_run(all, T_US / 10);
        assert_answer(&w, DKV_OK);
    }
}

struct trio harm_leave_b_behind(struct replicas *all, unsigned last)
{
    struct trio t = harm_begin(all);

    harm_write(all, t.leader, 1, 10);
    replicas_kill(all, t.b);
    harm_write(all, t.leader, 11, last);
    harm_kill_all(all);
    return t;
}

struct search {
    struct fs *fs;
    const char *folder, *ending;
    char value[HARM_VALUE_BYTES + 1]; /* "": any file */
    struct place place;
    unsigned count;
};

static int search_file(void *ctx, const char *name)
{
    struct search *s = ctx;
    struct place place;
    const uint8_t *bytes;
    size_t len, value_len = strlen(s->value);

    if (strstr(name, s->ending) == NULL)
        return 0;
    (void)snprintf(place.path, sizeof(place.path), "%.8s/%.50s", s->folder, name);
    bytes = fs_mem_bytes(s->fs, place.path, &len);
    for (place.offset = 0; place.offset + value_len <= len; place.offset++) {
        if (value_len == 0 || (bytes[place.offset] == 't' &&
                               memcmp(bytes + place.offset, s->value, value_len) == 0)) {
            s->count++;
            if (strcmp(place.path, s->place.path) > 0)
                s->place = place;
            break;
        }
    }
    return 0;
}

struct place harm_find(struct fs *fs, const char *folder, const char *ending, unsigned number)
{
    struct search s = {.fs = fs, .folder = folder, .ending = ending};

    value_of(s.value, number);
    (void)fs->ops->list(fs, folder, search_file, &s);
    assert_true(s.count > 0);
    return s.place;
}

unsigned harm_count_files(struct fs *fs, const char *ending)
{
    struct search s = {.fs = fs, .folder = "wal", .ending = ending};

    (void)fs->ops->list(fs, "wal", search_file, &s);
    return s.count;
}

void harm_flip(struct fs *fs, const char *path, size_t bit)
{
    fs_mem_rot(fs, path, bit / 8, (uint8_t)(1u << bit % 8));
}

void harm_zero(struct fs *fs, const char *path, size_t offset, size_t len)
{
    struct fs_file *file;

    assert_int_equal(fs->ops->open(fs, path, FS_WRITE, &file), DKV_OK);
    assert_int_equal(fs->ops->write_zeros(file, len, offset), DKV_OK);
    assert_int_equal(fs->ops->sync(file), DKV_OK);
    assert_int_equal(fs->ops->close(file), DKV_OK);
}

void harm_payload(struct replicas *all, uint32_t n, unsigned number)
{
    struct place at = harm_find(all->nodes[n].fs, "wal", ".seg", number);

    harm_flip(all->nodes[n].fs, at.path, at.offset * 8);
}

/* Each write is a batch, and so begins a block. */
void harm_identity(struct replicas *all, uint32_t n, unsigned number)
{
    struct fs *fs = all->nodes[n].fs;
    struct place at = harm_find(fs, "wal", ".seg", number);
    size_t len, block = at.offset / WAL__BLOCK * WAL__BLOCK, slot = WAL__ZONE_OFFSET;
    const uint8_t *bytes = fs_mem_bytes(fs, at.path, &len);

    while (memcmp(bytes + slot + 8, bytes + block + 8, WAL__RECORD_HEADER - 8) != 0)
        slot += WAL__RECORD_HEADER;
    assert_true(slot < wal__data_offset(len));
    harm_zero(fs, at.path, slot, WAL__RECORD_HEADER);
    harm_zero(fs, at.path, block, WAL__BLOCK);
}

void assert_nobody_leads(struct replicas *all)
{
    for (int i = 0; i < 100; i++) {
        replicas_run(all, T_US / 4);
        for (uint32_t n = 0; n < all->count; n++)
            assert_true(all->nodes[n].replica == NULL ||
                        replicas_view(all, n).role != VIEW_ROLE_LEADER);
    }
}

void assert_repaired(struct replicas *all, uint64_t keys)
{
    replicas_run(all, HARM_SETTLE_US);
    for (uint32_t n = 0; n < all->count; n++) {
        struct node_view view = replicas_view(all, n);
        struct client_read read;

        assert_false(view.is_recovering);
        assert_int_equal(view.content, VIEW_CONTENT_THERE);
        assert_int_equal(view.keys, keys);
        replicas_read(all, n, &read);
        replicas_settle(all);
        assert_true(read.done == 1 && read.barrier.head.status == DKV_OK);
    }
    assert_equal_states(all);
}
