/* The request parser: pure, incremental, without allocation.
 *
 * The caller shows the bytes of one request head from its first byte on, each time all of them it
 * has, contiguous; results are offsets from that first byte, so that the caller may copy the head.
 * Feeding byte by byte gives what feeding at once gives.
 *
 * Strict where a lenient reading could be abused or lose something: where a message ends and what its
 * preconditions are is never guessed, because requests are smuggled through what two parsers read
 * differently.  Lenient where it cannot: what may be ignored is ignored. */
#ifndef HTTP_PARSER_H
#define HTTP_PARSER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "dkv/types.h"
#include "http/http.h"

/* Without CRLF.  It holds a prefix and a cursor of the longest keys, percent-encoded. */
#define HTTP_REQUEST_LINE_MAX 32768u

#define HTTP_LINE_MAX    8192u  /* each header line, without CRLF */
#define HTTP_FIELDS_MAX  16384u /* all header lines together, with their CRLF */
#define HTTP_COUNT_MAX   64u    /* header lines */
#define HTTP_HEAD_MAX    (2u + HTTP_REQUEST_LINE_MAX + 2u + HTTP_FIELDS_MAX + 2u)
#define HTTP_CONTENT_MAX (UINT64_C(1) << 50)

struct http_span {
    uint16_t at, len;
};

struct http_head_field {
    struct http_span name, value;
    uint8_t field; /* enum http_field */
};

/* Why a request is refused; texts are constants. */
struct http_fault {
    int status;
    const char *code, *detail;
};

struct http_head {
    struct http_fault fault;
    uint64_t content_length; /* 0 without a body or when chunked */
    struct http_span target, path, query, authority;
    bool has_query, chunked, expect_continue;
    bool close;                      /* no request follows this one */
    uint8_t method;                  /* enum http_method */
    uint8_t minor;                   /* HTTP/1.minor: 0, or 1 for all that are later */
    uint8_t known[HTTP_FIELD_COUNT]; /* 1 + position in fields, 0 absent */

    bool get_may_have_body; /* the caller sets it before the first byte */

    /* How far the parser is. */
    uint8_t count;
    bool has_length, has_request_line, keep_alive;
    uint32_t line_at, scanned, fields_at;

    struct http_head_field fields[HTTP_COUNT_MAX];
};

void http_head_init(struct http_head *head);
/* DKV_OK: the head is complete and *used_out bytes long.  DKV_PENDING: show more.  DKV_EINVAL:
 * head->fault says why; nothing that follows on the connection can be trusted. */
int http_head_parse(struct http_head *head, const void *data, size_t len, size_t *used_out);
/* Whether the method takes a body.  If not, the request may still be chunked, without data. */
bool http_head_may_have_body(const struct http_head *head);
/* A PUT or POST in HTTP/1.0 without Content-Length, as nginx passes on one that has no body. */
bool http_head_lacks_length(const struct http_head *head);
#define HTTP_NO_BODY_DETAIL "GET, HEAD and OPTIONS take no body"

#define HTTP_FIRST_BYTES 9u /* as many as "OPTIONS /" has */
/* Whether the first bytes of a connection are those of a request in plain HTTP.  No handshake of an encrypted
 * transport begins so. */
bool http_begins(const void *data, size_t len, enum http_method *method_out);

/* A chunked body, decoded piece by piece. */
struct http_chunks {
    struct http_fault fault;
    uint64_t left; /* of the chunk's data, known when its size line has been read */
    uint8_t state, digits;
    bool may_have_data;
};

void http_chunks_init(struct http_chunks *chunks, bool may_have_data);
/* Consumes *used_out bytes and gives at most one piece of the body in *piece_out (borrowed from
 * data).  DKV_OK: the body is complete.  DKV_PENDING: call again with what follows, or wait when
 * nothing was used.  DKV_EINVAL: chunks->fault. */
int http_chunks_parse(struct http_chunks *chunks, const void *data, size_t len, size_t *used_out,
                      struct dkv_slice *piece_out);

/* -1: c is no hexadecimal digit. */
static inline int http_hex_value(uint8_t c)
{
    if (c >= '0' && c <= '9')
        return c - '0';
    c |= 0x20;
    return c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
}

#endif
