#include "cli/certs/x509.h"

#include <arpa/inet.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <string.h>

#include "base/buf_text.h"
#include "base/hex.h"
#include "base/mem.h"

/* Validity begins over a day early, which covers a clock that is set to another time zone.  By the
 * 25th hour `dkvctl status` tells a chosen year from the default of 0.4. */
enum { BACKDATE_S = 25 * 3600, SERIAL_BITS = 127, RSA_BITS = 3072 };

static EVP_PKEY *make_key(bool is_rsa)
{
    EVP_PKEY_CTX *context = EVP_PKEY_CTX_new_id(is_rsa ? EVP_PKEY_RSA : EVP_PKEY_EC, NULL);
    EVP_PKEY *key = NULL;

    if (context != NULL && EVP_PKEY_keygen_init(context) > 0 &&
        (is_rsa ? EVP_PKEY_CTX_set_rsa_keygen_bits(context, RSA_BITS)
                : EVP_PKEY_CTX_set_ec_paramgen_curve_nid(context, NID_X9_62_prime256v1)) > 0)
        (void)EVP_PKEY_keygen(context, &key);
    EVP_PKEY_CTX_free(context);
    return key;
}

static bool set_serial(X509 *certificate)
{
    BIGNUM *number = BN_new();
    bool is_set = number != NULL &&
                  BN_rand(number, SERIAL_BITS, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) &&
                  BN_to_ASN1_INTEGER(number, X509_get_serialNumber(certificate)) != NULL;

    BN_free(number);
    return is_set;
}

static bool extend(X509V3_CTX *context, int nid, const char *value)
{
    X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, context, nid, value);
    bool is_added = extension != NULL && X509_add_ext(context->subject_cert, extension, -1);

    X509_EXTENSION_free(extension);
    return is_added;
}

bool x509_is_address(const char *host)
{
    struct in6_addr address;

    return inet_pton(AF_INET, host, &address) == 1 || inet_pton(AF_INET6, host, &address) == 1;
}

static bool add_names(X509V3_CTX *context, const struct x509_request *request)
{
    char *hosts = xstrdup(request->hosts != NULL ? request->hosts : "");
    struct buf names = {0};
    bool is_added;

    buf_addf(&names, "URI:%s", request->uri);
    for (char *rest = hosts; rest != NULL;) {
        const char *host = strsep(&rest, ",");

        if (host[0] != '\0')
            buf_addf(&names, ",%s:%s", x509_is_address(host) ? "IP" : "DNS", host);
    }
    buf_add_u8(&names, 0);
    is_added = extend(context, NID_subject_alt_name, (const char *)names.data);
    buf_fini(&names);
    free(hosts);
    return is_added;
}

static bool add_extensions(X509 *certificate, X509 *issuer, const struct x509_request *request)
{
    X509V3_CTX context = {0};

    X509V3_set_ctx(&context, issuer, certificate, NULL, NULL, 0);
    if (request->role == X509_ROLE_CA)
        return extend(&context, NID_basic_constraints, "critical,CA:true") &&
               extend(&context, NID_key_usage, "critical,keyCertSign,cRLSign") &&
               extend(&context, NID_subject_key_identifier, "hash");
    return extend(&context, NID_basic_constraints, "critical,CA:false") &&
           extend(&context, NID_key_usage, "critical,digitalSignature") &&
           extend(&context, NID_subject_key_identifier, "hash") &&
           extend(&context, NID_authority_key_identifier, "keyid") &&
           extend(&context, NID_ext_key_usage,
                  request->role == X509_ROLE_NODE ? "serverAuth,clientAuth" : "clientAuth") &&
           add_names(&context, request);
}

static bool set_validity(X509 *certificate, const X509 *issuer, int days)
{
    if (X509_time_adj_ex(X509_getm_notBefore(certificate), 0, -BACKDATE_S, NULL) == NULL ||
        X509_time_adj_ex(X509_getm_notAfter(certificate), days, 0, NULL) == NULL)
        return false;
    if (days == 0 || x509_expires_before(issuer, certificate))
        return X509_set1_notAfter(certificate, X509_get0_notAfter(issuer));
    return true;
}

static bool set_subject(X509 *certificate, const char *common_name)
{
    X509_NAME *name = X509_NAME_new();
    bool is_set = name != NULL &&
                  X509_NAME_add_entry_by_NID(name, NID_commonName, MBSTRING_ASC,
                                             (const uint8_t *)common_name, -1, -1, 0) &&
                  X509_set_subject_name(certificate, name);

    X509_NAME_free(name);
    return is_set;
}

bool x509_issue(const struct x509_request *request, const struct x509_pair *issuer,
                struct x509_pair *pair_out)
{
    X509 *certificate = X509_new();

