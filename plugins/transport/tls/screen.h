/* Looks at the certificates of a peer before OpenSSL does.  Pure functions.
 *
 * OpenSSL decodes the key of each certificate before it checks who has signed any.  A key with a curve of its own
 * can take a tenth of a second, and needs only some hundred bytes. */
#ifndef TLS_SCREEN_H
#define TLS_SCREEN_H

#include <openssl/x509.h>
#include <stdbool.h>
#include <stddef.h>

enum { SCREEN_BYTES_MAX = 16 << 10 }; /* of that message; OpenSSL sees to it */

/* `body` is that of the message Certificate (RFC 8446, 4.4.2; RFC 5246, 7.4.2).  NULL if it is quickly decoded, else
 * a sentence. */
const char *screen_certificates(const unsigned char *body, size_t len, bool is_tls13);
/* The same for the message that would be made of these, with its size. */
const char *screen_own(const X509 *cert, const STACK_OF(X509) * others);

#endif
