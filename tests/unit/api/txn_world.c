#include "txn_world.h"

#include "base/mem.h"
#include "kv/txn.h"

int client_setup(void **state)
{
    struct client *c = xcalloc(1, sizeof(*c));

    c->world = api_world_new(true);
    c->token = API_WORLD_TOKEN;
    *state = c;
    return 0;
}

int client_teardown(void **state)
{
    struct client *c = *state;

    api_world_free(&c->world);
    free(c);
    return 0;
}

static char *requoted(const char *text)
{
    char *copy = xstrdup(text);

    for (char *at = strchr(copy, '\''); at != NULL; at = strchr(at, '\''))
        *at = '"';
    return copy;
}

int send_to(struct client *c, const char *what, const char *body)
{
    struct buf request = {0};
    char *json = requoted(body != NULL ? body : "");

    buf_addf(&request, "%s HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n", what);
    if (c->token != NULL)
        buf_addf(&request, "Authorization: Bearer %s\r\n", c->token);
    if (c->header != NULL)
        buf_addf(&request, "%s\r\n", c->header);
    buf_addf(&request, "Content-Length: %zu\r\n\r\n%s", strlen(json), json);
    (void)api_world_send(c->world, &request);
    buf_fini(&request);
    free(json);
    return c->world->status;
}

int sendf(struct client *c, const char *what, const char *body_format, ...)
{
    char body[8192];
    va_list ap;

    va_start(ap, body_format);
    assert_true(vsnprintf(body, sizeof(body), body_format, ap) < (int)sizeof(body));
    va_end(ap);
    return send_to(c, what, body);
}

static const char *answer_of(const struct client *c)
{
    return (const char *)c->world->answer.data;
}

void assert_body(const struct client *c, const char *body)
{
    struct dkv_slice got = c->world->body;
    char *wanted = requoted(body), *line = xstrndup(got.data, strcspn(got.data, "\n"));

    assert_string_equal(line, wanted);
    free(wanted);
    free(line);
}

static const char *find_end(const struct client *c, const char *text)
{
    char *wanted = requoted(text);
    const char *found = strstr(answer_of(c), wanted);

    free(wanted);
    return found != NULL ? found + strlen(text) : NULL;
}

bool answer_has(const struct client *c, const char *text)
{
    return find_end(c, text) != NULL;
}

void assert_has(const struct client *c, const char *text)
{
    if (!answer_has(c, text))
        fail_msg("no %s in: %.600s", text, answer_of(c));
}

void assert_problem(struct client *c, int status, const char *code, const char *detail)
{
    if (c->world->status != status || strcmp(api_world_problem(c->world), code) != 0)
        fail_msg("not %d %s (%s): %.600s", status, code, detail, answer_of(c));
    assert_has(c, detail);
    assert_has(c, "'outcome':'none'");
}

void lease_after(const struct client *c, const char *text, char id_out[LEASE_SIZE])
{
    assert_has(c, text);
    snprintf(id_out, LEASE_SIZE, "%.16s", find_end(c, text));
    assert_int_equal(strspn(id_out, "0123456789abcdef"), LEASE_SIZE - 1);
}

void assert_value(struct client *c, const char *key, const char *value)
{
    struct client admin = {c->world, API_WORLD_TOKEN, NULL};
    char what[100];

    snprintf(what, sizeof(what), "GET /kv/%s", key);
    assert_int_equal(send_to(&admin, what, NULL), value != NULL ? 200 : 404);
    if (value != NULL)
        assert_body(c, value);
}

void make_token(struct client *c, const char *name, const char *rules, char token_out[TOKEN_SIZE])
{
    struct client admin = {c->world, API_WORLD_TOKEN, NULL};
    char what[100];

    snprintf(what, sizeof(what), "PUT /access/tokens/%s", name);
    assert_in_range(sendf(&admin, what, "{'rules':[%s]}", rules), 200, 201);
    snprintf(token_out, TOKEN_SIZE, "%.47s", find_end(c, "'token':'"));
}

void fill(struct client *c, const char *prefix, unsigned count, size_t value_len)
{
    char keys[KV_TXN_LIST_MAX][32], *value = memset(xmalloc(value_len + 1), 'x', value_len);
    struct kv_txn_op puts[KV_TXN_LIST_MAX];
    unsigned batch = value_len < 100000 ? KV_TXN_LIST_MAX : 16;

    for (unsigned first = 0; first < count; first += batch) {
        struct kv_txn txn = {.block.then_ops = puts};
        struct blob *command;

        for (unsigned i = 0; i < batch && first + i < count; i++) {
            snprintf(keys[i], sizeof(keys[i]), "%s%05u", prefix, first + i);
            puts[txn.block.then_count++] = (struct kv_txn_op){
                .kind = KV_TXN_PUT, .range.key = slice_of(keys[i]), .value = {value, value_len}};
        }
        assert_int_equal(kv_txn_encode(&txn, &command), DKV_OK);
        (void)solo_apply(&c->world->ask.solo, command);
    }
    free(value);
}

uint64_t last_index(const struct client *c)
{
    return c->world->ask.store->index;
}

void revoke_once(struct ask *ask, struct request *request)
{
    (void)request;
    ask->after_request = NULL;
    (void)solo_put_tokens(&ask->solo, "{\"version\":1,\"tokens\":[]}");
}