    *pair_out = (struct x509_pair){certificate, make_key(request->is_rsa)};
    if (issuer == NULL)
        issuer = pair_out;
    return certificate != NULL && pair_out->key != NULL && X509_set_version(certificate, 2) &&
           set_serial(certificate) && X509_set_pubkey(certificate, pair_out->key) &&
           set_subject(certificate, request->common_name) &&
           X509_set_issuer_name(certificate, X509_get_subject_name(issuer->certificate)) &&
           set_validity(certificate, issuer->certificate, request->days) &&
           add_extensions(certificate, issuer->certificate, request) &&
           X509_sign(certificate, issuer->key, EVP_sha256()) > 0;
}

/* It keeps the root's dates, because some clients refuse a chain with an expired certificate even
 * if they do not need it. */
X509 *x509_cross_sign(const X509 *root, const struct x509_pair *issuer)
{
    X509 *cross = X509_new();
    X509V3_CTX context = {0};

    X509V3_set_ctx(&context, issuer->certificate, cross, NULL, NULL, 0);
    if (cross != NULL && X509_set_version(cross, 2) && set_serial(cross) &&
        X509_set_pubkey(cross, X509_get0_pubkey(root)) &&
        X509_set_subject_name(cross, X509_get_subject_name(root)) &&
        X509_set_issuer_name(cross, X509_get_subject_name(issuer->certificate)) &&
        X509_set1_notBefore(cross, X509_get0_notBefore(root)) &&
        X509_set1_notAfter(cross, X509_get0_notAfter(root)) &&
        add_extensions(cross, issuer->certificate, &(struct x509_request){.role = X509_ROLE_CA}) &&
        extend(&context, NID_authority_key_identifier, "keyid") &&
        X509_sign(cross, issuer->key, EVP_sha256()) > 0)
        return cross;
    X509_free(cross);
    return NULL;
}

struct x509_pair x509_read_pair(const char *certificate_path, const char *key_path)
{
    BIO *certificate = BIO_new_file(certificate_path, "r"), *key = BIO_new_file(key_path, "r");
    struct x509_pair pair = {0};

    if (certificate != NULL)
        pair.certificate = PEM_read_bio_X509(certificate, NULL, NULL, NULL);
    if (key != NULL)
        pair.key = PEM_read_bio_PrivateKey(key, NULL, NULL, NULL);
    BIO_free(certificate);
    BIO_free(key);
    return pair;
}

void x509_read_keys(const char *path, struct x509_pair *pairs, size_t count)
{
    BIO *file = BIO_new_file(path, "r");
    EVP_PKEY *key;

    while (file != NULL && (key = PEM_read_bio_PrivateKey(file, NULL, NULL, NULL)) != NULL) {
        for (size_t i = 0; i < count && key != NULL; i++) {
            if (pairs[i].key == NULL && X509_check_private_key(pairs[i].certificate, key) == 1) {
                pairs[i].key = key;
                key = NULL;
            }
        }
        EVP_PKEY_free(key);
    }
    BIO_free(file);
    ERR_clear_error();
}

bool x509_pair_matches(const struct x509_pair *pair)
{
    return pair->certificate != NULL && pair->key != NULL &&
           X509_check_private_key(pair->certificate, pair->key) == 1;
}

void x509_pair_fini(struct x509_pair *pair)
{
    X509_free(pair->certificate);
    EVP_PKEY_free(pair->key);
    *pair = (struct x509_pair){0};
}

bool x509_has_host(X509 *certificate, const char *host)
{
    if (x509_is_address(host))
        return X509_check_ip_asc(certificate, host, 0) == 1;
    return X509_check_host(certificate, host, 0, 0, NULL) == 1;
}

static void add_name(struct buf *to, int type, const ASN1_STRING *value)
{
    const uint8_t *bytes = ASN1_STRING_get0_data(value);
    int len = ASN1_STRING_length(value);
    char address[INET6_ADDRSTRLEN];

    if (to->len > 0)
        buf_add_u8(to, ',');
    if (type != GEN_IPADD)
        buf_add(to, bytes, (size_t)len);
    else if (len == sizeof(struct in_addr))
        buf_add_text(to, inet_ntop(AF_INET, bytes, address, sizeof(address)));
    else if (len == sizeof(struct in6_addr))
        buf_add_text(to, inet_ntop(AF_INET6, bytes, address, sizeof(address)));
}

char *x509_names(const X509 *certificate, bool wants_uris)
{
    GENERAL_NAMES *names = NULL;
    struct buf text = {0};

    if (certificate != NULL)
        names = X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL);
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
        int type;
        const void *value = GENERAL_NAME_get0_value(sk_GENERAL_NAME_value(names, i), &type);

        if (wants_uris ? type == GEN_URI : type == GEN_DNS || type == GEN_IPADD)
            add_name(&text, type, value);
    }
    GENERAL_NAMES_free(names);
    return buf_to_text(&text);
}

