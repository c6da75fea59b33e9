/* Looks at the certificates of a peer before OpenSSL does.  A pure function.
 *
 * OpenSSL decodes the key of each certificate before it checks who has signed any.  A key with a curve of its own
 * can take a tenth of a second, and needs only some hundred bytes. */
#ifndef TLS_SCREEN_H
#define TLS_SCREEN_H

#include <stdbool.h>
#include <stddef.h>

/* `body` is that of the message Certificate (RFC 8446, 4.4.2; RFC 5246, 7.4.2).  NULL if it is quickly decoded, else
 * a sentence. */
const char *screen_certificates(const unsigned char *body, size_t len, bool is_tls13);

#endif
