#include "files.h"

#include <errno.h>
#include <fcntl.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "tls.h"

int64_t files_time(const ASN1_TIME *time)
{
    struct tm parts;

    return time != NULL && ASN1_TIME_to_tm(time, &parts) == 1 ? (int64_t)timegm(&parts) : 0;
}

/* A pipe would keep its reader waiting for ever, and the daemon could not stop. */
static int open_file(const char *option, const char *path, FILE **file_out, struct dkv_error *err)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    bool is_file = false;
    struct stat st;

    if (fd >= 0 && fstat(fd, &st) == 0)
        is_file = S_ISREG(st.st_mode);
    *file_out = is_file ? fdopen(fd, "r") : NULL;
    if (*file_out != NULL)
        return DKV_OK;
    (void)tls_fail(err, errno == EACCES ? DKV_EPERM : DKV_EINVAL, "%s = %s: %s%s", option, path,
                   fd >= 0 && !is_file ? "this is no file" : strerror(errno),
                   fd < 0 && errno == EACCES
                       ? "; the user that runs dkvd must be able to read it, and its folders"
                       : "");
    if (fd >= 0)
        (void)close(fd);
    return err->status;
}

/* True if all of the file was read: PEM ends with "no start line". */
static bool is_read_to_the_end(void)
{
    unsigned long code = ERR_peek_last_error();
    bool is_end = ERR_GET_LIB(code) == ERR_LIB_PEM && ERR_GET_REASON(code) == PEM_R_NO_START_LINE;

    ERR_clear_error();
    return is_end;
}

static int read_certs(const char *option, const char *path, STACK_OF(X509) * *certs_out,
                      struct dkv_error *err)
{
    STACK_OF(X509) * certs;
    FILE *file = NULL;
    X509 *cert;
    int status = open_file(option, path, &file, err);

    if (status != DKV_OK)
        return status;
    certs = sk_X509_new_null();
    while ((cert = PEM_read_X509(file, NULL, NULL, NULL)) != NULL)
        if (sk_X509_push(certs, cert) == 0)
            X509_free(cert);
    (void)fclose(file);
    if (!is_read_to_the_end())
        status = tls_fail(err, DKV_EINVAL, "%s = %s: a certificate in it is damaged", option, path);
    else if (sk_X509_num(certs) <= 0)
        status = tls_fail(err, DKV_EINVAL, "%s = %s: no certificate in it (PEM is expected)",
                          option, path);
    if (status != DKV_OK) {
        sk_X509_pop_free(certs, X509_free);
        return status;
    }
    *certs_out = certs;
    return DKV_OK;
}

int files_cert(const char *option, const char *path, X509 **cert_out, STACK_OF(X509) * *others_out,
               struct dkv_error *err)
{
    STACK_OF(X509) * certs;
    int status = read_certs(option, path, &certs, err);

    if (status != DKV_OK)
        return status;
    *cert_out = sk_X509_shift(certs);
    *others_out = certs;
    return DKV_OK;
}

/* Nobody is there to type one. */
static int no_password(char *into, int size, int is_writing, void *arg)
{
    (void)into;
    (void)size;
    (void)is_writing;
    *(bool *)arg = true;
    return -1;
}

int files_key(const char *option, const char *path, EVP_PKEY **key_out, struct dkv_error *err)
{
    bool is_locked = false;
    char text[BUFSIZ]; /* the key passes through it, and must not stay in memory that is freed */
    struct stat st;
    EVP_PKEY *key;
    FILE *file = NULL;
    int status = open_file(option, path, &file, err);

    if (status != DKV_OK)
        return status;
    (void)setvbuf(file, text, _IOFBF, sizeof(text));
    if (fstat(fileno(file), &st) != 0 || (st.st_mode & 0037) != 0) {
        (void)fclose(file);
        return tls_fail(err, DKV_EPERM,
                        "%s = %s: others can use this key (mode %04o); chmod 600, or 640 for a "
                        "group that may read it",
                        option, path, (unsigned)st.st_mode & 07777);
    }
    key = PEM_read_PrivateKey(file, NULL, no_password, &is_locked);
    (void)fclose(file);
    OPENSSL_cleanse(text, sizeof(text));
    ERR_clear_error();
    if (key == NULL)
        return tls_fail(err, DKV_EINVAL, "%s = %s: %s", option, path,
                        is_locked ? "the key has a password, and nobody is there to type it"
                                  : "no private key in it (PEM is expected)");
    *key_out = key;
    return DKV_OK;
}

int files_trust(const char *option, const char *path, X509_STORE *store, struct dkv_error *err)
{
    STACK_OF(X509) * certs;
    int status = read_certs(option, path, &certs, err);

    if (status != DKV_OK)
        return status;
    for (int i = 0; i < sk_X509_num(certs); i++)
        (void)X509_STORE_add_cert(store, sk_X509_value(certs, i));
    for (int i = 0; i < sk_X509_num(certs) && status == DKV_OK; i++)
        if (X509_check_ca(sk_X509_value(certs, i)) == 0)
            status = tls_fail(err, DKV_EINVAL, "%s = %s: this is not the certificate of a CA",
                              option, path);
    sk_X509_pop_free(certs, X509_free);
    return status;
}

int files_revoked(const char *option, const char *path, X509_STORE *store, int64_t *next_out,
                  struct dkv_error *err)
{
    int64_t first = 0;
    unsigned count = 0;
    X509_CRL *crl;
    FILE *file = NULL;
    int status = open_file(option, path, &file, err);

    if (status != DKV_OK)
        return status;
    while ((crl = PEM_read_X509_CRL(file, NULL, NULL, NULL)) != NULL) {
        int64_t next = files_time(X509_CRL_get0_nextUpdate(crl));

        first = next != 0 && (first == 0 || next < first) ? next : first;
        (void)X509_STORE_add_crl(store, crl);
        X509_CRL_free(crl);
        count++;
    }
    (void)fclose(file);
    if (!is_read_to_the_end())
        return tls_fail(err, DKV_EINVAL, "%s = %s: a revocation list in it is damaged", option,
                        path);
    if (count == 0)
        return tls_fail(err, DKV_EINVAL, "%s = %s: no revocation list in it (PEM is expected)",
                        option, path);
    *next_out = first;
    return DKV_OK;
}