char *x509_serial(const X509 *certificate)
{
    const ASN1_INTEGER *serial = X509_get0_serialNumber(certificate);
    struct buf text = {0};

    for (int i = 0; i < ASN1_STRING_length(serial); i++)
        buf_addf(&text, "%02X", ASN1_STRING_get0_data(serial)[i]);
    return buf_to_text(&text);
}

struct x509_key_id x509_key_id(const X509 *certificate)
{
    uint8_t digest[SHA256_DIGEST_LENGTH];
    struct x509_key_id id = {""};

    if (X509_pubkey_digest(certificate, EVP_sha256(), digest, NULL))
        hex_format(digest, sizeof(digest), id.text);
    return id;
}

bool x509_has_begun(const X509 *certificate)
{
    return ASN1_TIME_cmp_time_t(X509_get0_notBefore(certificate), time(NULL) + 1) == -1;
}

bool x509_is_valid_now(const X509 *certificate)
{
    return x509_has_begun(certificate) && x509_lasts(certificate, 0);
}

bool x509_lasts(const X509 *certificate, int days)
{
    return ASN1_TIME_cmp_time_t(X509_get0_notAfter(certificate), time(NULL) + days * 86400L) > 0;
}

bool x509_expires_before(const X509 *certificate, const X509 *other)
{
    return ASN1_TIME_compare(X509_get0_notAfter(certificate), X509_get0_notAfter(other)) < 0;
}

struct x509_day x509_last_day(const X509 *certificate)
{
    struct x509_day day = {"an unknown day"};
    struct tm parts;

    if (certificate != NULL && ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &parts))
        (void)strftime(day.text, sizeof(day.text), "%Y-%m-%d", &parts);
    return day;
}

bool x509_add_revoked(X509_CRL *list, const char *serial, const char *when)
{
    X509_REVOKED *entry = X509_REVOKED_new();
    ASN1_TIME *date = ASN1_TIME_new();
    BIGNUM *number = NULL;
    ASN1_INTEGER *integer = BN_hex2bn(&number, serial) ? BN_to_ASN1_INTEGER(number, NULL) : NULL;
    bool is_added =
        entry != NULL && date != NULL && integer != NULL && ASN1_TIME_set_string(date, when) &&
        X509_REVOKED_set_revocationDate(entry, date) &&
        X509_REVOKED_set_serialNumber(entry, integer) && X509_CRL_add0_revoked(list, entry);

    if (!is_added)
        X509_REVOKED_free(entry);
    ASN1_INTEGER_free(integer);
    BN_free(number);
    ASN1_TIME_free(date);
    return is_added;
}

bool x509_sign_list(X509_CRL *list, const struct x509_pair *issuer, uint64_t number)
{
    ASN1_TIME *from = X509_time_adj_ex(NULL, 0, -BACKDATE_S, NULL);
    const ASN1_TIME *until = X509_get0_notAfter(issuer->certificate);
    ASN1_INTEGER *integer = ASN1_INTEGER_new();
    bool is_signed = from != NULL && integer != NULL && ASN1_INTEGER_set_uint64(integer, number) &&
                     X509_CRL_set_version(list, 1) &&
                     X509_CRL_set_issuer_name(list, X509_get_subject_name(issuer->certificate)) &&
                     X509_CRL_set1_lastUpdate(list, from) &&
                     X509_CRL_set1_nextUpdate(list, until) &&
                     X509_CRL_add1_ext_i2d(list, NID_crl_number, integer, 0, 0) > 0 &&
                     X509_CRL_sort(list) && X509_CRL_sign(list, issuer->key, EVP_sha256()) > 0;

    ASN1_INTEGER_free(integer);
    ASN1_TIME_free(from);
    return is_signed;
}

/* Takes the BIO. */
static char *text_of_bio(BIO *bio, bool is_written)
{
    char *data = NULL, *text = NULL;
    long len = is_written ? BIO_get_mem_data(bio, &data) : 0;

    if (len > 0)
        text = xstrndup(data, (size_t)len);
    BIO_free(bio);
    return text;
}

char *x509_certificate_pem(X509 *certificate)
{
    BIO *bio = BIO_new(BIO_s_mem());

    return text_of_bio(bio, bio != NULL && PEM_write_bio_X509(bio, certificate));
}

char *x509_key_pem(EVP_PKEY *key)
{
    BIO *bio = BIO_new(BIO_s_mem());

    return text_of_bio(bio, bio != NULL &&
                                PEM_write_bio_PrivateKey(bio, key, NULL, NULL, 0, NULL, NULL));
}
