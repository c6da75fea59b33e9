/* Live restores under a plan: the clients that upload backups, and what their entries must do.
 *
 * Each backup has other keys and values, so the ledger and the model can tell which one a node has. */
#include "model.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/codec.h"
#include "base/mem.h"
#include "kv/files/restore.h"
#include "replica/request_backup.h"

#define U(x) ((unsigned long long)(x))

enum { PIECE_BYTES = 400 };

struct restore_client {
    struct restore_client *next;
    struct node *node;
    struct request_backup request;
    struct restored content;
    struct buf file;
    size_t sent;
    uint64_t checksum;
    bool is_answered, is_refused, is_applied;

    /* These are set once a log has the entry. */
    raft_index index;
    raft_term term;
};

/* --- the backup --- */

static void add_key(struct restore_client *c, struct kv_backup_writer *writer,
                    struct dkv_slice name, size_t value_len)
{
    const struct kv_record record = {
        .changes = 1, .create_revision = 1, .revision = c->content.key_revision};
    uint8_t stored[KV_RECORD_HEADER_BYTES + sizeof(uint64_t)];
    struct buf key = {0};

    kv_record_put_header(stored, &record);
    put_u64(stored + KV_RECORD_HEADER_BYTES, c->content.put);
    buf_add_u8(&key, KV_SPACE_USER);
    buf_add(&key, name.data, name.len);
    kv_backup_add(writer, (struct dkv_slice){key.data, key.len},
                  (struct dkv_slice){stored, KV_RECORD_HEADER_BYTES + value_len}, &c->file);
    buf_fini(&key);
}

static void make_file(struct restore_client *c, const struct plan_settings *s)
{
    const struct kv_backup_info info = {
        .cluster = "sim", .revision = c->content.key_revision, .clock_ms = c->content.clock_ms};
    struct kv_backup_writer writer;
    char name[KEY_BYTES + 8];

    kv_backup_begin(&writer, &info, &c->file);
    for (uint32_t key = 0; key < s->keys + s->cold_keys; key++) {
        snprintf(name, sizeof(name), "k%07u", key);
        if (restored_has_key(&c->content, key))
            add_key(c, &writer, (struct dkv_slice){name, KEY_BYTES}, sizeof(uint64_t));
    }
    for (uint32_t key = 0; key < MODEL_KEYS; key++) {
        if (restored_has_key(&c->content, key))
            add_key(c, &writer, model_key_name(key), 1);
    }
    kv_backup_end(&writer, &c->file);
    c->checksum = writer.checksum;
    kv_backup_writer_fini(&writer);
}

/* --- the client --- */

static void send_piece(struct restore_client *c)
{
    size_t left = c->file.len - c->sent, len = left < PIECE_BYTES ? left : PIECE_BYTES;

    buf_add(&c->request.data, c->file.data + c->sent, len);
    c->sent += len;
    c->request.step = len == left ? BACKUP_RESTORE : BACKUP_WRITE;
    replica_ask(c->node->host->replica, &c->request.head);
}

static void check_refusal(const struct restore_client *c)
{
    if (c->is_refused && c->is_applied)
        world_fail(c->node->world, c->node->number,
                   "D3-9: entry %llu does a restore that was answered as not done: %s", U(c->index),
                   c->request.why);
}

static void on_answer(struct request *request)
{
    struct restore_client *c = container_of(request, struct restore_client, request.head);
    struct node *n = c->node;

    dkv_assert(!c->is_answered);
    if (request->status == DKV_OK && c->request.step == BACKUP_WRITE && !n->is_dying) {
        send_piece(c);
        return;
    }
    c->is_answered = true;
    world_note(n->world, n->number, "restore answered", (uint64_t)-request->status, c->index);
    if (n->is_dying)
        return;
    c->is_refused = request->status != DKV_OK && request->status != DKV_EUNCERTAIN;
    check_refusal(c);
    if (request->status == DKV_OK && (!c->is_applied || c->request.revision != c->content.revision))
        world_fail(n->world, n->number, "D3-11: no entry is the restore with revision %llu",
                   U(c->request.revision));
}

void restore_clients_begin(struct node *n)
{
    struct world *w = n->world;
    struct restore_client *c;

    if (w->now_us < n->paused_until_us || !world_checks(w, CHECK_HISTORY))
        return;
    c = xcalloc(1, sizeof(*c));
    c->next = w->restores;
    w->restores = c;
    c->node = n;
    c->request.head = (struct request){.kind = REQUEST_BACKUP, .done = on_answer};
    c->content.put = ledger_new_put(w);
    /* The backup's revision and clock may be behind or ahead of the cluster's. */
    c->content.key_revision = 1 + world_chance(w, 2 * ledger_revision_of(w, ledger_applied(w)));
    c->content.clock_ms = world_chance(w, 2 * w->model->clock_ms);
    make_file(c, &w->plan->settings);
    node_touch(n);
    send_piece(c);
    node_touched(n);
}

/* --- the log --- */

void restore_clients_see_entry(struct node *n, const struct raft_entry *e)
{
    struct restore_client *c = n->world->restores;
    struct kv_restore command;

    if (c == NULL || e->type != RAFT_ENTRY_DATA ||
        kv_restore_decode(e->data, e->len, &command) != DKV_OK)
        return;
    while (c != NULL && c->checksum != command.checksum)
        c = c->next;
    if (c == NULL)
        world_fail(n->world, n->number, "I-3: entry %llu restores an unknown file", U(e->index));
    if (c->index != 0 && (c->index != e->index || c->term != e->term))
        world_fail(n->world, n->number, "D3-10: entries %llu and %llu are the same restore",
                   U(c->index), U(e->index));
    c->index = e->index;
    c->term = e->term;
    c->content.revision = command.revision;
    c->content.time_ms = command.time_ms;
    c->content.has_version_9 = command.version >= KV_COMMAND_VERSION_9;
}

const struct restored *restore_clients_apply(struct world *w, raft_index index)
{
    for (struct restore_client *c = w->restores; c != NULL; c = c->next) {
        if (c->index == index && c->term == ledger_term(w, index)) {
            c->is_applied = true;
            check_refusal(c);
            return &c->content;
        }
    }
    return NULL;
}

bool restore_clients_are_answered(const struct world *w)
{
    for (const struct restore_client *c = w->restores; c != NULL; c = c->next) {
        if (!c->is_answered)
            return false;
    }
    return true;
}

void restore_clients_free(struct world *w)
{
    while (w->restores != NULL) {
        struct restore_client *c = w->restores;

        w->restores = c->next;
        buf_fini(&c->file);
        buf_fini(&c->request.data);
        free(c);
    }
}
