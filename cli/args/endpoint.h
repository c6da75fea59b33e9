/* The addresses of nodes, as "http://HOST:PORT" without a slash at the end.  Pure. */
#ifndef CLI_ARGS_ENDPOINT_H
#define CLI_ARGS_ENDPOINT_H

#include <stdbool.h>

#include "base/buf.h"

enum { ENDPOINT_SIZE = 320, ENDPOINTS_MAX = 64 };

struct endpoint {
    char url[ENDPOINT_SIZE];
};

/* Moves past the next item of a list with commas or white space.  False at its end. */
bool endpoint_next(const char **list, struct dkv_slice *text_out);
bool endpoint_has_scheme(struct dkv_slice text);
/* Takes a URL, HOST:PORT or HOST; `is_secure` gives the last two their scheme.  Returns NULL, or
 * what is wrong. */
const char *endpoint_parse(struct dkv_slice text, bool is_secure, struct endpoint *endpoint_out);
/* From a member's "http" and "peer".  A node that listens on all addresses is at its peer host. */
bool endpoint_of_member(const char *http, const char *peer, bool is_secure,
                        struct endpoint *endpoint_out);

bool endpoint_is_secure(const struct endpoint *endpoint);
bool endpoint_has_path(const struct endpoint *endpoint);
bool endpoint_is_loopback(const struct endpoint *endpoint);

#endif
