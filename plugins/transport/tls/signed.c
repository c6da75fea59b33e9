#include "signed.h"

#include <openssl/x509v3.h>
#include <string.h>

enum { CHECKS_MAX = 20 };

struct search {
    X509_STORE_CTX *trusted;
    STACK_OF(X509) * found;
    int checks_left;
};

static bool has_signed(struct search *search, const STACK_OF(X509) * cas, X509 *cert)
{
    for (int i = 0; i < sk_X509_num(cas); i++) {
        X509 *ca = sk_X509_value(cas, i);

        if (X509_NAME_cmp(X509_get_subject_name(ca), X509_get_issuer_name(cert)) == 0 &&
            X509_check_ca(ca) != 0 && search->checks_left-- > 0 &&
            X509_verify(cert, X509_get0_pubkey(ca)) == 1)
            return true;
    }
    return false;
}

static bool is_signed(struct search *search, X509 *cert)
{
    STACK_OF(X509) *cas = X509_STORE_CTX_get1_certs(search->trusted, X509_get_issuer_name(cert));
    bool is = has_signed(search, cas, cert) || has_signed(search, search->found, cert);

    sk_X509_pop_free(cas, X509_free);
    return is;
}

static bool has(const STACK_OF(X509) * all, const X509 *cert)
{
    for (int i = 0; i < sk_X509_num(all); i++)
        if (sk_X509_value(all, i) == cert)
            return true;
    return false;
}

/* From the end, because there a chain has what is nearest to the CA.  Any other order needs more rounds. */
static void find_signed(struct search *search, const X509 *cert, const STACK_OF(X509) * others)
{
    for (int before = -1; sk_X509_num(search->found) > before;) {
        before = sk_X509_num(search->found);
        for (int i = sk_X509_num(others) - 1; i >= 0; i--) {
            X509 *other = sk_X509_value(others, i);

            if (other != cert && !has(search->found, other) && is_signed(search, other))
                (void)sk_X509_push(search->found, other);
        }
    }
}

bool signed_by_trusted(X509_STORE *store, X509 *cert, const STACK_OF(X509) * others,
                       STACK_OF(X509) * into)
{
    struct search search = {X509_STORE_CTX_new(), into, CHECKS_MAX};
    bool is = false;

    if (search.trusted != NULL && X509_STORE_CTX_init(search.trusted, store, NULL, NULL) == 1) {
        find_signed(&search, cert, others);
        is = is_signed(&search, cert);
    }
    X509_STORE_CTX_free(search.trusted);
    return is;
}

bool signed_is_same(const X509 *cert, const X509 *other)
{
    unsigned char *bytes = NULL, *other_bytes = NULL;
    int len = i2d_X509(cert, &bytes), other_len = i2d_X509(other, &other_bytes);
    bool is_same = len > 0 && len == other_len && memcmp(bytes, other_bytes, (size_t)len) == 0;

    OPENSSL_free(bytes);
    OPENSSL_free(other_bytes);
    return is_same;
}
