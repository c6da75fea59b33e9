/* Whom a certificate names.  A function of the certificate alone: whether it is to be trusted is said by
 * verify.h.
 *
 * A node has exactly one SAN URI, dkv://CLUSTER/node/NAME, a client dkv://CLUSTER/client/NAME.  For those
 * who have a CA already, a certificate without a dkv:// URI names a node by its DNS names, and a client
 * by the first of them or by its CN; nothing then ties it to one cluster. */
#ifndef TLS_IDENTITY_H
#define TLS_IDENTITY_H

#include <openssl/x509.h>
#include <stdbool.h>

#include "dkv/certificate.h"

enum { IDENTITY_NAME_SIZE = 256, IDENTITY_WHY_SIZE = 252 /* as in struct dkv_error */ };

struct identity {
    char name[IDENTITY_NAME_SIZE];
    char common_name[IDENTITY_NAME_SIZE]; /* a client's user: from its URI, or else its CN */
    char why
        [IDENTITY_WHY_SIZE]; /* what is wrong with the certificate, if the call has given false */
    int chain_error;         /* X509_V_ERR_*, if it is the chain and not a name; else 0 */
    struct dkv_certificate certificate; /* set by verify_peer() */
};

/* Is this the certificate of a node of the cluster, and, unless `wanted` is NULL or "", of this node?
 * Fills name: `wanted`, or the only name, or the first DNS name.  `domain` is node_domain, or "". */
bool identity_of_node(const X509 *cert, const char *cluster, const char *domain, const char *wanted,
                      struct identity *identity_out);
/* The same for somebody who uses the REST API; nodes do that too.  name may stay "". */
bool identity_of_client(const X509 *cert, const char *cluster, struct identity *identity_out);

/* What people call this certificate, whether or not it is accepted; "" if it has no name. */
void identity_label(const X509 *cert, char name_out[IDENTITY_NAME_SIZE]);
/* Leaves name_out as it is if there is no usable CN. */
void identity_common_name(const X509_NAME *subject, char name_out[IDENTITY_NAME_SIZE]);

#endif
