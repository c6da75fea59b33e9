#include "api_world.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <event2/event.h>

#include "base/assert.h"
#include "base/mem.h"
#include "watch_log.h"

struct api_world *api_world_new(bool only_tokens)
{
    struct api_world *w = xcalloc(1, sizeof(*w));

    watch_log();
    ask_init(&w->ask);
    w->ask.backend->hash = NULL; /* One bcrypt takes as long as fifty inputs. */
    ask_set_mode(&w->ask, only_tokens);
    return w;
}

void api_world_free(struct api_world **world)
{
    struct api_world *w = *world;

    *world = NULL;
    ask_fini(&w->ask);
    buf_fini(&w->answer);
    free(w);
}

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

        sent += more > 0 ? (size_t)more : 0;
        ask_wait(&w->ask, rounds);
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
