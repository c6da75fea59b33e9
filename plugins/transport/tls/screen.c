#include "screen.h"

#include <openssl/asn1.h>
#include <openssl/objects.h>

enum { CERTIFICATES_MAX = 10 };

struct bytes {
    const unsigned char *at;
    size_t len;
};

/* Each take_…() moves `from` behind what it has taken, and is false if that is not there. */

static bool take_vector(struct bytes *from, size_t length_bytes, struct bytes *content_out)
{
    size_t len = 0;

    if (from->len < length_bytes)
        return false;
    for (size_t i = 0; i < length_bytes; i++)
        len = len << 8 | from->at[i];
    if (len > from->len - length_bytes)
        return false;
    *content_out = (struct bytes){from->at + length_bytes, len};
    *from = (struct bytes){content_out->at + len, from->len - length_bytes - len};
    return true;
}

/* With OpenSSL's own reader of lengths, so that both see the same.  `first` is the byte with class and tag. */
static bool take_element(struct bytes *from, unsigned char first, struct bytes *content_out)
{
    const unsigned char *at = from->at;
    long len;
    int tag, class;

    if (from->len == 0 || from->at[0] != first ||
        (ASN1_get_object(&at, &len, &tag, &class, (long)from->len) & ~V_ASN1_CONSTRUCTED) != 0)
        return false; /* also for a length that is left open */
    *content_out = (struct bytes){at, (size_t)len};
    *from = (struct bytes){at + len, from->len - (size_t)(at + len - from->at)};
    return true;
}

/* The content of subjectPublicKeyInfo.algorithm (RFC 5280, 4.1). */
static bool find_algorithm(struct bytes der, struct bytes *algorithm_out)
{
    enum {
        SEQUENCE = V_ASN1_CONSTRUCTED | V_ASN1_SEQUENCE,
        FIRST_TAGGED = V_ASN1_CONTEXT_SPECIFIC | V_ASN1_CONSTRUCTED
    };
    enum { SEQUENCES_TO_KEY = 5 }; /* signature, issuer, validity, subject, key */
    struct bytes certificate, fields, field;

    if (!take_element(&der, SEQUENCE, &certificate) ||
        !take_element(&certificate, SEQUENCE, &fields))
        return false;
    (void)take_element(&fields, FIRST_TAGGED, &field); /* version 1 has none */
    if (!take_element(&fields, V_ASN1_INTEGER, &field))
        return false;
    for (int i = 0; i < SEQUENCES_TO_KEY; i++) {
        if (!take_element(&fields, SEQUENCE, &field))
            return false;
    }
    return take_element(&field, SEQUENCE, algorithm_out);
}

static bool is_usual(struct bytes algorithm)
{
    const unsigned char *at = algorithm.at;
    struct bytes name, curve;
    ASN1_OBJECT *object;
    int nid;

    if (!take_element(&algorithm, V_ASN1_OBJECT, &name))
        return false;
    object = d2i_ASN1_OBJECT(NULL, &at, algorithm.at - at);
    nid = OBJ_obj2nid(object);
    ASN1_OBJECT_free(object);
    if (nid == NID_X9_62_id_ecPublicKey)
        return take_element(&algorithm, V_ASN1_OBJECT, &curve);
#ifdef NID_ML_DSA_44
    if (nid == NID_ML_DSA_44 || nid == NID_ML_DSA_65 || nid == NID_ML_DSA_87)
        return true;
#endif
    return nid == NID_rsaEncryption || nid == NID_rsassaPss || nid == NID_ED25519 ||
           nid == NID_ED448;
}

static const char malformed[] = "the certificates are malformed";

/* The first has the number 1. */
static const char *screen_one(struct bytes der, int number)
{
    struct bytes algorithm;

    if (number > CERTIFICATES_MAX)
        return "there are more than 10 certificates";
    if (!find_algorithm(der, &algorithm))
        return malformed;
    if (!is_usual(algorithm))
        return "a certificate has a kind of key that is not allowed; take RSA, or a curve with a "
               "name such as P-256";
    return NULL;
}

const char *screen_certificates(const unsigned char *body, size_t len, bool is_tls13)
{
    struct bytes rest = {body, len}, list, der, ignored;
    const char *why = NULL;

    if ((is_tls13 && !take_vector(&rest, 1, &ignored)) || !take_vector(&rest, 3, &list))
        return malformed;
    for (int number = 1; list.len > 0 && why == NULL; number++) {
        if (!take_vector(&list, 3, &der) || (is_tls13 && !take_vector(&list, 2, &ignored)))
            return malformed;
        why = screen_one(der, number);
    }
    return why;
}

const char *screen_own(const X509 *cert, const STACK_OF(X509) * others)
{
    enum { HEAD_BYTES = 4, ENTRY_BYTES = 5 }; /* the lengths in the message of TLS 1.3 */
    size_t sum = HEAD_BYTES;
    const char *why = NULL;

    for (int i = 0; i <= sk_X509_num(others) && why == NULL; i++) {
        unsigned char *der = NULL;
        int len = i2d_X509(i == 0 ? cert : sk_X509_value(others, i - 1), &der);

        if (len <= 0)
            return malformed;
        why = screen_one((struct bytes){der, (size_t)len}, i + 1);
        sum += ENTRY_BYTES + (size_t)len;
        OPENSSL_free(der);
    }
    return why == NULL && sum > SCREEN_BYTES_MAX ? "the certificates have more than 16 KiB together"
                                                 : why;
}
