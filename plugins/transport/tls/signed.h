/* Checks signatures before OpenSSL reads anything else of a certificate.
 *
 * OpenSSL works out the extensions of each certificate first, and checks who has signed it last.  A stranger can
 * write extensions for which that takes more than a second and 180 MB.  So OpenSSL gets only certificates that
 * somebody who is trusted has made. */
#ifndef TLS_SIGNED_H
#define TLS_SIGNED_H

#include <openssl/x509.h>
#include <stdbool.h>

/* Adds to `into` those of `others` (may be NULL) that a CA of the store has signed, directly or through others of
 * them; they stay borrowed.  True if that holds for `cert`.  Only keys that are trusted are used, 20 times at most. */
bool signed_by_trusted(X509_STORE *store, X509 *cert, const STACK_OF(X509) * others,
                       STACK_OF(X509) * into);

/* As X509_cmp() == 0, which would read the extensions. */
bool signed_is_same(const X509 *cert, const X509 *other);

#endif
