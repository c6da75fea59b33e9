#include "token_world.h"

#include "base/blob.h"
#include "kv/command.h"

struct world *world_of(struct ask *ask)
{
    return container_of(ask, struct world, ask);
}

char *stored_tokens(const struct world *w)
{
    uint8_t key[sizeof(KV_KEY_TOKENS)] = {KV_SPACE_OWN};
    const struct fake_pair *pair;
    struct kv_record record;

    memcpy(key + 1, KV_KEY_TOKENS, sizeof(key) - 1);
    pair = fake_store_find(w->ask.store, key, sizeof(key));
    assert_non_null(pair);
    assert_int_equal(kv_record_decode((struct dkv_slice){pair->value, pair->value_len}, &record),
                     DKV_OK);
    return xstrndup(record.value.data, record.value.len);
}

static void note_write(struct ask *ask, struct request *request)
{
    struct world *w = world_of(ask);
    const struct blob *command;
    char *tokens;

    if (request->kind != REQUEST_WRITE)
        return;
    command = container_of(request, struct request_write, head)->command;
    w->let_in_by = request->tokens_revision;
    buf_add(&w->others, command->bytes, command->len);
    if (w->conflicts == 0)
        return;
    w->conflicts--;
    tokens = stored_tokens(w);
    (void)solo_put_tokens(&ask->solo, tokens);
    free(tokens);
    ask->solo.host.e.now_us += 100;
}

int setup(void **state)
{
    struct world *w = xcalloc(1, sizeof(*w));

    ask_init(&w->ask);
    w->ask.before_request = note_write;
    ask_set_mode(&w->ask, true);
    *state = w;
    return 0;
}

int teardown(void **state)
{
    struct world *w = *state;

    ask_fini(&w->ask);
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
