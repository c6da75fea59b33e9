/* The answers whose body is ready. */
#include "api/rest/reply.h"

#include "base/buf_text.h"

static void send_reply(struct call *call, unsigned status, struct http_reply_fields *fields,
                       const void *body, size_t len)
{
    if (call->end_stream != NULL)
        call->end_stream(call, body, len);
    else
        http_reply(call->request, (int)status, fields, body, len);
    fields->extra = NULL;
    call->request = NULL;
    call_free(call);
}

void reply_with(struct call *call, unsigned status, struct http_reply_fields *fields,
                const void *body, size_t len)
{
    char lines[CALL_LINES_SIZE];

    fields->extra = call_header_lines(call, fields->extra, lines);
    send_reply(call, status, fields, body, len);
}

void reply_created(struct call *call, struct dkv_slice location, uint64_t revision,
                   const struct buf *body)
{
    struct http_reply_fields fields = {
        .content_type = "application/json", .etag = revision, .has_etag = true};
    char room[CALL_LINES_SIZE];
    const char *others = call_header_lines(call, NULL, room);
    struct buf lines = {0};

    buf_add_text(&lines, "Location: ");
    buf_add(&lines, location.data, location.len);
    buf_add_text(&lines, "\r\n");
    buf_add_text(&lines, others != NULL ? others : "");
    fields.extra = buf_to_text(&lines);
    send_reply(call, 201, &fields, body->data, body->len);
    buf_fini(&lines);
}

void reply_empty(struct call *call, unsigned status, uint64_t revision)
{
    struct http_reply_fields fields = {.etag = revision, .has_etag = revision != 0};

    reply_with(call, status, &fields, NULL, 0);
}

void reply_value(struct call *call, uint64_t revision, struct dkv_slice value)
{
    struct http_reply_fields fields = {
        .content_type = "application/octet-stream", .etag = revision, .has_etag = true};

    reply_with(call, 200, &fields, value.data, value.len);
}

void reply_text(struct call *call, unsigned status, const char *content_type, const void *text,
                size_t len)
{
    struct http_reply_fields fields = {.content_type = content_type};

    reply_with(call, status, &fields, text, len);
}
