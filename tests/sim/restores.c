#include "restores.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "kv/files/backup_io.h"

enum { PIECE = 3000 };

static void add(struct kv_backup_writer *writer, struct dkv_slice key, struct dkv_slice value,
                struct buf *file)
{
    struct kv_record record = {.changes = 1, .create_revision = 2, .revision = 3};
    struct buf stored = {0};

    kv_record_put_header(buf_reserve(&stored, KV_RECORD_HEADER_BYTES), &record);
    stored.len = KV_RECORD_HEADER_BYTES;
    buf_add(&stored, value.data, value.len);
    kv_backup_add(writer, key, (struct dkv_slice){stored.data, stored.len}, file);
    buf_fini(&stored);
}

struct buf restores_make_file(const char *prefix, unsigned keys, size_t value_len,
                              const char *tokens)
{
    struct kv_backup_info info = {
        .cluster = "other", .revision = BACKUP_REVISION, .clock_ms = BACKUP_CLOCK_MS};
    struct buf file = {0}, key = {0}, value = {0};
    struct kv_backup_writer writer;

    kv_backup_begin(&writer, &info, &file);
    writer.chunk_bytes = 2000;
    while (value.len < value_len)
        buf_add_u8(&value, 'v');
    for (unsigned i = 0; i < keys; i++) {
        buf_reset(&key);
        buf_addf(&key, "k%s%u", prefix, i);
        add(&writer, (struct dkv_slice){key.data, key.len},
            (struct dkv_slice){value.data, value.len}, &file);
    }
    if (tokens != NULL)
        add(&writer, (struct dkv_slice){"o" KV_KEY_TOKENS, sizeof(KV_KEY_TOKENS)},
            (struct dkv_slice){tokens, strlen(tokens)}, &file);
    kv_backup_end(&writer, &file);
    kv_backup_writer_fini(&writer);
    buf_fini(&key);
    buf_fini(&value);
    return file;
}

static void send_piece(struct client_backup *c)
{
    size_t left = c->file->len - c->sent, len = left < PIECE ? left : PIECE;

    if (len > 0)
        buf_add(&c->request.data, c->file->data + c->sent, len);
    c->sent += len;
    c->request.step = len == left ? BACKUP_RESTORE : BACKUP_WRITE;
    replica_ask(c->replica, &c->request.head);
}

static void on_answer(struct request *head)
{
    struct client_backup *c = container_of(head, struct client_backup, request.head);

    assert_false(c->is_over);
    c->is_over = head->status != DKV_OK || c->request.step != BACKUP_WRITE ||
                 (c->stops_at != 0 && c->sent >= c->stops_at);
    if (!c->is_over)
        send_piece(c);
    else if (c->file != NULL)
        buf_fini(&c->request.data);
}

void restores_begin(struct replicas *all, uint32_t n, struct client_backup *c,
                    const struct buf *file, enum backup_tokens tokens)
{
    *c = (struct client_backup){
        .request = {.head = {.kind = REQUEST_BACKUP, .done = on_answer}, .tokens = tokens},
        .replica = all->nodes[n].replica,
        .file = file};
    send_piece(c);
}

int restores_await(struct replicas *all, struct client_backup *c)
{
    replicas_settle(all);
    for (int i = 0; !c->is_over; i++) {
        assert_true(i < 1000);
        replicas_run(all, T_US / 4);
    }
    return c->request.head.status;
}

int restores_run(struct replicas *all, uint32_t n, struct client_backup *c, const struct buf *file)
{
    restores_begin(all, n, c, file, BACKUP_TOKENS_DEFAULT);
    return restores_await(all, c);
}

int restores_read_piece(struct replicas *all, uint32_t n, struct client_backup *c, struct buf *file)
{
    int status;

    c->is_over = false;
    c->request.step = BACKUP_READ;
    c->request.head = (struct request){.kind = REQUEST_BACKUP, .done = on_answer};
    replica_ask(all->nodes[n].replica, &c->request.head);
    status = restores_await(all, c);
    buf_add(file, c->request.data.data, c->request.data.len);
    buf_fini(&c->request.data);
    return status;
}

unsigned restores_count_keys(const struct replicas *all, uint32_t n, const char *prefix)
{
    const struct fake_store *store = all->nodes[n].store;
    size_t len = strlen(prefix);
    unsigned count = 0;

    for (size_t i = 0; i < store->count; i++) {
        const struct fake_pair *pair = &store->pairs[i];

        count += pair->key_len > len && pair->key[0] == KV_SPACE_USER &&
                 memcmp(pair->key + 1, prefix, len) == 0;
    }
    return count;
}

struct search {
    const char *text;
    unsigned count;
};

static int count_name(void *ctx, const char *name)
{
    struct search *search = ctx;

    search->count += strstr(name, search->text) != NULL;
    return 0;
}

unsigned restores_count_files(const struct replicas *all, uint32_t n, const char *folder,
                              const char *text)
{
    struct fs *fs = all->nodes[n].fs;
    struct search search = {.text = text};

    (void)fs->ops->list(fs, folder, count_name, &search);
    return search.count;
}

uint64_t restores_replaced_keys(const struct replicas *all, const struct client_backup *c)
{
    uint32_t n = (uint32_t)(c->request.replaced_node[1] - '1');
    struct kv_backup_info info = {0};
    struct dkv_error err = {0};
    struct fs *left;
    int status;

    assert_true(n < all->count);
    left = fs_mem_crash(all->nodes[n].fs, FS_MEM_LOSE_ALL, 1);
    status = kv_backup_read_file(left, c->request.replaced_path, 0, NULL, NULL, NULL, &info, &err);
    left->ops->free(left);
    if (status != DKV_OK)
        fail_msg("%s", err.text);
    return info.keys;
}
