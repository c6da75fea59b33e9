#include "api_world.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <event2/event.h>

#include "base/assert.h"
#include "base/blob.h"
#include "base/mem.h"
#include "http/http.h"
#include "kv/lease.h"
#include "kv/machine/machine.h"
#include "kv/timer.h"
#include "history/history.h"
#include "replica/request_backup.h"
#include "watch_log.h"

enum { ROUNDS_MAX = 100000 };

/* --- the node --- */

static void on_members(struct service_backend *backend, struct cluster_view *view_out)
{
    (void)backend;
    memset(view_out, 0, sizeof(*view_out));
}

/* What the API has written, the node can read. */
static void take_tokens(void *ctx, uint64_t revision, struct dkv_slice value)
{
    struct api_world *w = ctx;
    struct access_table *table;
    struct dkv_error err = {0};

    dkv_assert(access_table_new(value, revision, &table, &err) == DKV_OK);
    access_board_put_table(w->ask.board, table);
}

struct kv_result api_world_apply(struct api_world *w, struct blob *command)
{
    struct fake_store *store = w->ask.store;
    bool is_late = store->late, are_scans_late = store->late_scans;
    struct kv_result result;
    struct raft_entry entry = {.index = w->ask.store->index + 1,
                               .term = 1,
                               .type = RAFT_ENTRY_DATA,
                               .data = command->bytes,
                               .len = command->len,
                               .owner = command};
    struct kv_batch batch = {.entries = &entry, .count = 1, .results = &result};

    store->late = store->late_scans = false;
    dkv_assert(kv_machine_apply(w->machine, &batch) == DKV_OK);
    store->late = is_late;
    store->late_scans = are_scans_late;
    blob_unref(command);
    return result;
}

static void carry_out(struct api_world *w, struct request_write *write)
{
    w->tokens_revision = write->head.tokens_revision;
    write->result = api_world_apply(w, write->command);
}

static int renew(struct api_world *w, struct request_renew *request)
{
    uint8_t stored_key[1 + KV_LEASE_KEY_BYTES] = {KV_SPACE_OWN};
    struct dkv_slice key = kv_lease_key(stored_key + 1, request->lease);
    const struct fake_pair *pair = fake_store_find(w->ask.store, stored_key, sizeof(stored_key));
    struct kv_record record;
    struct kv_lease lease;

    if (pair == NULL)
        return DKV_ENOENT;
    dkv_assert(kv_record_decode((struct dkv_slice){pair->value, pair->value_len}, &record) ==
               DKV_OK);
    dkv_assert(kv_lease_decode(key, record.value, &lease) == DKV_OK);
    request->ttl_ms = lease.ttl_ms;
    (void)api_world_apply(w, kv_renew_encode(&(struct kv_renewal){lease.id, 0}, 1));
    return DKV_OK;
}

static void answer_requests(struct api_world *w)
{
    struct list *node;

    while ((node = list_pop(&w->ask.asked)) != NULL) {
        struct request *request = container_of(node, struct request, link);
        int status = DKV_OK;

        if (request->kind == REQUEST_RENEW) {
            status = renew(w, container_of(request, struct request_renew, write.head));
        } else if (request->kind == REQUEST_WRITE) {
            carry_out(w, container_of(request, struct request_write, head));
        } else if (request->kind == REQUEST_BARRIER) {
            struct request_barrier *barrier = container_of(request, struct request_barrier, head);

            barrier->revision = w->ask.store->index;
            barrier->clock_ms = kv_machine_state(w->machine)->clock_ms;
            w->barriers++;
        } else if (request->kind == REQUEST_MEMBERS) {
            w->change = *container_of(request, struct request_members, head);
            w->changes++;
        } else if (request->kind == REQUEST_BACKUP) {
            struct request_backup *backup = container_of(request, struct request_backup, head);

            buf_reset(&backup->data);
            backup->is_last = true;
        }
        if (w->after_request != NULL)
            w->after_request(w, request);
        request_answer(request, status);
    }
}

void api_world_turn(struct api_world *w)
{
    event_base_loop(w->ask.base, EVLOOP_NONBLOCK);
    service_turn(w->ask.service);
    (void)fake_store_run(w->ask.store);
    if (!w->holds_requests)
        answer_requests(w);
}

struct api_world *api_world_new(bool only_tokens)
{
    struct api_world *w = xcalloc(1, sizeof(*w));
    struct kv_machine_config config = {
        .hash_key = {1, 2}, .home = {.cluster_id = {3}}, .tokens = take_tokens, .tokens_ctx = w};
    struct access_hash first;
    struct dkv_error err = {0};

