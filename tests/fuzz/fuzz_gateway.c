/* Any paths and bodies for etcd's JSON gateway, each on a connection of its own, so that watches
 * see the later requests.  Each answer is complete once the node has drained.  It is a JSON object,
 * or for a stream one in each chunk, and an error has a known code, its HTTP status and a text.
 *
 * The input is a byte of options, and then lines: a path, a space and a body; or a path for GET. */
#include <stdlib.h>

#include "etcd_world.h"
#include "input.h"

/* Options, beside those of the world. */
enum { HAS_NO_TOKEN = 8, CLIENTS_LEAVE = 16 };

/* Takes the separator too. */
static struct dkv_slice take_until(struct dkv_slice *input, char separator)
{
    const char *end = input->len > 0 ? memchr(input->data, separator, input->len) : NULL;
    struct dkv_slice piece =
        input_take(input, end != NULL ? (size_t)(end - (const char *)input->data) : input->len);

    (void)input_byte(input);
    return piece;
}

static void add_request(struct buf *to, struct dkv_slice line, bool has_token)
{
    size_t line_len = line.len;
    struct dkv_slice path = take_until(&line, ' ');

    buf_add_text(to, path.len == line_len ? "GET " : "POST ");
    while (path.len > 0) {
        uint8_t byte = input_byte(&path);

        if (byte > ' ' && byte <= '~')
            buf_add_u8(to, byte);
        else
            api_world_encode(to, &byte, 1);
    }
    buf_addf(to, " HTTP/1.1\r\nHost: localhost\r\n%sContent-Length: %zu\r\n\r\n",
             has_token ? "Authorization: " API_WORLD_TOKEN "\r\n" : "", line.len);
    buf_add(to, line.data, line.len);
}

/* Gives the code. */
static enum grpc_code check_error(const json_t *error)
{
    json_int_t code = json_integer_value(json_object_get(error, "code"));

    dkv_assert(code != GRPC_OK && etcd_world_knows_code(code));
    dkv_assert(json_string_length(json_object_get(error, "message")) > 0);
    return (enum grpc_code)code;
}

static void check_object(const void *text, size_t len, long status)
{
    json_t *json = json_loadb(text, len, JSON_REJECT_DUPLICATES | JSON_ALLOW_NUL, NULL);
    const json_t *error = json_object_get(json, "error");

    dkv_assert(json_is_object(json));
    if (error != NULL) {
        enum grpc_code code = check_error(json_is_object(error) ? error : json);

        /* A stream has sent its status before, and the HTTP server has some of its own. */
        dkv_assert(status == etcd_codes[code].http_status ||
                   (status == 200 ? json_is_object(error) : status > 400 && status < 500));
    } else {
        dkv_assert(status == 200 || json_object_get(json, "health") != NULL);
    }
    json_decref(json);
}

/* Only the messages of a stream end with a newline. */
static void check_chunks(char *at, const char *end, long status)
{
    struct buf object = {0};
    size_t len;

    while ((len = strtoul(at, &at, 16)) > 0) {
        dkv_assert(len + strlen("\r\n\r\n") <= (size_t)(end - at));
        at += strlen("\r\n");
        buf_add(&object, at, len);
        if (at[len - 1] == '\n') {
            check_object(at, len, status);
            buf_reset(&object);
        }
        at += len + strlen("\r\n");
    }
    dkv_assert(strcmp(at, "\r\n\r\n") == 0);
    if (object.len > 0)
        check_object(object.data, object.len, status);
    buf_fini(&object);
}

/* A watch ends without a message if its requests have created none. */
static void check_answer(struct buf *answer, bool is_watch, bool may_be_text)
{
    char *head, *body, *end;
    long status;

    buf_add_u8(answer, '\0');
    head = (char *)answer->data;
    end = head + answer->len - 1;
    body = strstr(head, "\r\n\r\n");
    dkv_assert(body != NULL && strncmp(head, "HTTP/1.1 ", strlen("HTTP/1.1 ")) == 0);
    status = strtol(head + strlen("HTTP/1.1 "), NULL, 10);
    *body = '\0';
    body += strlen("\r\n\r\n");
    if (strstr(head, "Content-Type: application/json") == NULL) {
        dkv_assert(may_be_text && body < end);
        return;
    }
    if (strstr(head, "Transfer-Encoding: chunked") != NULL)
        check_chunks(body, end, status);
    else if (!is_watch || status != 200 || body != end)
        check_object(body, (size_t)(end - body), status);
}

static bool asks_for(const struct buf *request, const char *path)
{
    return memmem(request->data, request->len, path, strlen(path)) != NULL;
}

static bool asks_for_text(const struct buf *request)
{
    return asks_for(request, "/livez") || asks_for(request, "/readyz") ||
           asks_for(request, "/metrics");
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct dkv_slice input = {data, size};
    unsigned options = input_byte(&input);
    struct etcd_world *w = etcd_world_new(options);

    while (input.len > 0 && w->socket_count < ETCD_WORLD_SOCKETS_MAX) {
        add_request(&etcd_world_connect(w)->output, take_until(&input, '\n'),
                    (options & HAS_NO_TOKEN) == 0);
        etcd_world_settle(w);
    }
    if ((options & CLIENTS_LEAVE) == 0) {
        etcd_world_drain(w);
        etcd_world_settle(w);
        for (size_t i = 0; i < w->socket_count; i++)
            check_answer(&w->sockets[i].input, asks_for(&w->sockets[i].output, "/watch"),
                         asks_for_text(&w->sockets[i].output));
    }
    etcd_world_check_idle(w);
    etcd_world_free(&w);
    return 0;
}
