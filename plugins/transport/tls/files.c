#include "files.h"

#include <errno.h>
#include <fcntl.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/pkcs12.h>
#include <openssl/x509v3.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "common/unreadable.h"
#include "tls.h"

enum { FILE_MIB_MAX = 256 };

static const char pem_begin[] = "-----BEGIN ", pem_in_base64[] = "LS0tLS1CRUdJTi";

/* Any file may contain a private key, so close_file() wipes `data`. */
struct file {
    const char *option, *path;
    unsigned char *data;
    size_t len;
    mode_t mode;
};

/* One PEM block, or all of a file that is not PEM. */
struct block {
    const unsigned char *at;
    size_t len;
};

int64_t files_time(const ASN1_TIME *time)
{
    struct tm parts;

    return time != NULL && ASN1_TIME_to_tm(time, &parts) == 1 ? (int64_t)timegm(&parts) : 0;
}

static int refuse(const struct file *file, const char *why, struct dkv_error *err)
{
    return error_set(err, DKV_EINVAL, "%s = %s: %s", file->option, file->path, why);
}

/* Another program may not have written the file yet, or only a part of it. */
static int lacks_content(const struct file *file, const char *why, struct dkv_error *err)
{
    return error_set(err, DKV_EUNAVAIL, "%s = %s: %s", file->option, file->path, why);
}

/* --- reading --- */

static void close_file(struct file *file)
{
    OPENSSL_clear_free(file->data, file->len);
    file->data = NULL;
    ERR_clear_error();
}

static int read_content(struct file *file, int fd, struct dkv_error *err)
{
    struct stat st;

    if (fstat(fd, &st) != 0 || !S_ISREG(st.st_mode))
        return refuse(file, "this is no file", err);
    if (st.st_size > (off_t)FILE_MIB_MAX << 20)
        return refuse(file, "the file is larger than 256 MiB", err);
    file->mode = st.st_mode;
    file->data = OPENSSL_zalloc((size_t)st.st_size + 1);
    if (file->data == NULL)
        return error_set(err, DKV_ENOMEM, "out of memory");
    while (file->len < (size_t)st.st_size) {
        ssize_t got = read(fd, file->data + file->len, (size_t)st.st_size - file->len);

        if (got == 0)
            break;
        if (got < 0 && errno != EINTR)
            return lacks_content(file, strerror(errno), err);
        file->len += got < 0 ? 0 : (size_t)got;
    }
    return DKV_OK;
}

/* Leaves file->data NULL on failure.  Without O_NONBLOCK, opening a pipe would block, and the daemon
 * could not stop. */
static int open_file(struct file *file, struct dkv_error *err)
{
    int status, fd;

    /* This value may be a private key, so the message does not repeat it. */
    if (strstr(file->path, pem_begin) != NULL || strstr(file->path, pem_in_base64) != NULL)
        return error_set(err, DKV_EINVAL, "%s = ...: give the path of a file, not its content",
                         file->option);
    fd = open(file->path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0 && errno == EACCES)
        return error_set(err, DKV_EPERM, "%s = %s: %s", file->option, file->path,
                         unreadable_explain(file->path, EACCES).text);
    if (fd < 0)
        return lacks_content(file, strerror(errno), err);
    status = read_content(file, fd, err);
    (void)close(fd);
    if (status != DKV_OK)
        close_file(file);
    return status;
}

/* --- formats --- */

static bool contains(const struct file *file, const char *text)
{
    return memmem(file->data, file->len, text, strlen(text)) != NULL;
}

static bool is_pem(const struct file *file)
{
    return contains(file, pem_begin);
}

static bool ends_with(const unsigned char *from, const unsigned char *to, const char *text)
{
    size_t len = strlen(text);

    return (size_t)(to - from) >= len && memcmp(to - len, text, len) == 0;
}

/* A block begins a line.  In concatenated files it may also follow a byte order mark, or an END line
 * that has no line feed.  Returns the end of the file if there is no further block. */
static const unsigned char *find_begin(const struct file *file, const unsigned char *at)
{
    const unsigned char *end = file->data + file->len;

    for (; (at = memmem(at, (size_t)(end - at), pem_begin, strlen(pem_begin))) != NULL; at++)
        if (at == file->data || at[-1] == '\n' || ends_with(file->data, at, "\xef\xbb\xbf") ||
            ends_with(file->data, at, "-----"))
            return at;
    return end;
}

/* Moves *block, which starts zeroed, to the next one whose label ends in `label`. */
static bool next_block(const struct file *file, const char *label, struct block *block)
{
    const unsigned char *end = file->data + file->len;
    const unsigned char *at =
        block->at == NULL ? find_begin(file, file->data) : block->at + block->len;

    while (at < end) {
        const unsigned char *next = find_begin(file, at + 1), *name = at + strlen(pem_begin);
        const unsigned char *dash = memchr(name, '-', (size_t)(end - name));

        /* A label that is cut short counts as a match, so that the block is reported as damaged. */
        if (dash == NULL || ends_with(name, dash, label)) {
            *block = (struct block){at, (size_t)(next - at)};
            return true;
        }
        at = next;
    }
    return false;
}