    watch_log();
    ask_init(&w->ask);
    w->ask.ops.members = on_members;
    snprintf(w->ask.view.leader, sizeof(w->ask.view.leader), "n1");
    access_hash_of(slice_of(API_WORLD_TOKEN), &first);
    access_board_set_mode(w->ask.board, only_tokens, &first);
    access_board_set_whole(w->ask.board, true);
    history_hooks(w->ask.backend.history, &config.history);
    dkv_assert(kv_machine_open(&w->ask.store->base, NULL, &config, &w->machine, &err) == DKV_OK);
    return w;
}

void api_world_free(struct api_world **world)
{
    struct api_world *w = *world;

    *world = NULL;
    kv_machine_close(&w->machine);
    ask_fini(&w->ask);
    buf_fini(&w->answer);
    free(w);
}

/* --- its client --- */

static void take_answer(struct api_world *w)
{
    static const char go_on[] = "HTTP/1.1 100 Continue\r\n\r\n";
    const char *text, *end;

    buf_add_u8(&w->answer, '\0');
    w->answer.len--;
    text = (const char *)w->answer.data;
    if (strncmp(text, go_on, strlen(go_on)) == 0)
        text += strlen(go_on);
    end = strstr(text, "\r\n\r\n");
    dkv_assert(end != NULL && sscanf(text, "HTTP/1.1 %3d ", &w->status) == 1);
    dkv_assert(w->status >= 200 && w->status <= 599);
    end += strlen("\r\n\r\n");
    w->body = (struct dkv_slice){end, w->answer.len - (size_t)(end - (const char *)w->answer.data)};
}

int api_world_send(struct api_world *w, const struct buf *request)
{
    static char part[1 << 16];
    int fd = ask_connect(&w->ask);
    size_t sent = 0;
    ssize_t got = -1;

    buf_reset(&w->answer);
    for (unsigned rounds = 0; got != 0; rounds++) {
        ssize_t more = sent == request->len
                           ? 0
                           : send(fd, request->data + sent, request->len - sent, MSG_NOSIGNAL);

        dkv_assert(rounds < ROUNDS_MAX); /* no request stays without an answer */
        sent += more > 0 ? (size_t)more : 0;
        api_world_turn(w);
        got = recv(fd, part, sizeof(part), 0);
        dkv_assert(got >= 0 || errno == EAGAIN);
        buf_add(&w->answer, part, got > 0 ? (size_t)got : 0);
    }
    close(fd);
    event_base_loop(w->ask.base, EVLOOP_NONBLOCK);
    take_answer(w);
    return w->status;
}

int api_world_ask(struct api_world *w, const char *method, struct dkv_slice target,
                  struct dkv_slice token, struct dkv_slice body)
{
    struct buf request = {0};

    buf_addf(&request, "%s ", method);
    buf_add(&request, target.data, target.len);
    buf_add_text(&request, " HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n");
    if (token.data != NULL) {
        buf_add_text(&request, "Authorization: Bearer ");
        buf_add(&request, token.data, token.len);
        buf_add_text(&request, "\r\n");
    }
    if (body.data != NULL)
        buf_addf(&request, "Content-Length: %zu\r\n", body.len);
    buf_add_text(&request, "\r\n");
    if (body.data != NULL)
        buf_add(&request, body.data, body.len);
    (void)api_world_send(w, &request);
    buf_fini(&request);
    return w->status;
}

json_t *api_world_json(const struct api_world *w)
{
    json_t *json = json_loadb(w->body.data, w->body.len,
                              JSON_REJECT_DUPLICATES | JSON_ALLOW_NUL | JSON_DECODE_ANY, NULL);

    dkv_assert(json != NULL);
    return json;
}

static bool has_text(const json_t *json, const char *name)
{
    return json_string_length(json_object_get(json, name)) > 0;
}

const char *api_world_problem(struct api_world *w)
{
    static char code[64];
    json_t *json = api_world_json(w);

    dkv_assert(w->status >= 400);
    dkv_assert(json_integer_value(json_object_get(json, "status")) == w->status);
    dkv_assert(has_text(json, "code") && has_text(json, "title") && has_text(json, "detail"));
    (void)snprintf(code, sizeof(code), "%s", json_string_value(json_object_get(json, "code")));
    json_decref(json);
    return code;
}

void api_world_encode(struct buf *to, const void *data, size_t len)
{
    const uint8_t *at = data;

    for (size_t i = 0; i < len; i++)
        buf_addf(to, "%%%02X", at[i]);
}
