#include "token_world.h"

#include "base/blob.h"
#include "replica/request_backup.h"

struct world *world_of(struct ask *ask)
{
    return container_of(ask, struct world, ask);
}

void publish(struct world *w)
{
    struct access_table *table;
    struct dkv_error err = {0};

    if (access_table_new((struct dkv_slice){w->table.data, w->table.len}, w->revision, &table,
                         &err) != DKV_OK)
        fail_msg("%s", err.text);
    access_board_put_table(w->ask.board, table);
}

/* As the state machine would. */
static void carry_out(struct world *w, struct request_write *write)
{
    struct kv_command command;

    assert_int_equal(kv_command_decode(write->command->bytes, write->command->len, &command),
                     DKV_OK);
    w->let_in_by = write->head.tokens_revision;
    buf_add(&w->others, write->command->bytes, write->command->len);
    if (!kv_key_is_own(command.key)) {
        write->result = (struct kv_result){KV_OUTCOME_CREATED, 99};
    } else if (w->conflicts > 0) {
        w->conflicts--;
        w->revision++;
        publish(w);
        write->result = (struct kv_result){KV_OUTCOME_CONDITION, w->revision};
    } else {
        assert_int_equal(command.flags, w->revision == 0 ? KV_IF_ABSENT : KV_IF_REVISION);
        assert_true(command.match == w->revision);
        buf_reset(&w->table);
        buf_add(&w->table, command.value.data, command.value.len);
        write->result = (struct kv_result){KV_OUTCOME_REPLACED, ++w->revision};
        publish(w);
    }
    blob_unref(write->command);
}

void between(struct ask *ask)
{
    struct list *node;

    while ((node = list_pop(&ask->asked)) != NULL) {
        struct request *request = container_of(node, struct request, link);

        if (request->kind == REQUEST_WRITE)
            carry_out(world_of(ask), container_of(request, struct request_write, head));
        if (request->kind == REQUEST_BARRIER)
            container_of(request, struct request_barrier, head)->revision = world_of(ask)->revision;
        if (request->kind == REQUEST_BACKUP)
            container_of(request, struct request_backup, head)->is_last = true;
        request->status = DKV_OK;
        if (request->kind == REQUEST_MEMBERS && request->tokens_revision != 0 &&
            request->tokens_revision < world_of(ask)->revision)
            request->status = REQUEST_EOUTDATED;
        request->done(request);
    }
}

static void on_members(struct service_backend *backend, struct cluster_view *view_out)
{
    (void)backend;
    memset(view_out, 0, sizeof(*view_out));
}

void set_mode(struct world *w, bool is_on)
{
    struct access_hash first;

    access_hash_of((struct dkv_slice){FIRST, strlen(FIRST)}, &first);
    access_board_set_mode(w->ask.board, is_on, &first);
}

int setup(void **state)
{
    struct world *w = xcalloc(1, sizeof(*w));

    ask_init(&w->ask);
    w->ask.ops.members = on_members;
    w->ask.between = between;
    set_mode(w, true);
    access_board_set_whole(w->ask.board, true);
    *state = w;
    return 0;
}

int teardown(void **state)
{
    struct world *w = *state;

    ask_fini(&w->ask);
    buf_fini(&w->table);
    buf_fini(&w->others);
    free(w);
    return 0;
}

int ask(struct world *w, const char *what, const char *token, const char *body)
{
    return ask_status(&w->ask, what, token, body, w->answer, sizeof(w->answer));
}

void assert_says(const struct world *w, const char *text)
{
    if (strstr(w->answer, text) == NULL)
        fail_msg("no \"%s\" in: %s", text, w->answer);
}

char *make(struct world *w, const char *name, const char *rules)
{
    char what[100], body[300], *token;
    json_t *json;

    snprintf(what, sizeof(what), "PUT /access/tokens/%s", name);
    snprintf(body, sizeof(body), "{\"rules\":[%s]}", rules);
    assert_int_equal(ask(w, what, FIRST, body), 201);
    json = json_loads(strstr(w->answer, "\r\n\r\n"), 0, NULL);
    token = xstrdup(json_string_value(json_object_get(json, "token")));
    json_decref(json);
    assert_int_equal(strlen(token), ACCESS_SECRET_LEN);
    return token;
}