/* OpenSSL's default would prompt on the terminal. */
static int no_password(char *into, int size, int is_writing, void *arg)
{
    (void)into;
    (void)size;
    (void)is_writing;
    (void)arg;
    return -1;
}

static BIO *open_block(struct block block)
{
    return BIO_new_mem_buf(block.at, (int)block.len);
}

static bool is_der_of(const struct file *file, const ASN1_ITEM *type)
{
    const unsigned char *at = file->data;
    ASN1_VALUE *value = ASN1_item_d2i(NULL, &at, (long)file->len, type);
    bool is = value != NULL;

    ASN1_item_free(value, type);
    return is;
}

static const char *describe_content(const struct file *file)
{
    if (file->len == 0)
        return "the file is empty";
    if (is_der_of(file, ASN1_ITEM_rptr(PKCS12)))
        return "this is PKCS#12; convert it with: openssl pkcs12 -noenc -in FILE";
    if (is_der_of(file, ASN1_ITEM_rptr(PKCS7)))
        return "this is PKCS#7; convert it with: openssl pkcs7 -print_certs -inform DER -in FILE";
    if (contains(file, "-----BEGIN PKCS7"))
        return "this is PKCS#7; convert it with: openssl pkcs7 -print_certs -in FILE";
    if (contains(file, "CERTIFICATE REQUEST-----"))
        return "this is a certificate signing request";
    if (contains(file, " -----BEGIN") || contains(file, "\t-----BEGIN"))
        return "PEM must not be indented";
    if (contains(file, "-----\\n"))
        return "its line feeds are escaped as in JSON";
    if (contains(file, pem_in_base64))
        return "this is PEM in base64; decode it with: base64 -d FILE";
    if (file->data[0] == 0xff && file->data[1] == 0xfe)
        return "this is UTF-16; save it as ASCII";
    return "PEM or DER is expected";
}

static int refuse_without(const struct file *file, const char *what, struct dkv_error *err)
{
    return error_set(err, DKV_EUNAVAIL, "%s = %s: no %s in it (%s)", file->option, file->path, what,
                     describe_content(file));
}

/* --- certificates and revocation lists --- */

struct kind {
    const char *name, *label;
    /* Decodes one object and adds it to `to`.  DER is decoded at *der, which moves behind it. */
    bool (*add)(BIO *pem, const unsigned char **der, long der_len, void *to);
};

static int decode_der(const struct file *file, const struct kind *kind, void *to,
                      bool *is_whole_out)
{
    const unsigned char *at = file->data, *end = at + file->len;
    int count = 0;

    while (at < end && kind->add(NULL, &at, end - at, to))
        count++;
    *is_whole_out = at == end || count == 0;
    return count;
}

static int decode_pem(const struct file *file, const struct kind *kind, void *to,
                      bool *is_whole_out)
{
    struct block block = {0};
    int count = 0;

    *is_whole_out = true;
    for (; *is_whole_out && next_block(file, kind->label, &block); count++) {
        BIO *bio = open_block(block);

        *is_whole_out = bio != NULL && kind->add(bio, NULL, 0, to);
        BIO_free(bio);
    }
    return count;
}

static int read_objects(const char *option, const char *path, const struct kind *kind, void *to,
                        struct dkv_error *err)
{
    struct file file = {.option = option, .path = path};
    int count, status = open_file(&file, err);
    bool is_whole;

    if (file.data == NULL)
        return status;
    count = (is_pem(&file) ? decode_pem : decode_der)(&file, kind, to, &is_whole);
    if (!is_whole)
        status = error_set(err, DKV_EUNAVAIL, "%s = %s: a %s in it is corrupted", option, path,
                           kind->name);
    else if (count == 0)
        status = refuse_without(&file, kind->name, err);
    close_file(&file);
    return status;
}

static bool add_cert(BIO *pem, const unsigned char **der, long der_len, void *to)
{
    STACK_OF(X509) *certs = to;
    X509 *cert = pem != NULL ? PEM_read_bio_X509_AUX(pem, NULL, no_password, NULL)
                             : d2i_X509(NULL, der, der_len);

    if (cert != NULL && sk_X509_push(certs, cert) > 0)
        return true;
    X509_free(cert);
    return false;
}

int files_certs(const char *option, const char *path, STACK_OF(X509) * *certs_out,
                struct dkv_error *err)
{
    static const struct kind kind = {"certificate", "CERTIFICATE", add_cert};
    STACK_OF(X509) *certs = sk_X509_new_null();
    int status = certs == NULL ? error_set(err, DKV_ENOMEM, "out of memory")
                               : read_objects(option, path, &kind, certs, err);

    if (status != DKV_OK) {
        sk_X509_pop_free(certs, X509_free);
        return status;
    }
    *certs_out = certs;
    return DKV_OK;
}

