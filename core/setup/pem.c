#include "setup/pem.h"

#include <openssl/err.h>
#include <openssl/pem.h>

#include "base/assert.h"

/* Only a lack of memory fails the calls that this checks, and xmalloc ends the program then too. */
static void check_memory(bool has_memory)
{
    dkv_assert(has_memory);
}

static BIO *open_text(const char *text)
{
    BIO *bio = BIO_new_mem_buf(text != NULL ? text : "", -1);

    check_memory(bio != NULL);
    return bio;
}

/* The end of the text has left an error, which TLS would take for its own. */
static void close_text(BIO *bio)
{
    BIO_free(bio);
    ERR_clear_error();
}

pem_certificates *pem_read_certificates(const char *text)
{
    pem_certificates *all = sk_X509_new_null();
    BIO *bio = open_text(text);
    X509 *one;

    while ((one = PEM_read_bio_X509(bio, NULL, NULL, NULL)) != NULL)
        check_memory(sk_X509_push(all, one) > 0);
    close_text(bio);
    return all;
}

void pem_free_certificates(pem_certificates *certificates)
{
    sk_X509_pop_free(certificates, X509_free);
}

pem_lists *pem_read_lists(const char *text)
{
    pem_lists *all = sk_X509_CRL_new_null();
    BIO *bio = open_text(text);
    X509_CRL *one;

    while ((one = PEM_read_bio_X509_CRL(bio, NULL, NULL, NULL)) != NULL)
        check_memory(sk_X509_CRL_push(all, one) > 0);
    close_text(bio);
    return all;
}

void pem_free_lists(pem_lists *lists)
{
    sk_X509_CRL_pop_free(lists, X509_CRL_free);
}

bool pem_is_list_of(const X509_CRL *list, const X509 *ca)
{
    return X509_NAME_cmp(X509_CRL_get_issuer(list), X509_get_subject_name(ca)) == 0;
}

void pem_add_list(struct buf *to, X509_CRL *list)
{
    BIO *bio = BIO_new(BIO_s_mem());
    char *data = NULL;
    long len;

    check_memory(bio != NULL && PEM_write_bio_X509_CRL(bio, list));
    len = BIO_get_mem_data(bio, &data);
    buf_add(to, data, (size_t)len);
    BIO_free(bio);
}
