/* Reads certificates, keys and revocation lists in PEM or DER, and says in a sentence what is wrong
 * with a file.  PEM blocks of other kinds are skipped.  May block, as files do. */
#ifndef TLS_FILES_H
#define TLS_FILES_H

#include <openssl/evp.h>
#include <openssl/x509.h>

#include "dkv/types.h"

/* `option` is the name of the option that has the path, for the message. */

/* Gives all certificates of the file, one at least, in its order.  Freed with sk_X509_pop_free. */
int files_certs(const char *option, const char *path, STACK_OF(X509) * *certs_out,
                struct dkv_error *err);
/* Refuses a file that others than owner and group can read. */
int files_key(const char *option, const char *path, EVP_PKEY **key_out, struct dkv_error *err);
/* Adds all certificates of the file to those that are trusted. */
int files_trust(const char *option, const char *path, X509_STORE *store, struct dkv_error *err);
/* Adds the revocation lists; *next_out is when the first of them should have been replaced, in seconds since
 * 1970, or 0. */
int files_revoked(const char *option, const char *path, STACK_OF(X509_CRL) * to, int64_t *next_out,
                  struct dkv_error *err);

/* In seconds since 1970. */
int64_t files_time(const ASN1_TIME *time);
void files_format_day(int64_t seconds, char *into, size_t size);

#endif
