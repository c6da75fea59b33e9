/* The certificates and revocation lists in a PEM text, in its order, up to the first corrupted one.
 * Pure.  A text may be NULL, and each function gives what it returns. */
#ifndef SETUP_PEM_H
#define SETUP_PEM_H

#include <openssl/x509.h>
#include <stdbool.h>

#include "base/buf_text.h"

typedef STACK_OF(X509) pem_certificates;
typedef STACK_OF(X509_CRL) pem_lists;

pem_certificates *pem_read_certificates(const char *text);
void pem_free_certificates(pem_certificates *certificates);
pem_lists *pem_read_lists(const char *text);
void pem_free_lists(pem_lists *lists);

bool pem_is_list_of(const X509_CRL *list, const X509 *ca);
void pem_add_list(struct buf *to, X509_CRL *list);

#endif
