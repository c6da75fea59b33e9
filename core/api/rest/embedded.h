/* Private to core/api: files that core/api/embed.sh has compiled into the daemon.  Any thread. */
#ifndef API_REST_EMBEDDED_H
#define API_REST_EMBEDDED_H

#include <stddef.h>
#include <stdint.h>

struct call;

struct embedded_file {
    const char *name; /* NULL ends a table */
    const unsigned char *data;
    size_t len;
    uint32_t checksum;
    const unsigned char *gzip; /* the same data compressed, or NULL */
    size_t gzip_len;
};

extern const struct embedded_file embedded_page[], embedded_openapi[];

/* Answers GET and HEAD with the file, compressed if the client accepts that, or with 304.  Other
 * methods get 405. */
void embedded_reply(struct call *call, const struct embedded_file *file);

#endif