/* A certificate that signs itself would change what all peers and clients must trust at each renewal. */
static int refuse_leaf(const char *option, const char *path, const X509 *cert,
                       struct dkv_error *err)
{
    bool is_self_issued =
        X509_NAME_cmp(X509_get_subject_name(cert), X509_get_issuer_name(cert)) == 0;

    return error_set(
        err, DKV_EINVAL, "%s = %s: this is not the certificate of a CA%s", option, path,
        is_self_issued ? ", but self-signed; with cert-manager, use a CA issuer, whose "
                         "root (isCA: true) the SelfSigned issuer can make"
                       : "");
}

int files_trust(const char *option, const char *path, X509_STORE *store, struct dkv_error *err)
{
    STACK_OF(X509) *certs = NULL;
    int status = files_certs(option, path, &certs, err);

    if (status != DKV_OK)
        return status;
    for (int i = 0; i < sk_X509_num(certs); i++)
        (void)X509_STORE_add_cert(store, sk_X509_value(certs, i));
    for (int i = 0; i < sk_X509_num(certs) && status == DKV_OK; i++)
        if (X509_check_ca(sk_X509_value(certs, i)) == 0)
            status = refuse_leaf(option, path, sk_X509_value(certs, i), err);
    sk_X509_pop_free(certs, X509_free);
    return status;
}

struct lists {
    STACK_OF(X509_CRL) * all;
    int64_t first_due;
};

static bool add_list(BIO *pem, const unsigned char **der, long der_len, void *to)
{
    struct lists *lists = to;
    X509_CRL *crl = pem != NULL ? PEM_read_bio_X509_CRL(pem, NULL, no_password, NULL)
                                : d2i_X509_CRL(NULL, der, der_len);
    int64_t due;

    if (crl == NULL)
        return false;
    due = files_time(X509_CRL_get0_nextUpdate(crl));
    if (due != 0 && (lists->first_due == 0 || due < lists->first_due))
        lists->first_due = due;
    if (sk_X509_CRL_push(lists->all, crl) > 0)
        return true;
    X509_CRL_free(crl);
    return false;
}

int files_revoked(const char *option, const char *path, STACK_OF(X509_CRL) * to, int64_t *next_out,
                  struct dkv_error *err)
{
    static const struct kind kind = {"revocation list", "X509 CRL", add_list};
    struct lists lists = {.all = to};
    int status = read_objects(option, path, &kind, &lists, err);

    if (status == DKV_OK)
        *next_out = lists.first_due;
    return status;
}

/* --- private keys --- */

static EVP_PKEY *decode_key(const struct file *file, struct block block)
{
    EVP_PKEY *key;
    BIO *bio;

    if (!is_pem(file))
        return d2i_AutoPrivateKey(NULL, &block.at, (long)block.len);
    bio = open_block(block);
    key = bio == NULL ? NULL : PEM_read_bio_PrivateKey(bio, NULL, no_password, NULL);
    BIO_free(bio);
    return key;
}

static int explain_key(const struct file *file, struct dkv_error *err)
{
    if (contains(file, "ENCRYPTED") || is_der_of(file, ASN1_ITEM_rptr(X509_SIG)))
        return refuse(file,
                      "the key is encrypted with a password; decrypt it with: openssl pkey -in "
                      "FILE -out NEW",
                      err);
    if (contains(file, "OPENSSH PRIVATE KEY"))
        return refuse(file, "the key is in OpenSSH's format; PKCS#8, PKCS#1 or SEC1 is expected",
                      err);
    if (next_block(file, "PRIVATE KEY", &(struct block){0}))
        return lacks_content(file, "no private key in it (its PEM block is corrupted)", err);
    return refuse_without(file, "private key", err);
}

int files_key(const char *option, const char *path, EVP_PKEY **key_out, struct dkv_error *err)
{
    struct file file = {.option = option, .path = path};
    struct block block = {0};
    EVP_PKEY *key = NULL;
    int status = open_file(&file, err);

    if (file.data == NULL)
        return status;
    if (!is_pem(&file))
        block = (struct block){file.data, file.len};
    if ((file.mode & 0037) != 0)
        status = error_set(err, DKV_EPERM,
                           "%s = %s: others can use this key (mode %04o); chmod 600, or 640 for a "
                           "group that may read it",
                           option, path, (unsigned)file.mode & 07777);
    else if (block.at != NULL || next_block(&file, "PRIVATE KEY", &block))
        key = decode_key(&file, block);
    if (key != NULL)
        *key_out = key;
    else if (status == DKV_OK)
        status = explain_key(&file, err);
    close_file(&file);
    return status;
}

void files_format_day(int64_t seconds, char *into, size_t size)
{
    time_t at = (time_t)seconds;
    struct tm parts;

    if (gmtime_r(&at, &parts) == NULL || strftime(into, size, "%Y-%m-%d %H:%M UTC", &parts) == 0)
        (void)snprintf(into, size, "an unknown day");
}
