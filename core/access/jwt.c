#include "access/jwt.h"

#include <jansson.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/mem.h"
#include "base/text.h"

enum { TEXT_MAX = 4096, SLOTS = 4096, WINDOW_US = 20000, BUDGET_US = 5000 };
enum { HEADER, CLAIMS, SIGNATURE, PARTS };

static const struct algorithm {
    const char *name, *key_type, *digest;
    int padding;
} algorithms[] = {
    {"RS256", "RSA", "SHA256", RSA_PKCS1_PADDING},
    {"RS384", "RSA", "SHA384", RSA_PKCS1_PADDING},
    {"RS512", "RSA", "SHA512", RSA_PKCS1_PADDING},
    {"PS256", "RSA", "SHA256", RSA_PKCS1_PSS_PADDING},
    {"PS384", "RSA", "SHA384", RSA_PKCS1_PSS_PADDING},
    {"PS512", "RSA", "SHA512", RSA_PKCS1_PSS_PADDING},
    {"ES256", "P-256", "SHA256", 0},
    {"ES384", "P-384", "SHA384", 0},
    {"ES512", "P-521", "SHA512", 0},
    {"EdDSA", "ED25519", NULL, 0},
    {NULL, NULL, NULL, 0},
};

struct jwt_key {
    EVP_PKEY *pkey;
    const char *type;
};

struct jwt_verifier {
    const struct jwt_key *key;
    uint64_t window_us, spent_us;
    struct access_hash last_refused; /* A refusal is looked up again for the log. */
    struct access_hash accepted[SLOTS];
};

/* --- keys --- */

/* The empty passphrase keeps libcrypto from asking at the terminal. */
static EVP_PKEY *parse_pem(struct dkv_slice pem)
{
    char passphrase[] = "";
    BIO *bio = BIO_new_mem_buf(pem.data, (int)pem.len);
    X509 *certificate = PEM_read_bio_X509(bio, NULL, NULL, passphrase);
    EVP_PKEY *pkey;

    (void)BIO_reset(bio);
    pkey = certificate != NULL ? X509_get_pubkey(certificate)
                               : PEM_read_bio_PUBKEY(bio, NULL, NULL, passphrase);
    X509_free(certificate);
    BIO_free(bio);
    return pkey;
}

static const char *type_of(const EVP_PKEY *pkey)
{
    int id = EVP_PKEY_base_id(pkey), bits = EVP_PKEY_bits(pkey);

    if (id == EVP_PKEY_RSA)
        return bits >= 2048 ? "RSA" : NULL;
    if (id == EVP_PKEY_EC)
        return bits == 256 ? "P-256" : bits == 384 ? "P-384" : bits == 521 ? "P-521" : NULL;
    return id == EVP_PKEY_ED25519 ? "ED25519" : NULL;
}

int jwt_key_new(struct dkv_slice pem, struct jwt_key **key_out, struct dkv_error *err)
{
    EVP_PKEY *pkey = parse_pem(pem);
    const char *type = pkey == NULL ? NULL : type_of(pkey);

    ERR_clear_error();
    if (pkey == NULL)
        return dkv_error_set(err, DKV_EINVAL, "it has no public key or certificate in PEM format");
    if (type == NULL) {
        EVP_PKEY_free(pkey);
        return dkv_error_set(
            err, DKV_EINVAL,
            "the key must be RSA of 2048 bits or more, P-256, P-384, P-521 or Ed25519");
    }
    *key_out = xcalloc(1, sizeof(**key_out));
    **key_out = (struct jwt_key){pkey, type};
    return DKV_OK;
}

void jwt_key_free(struct jwt_key **key)
{
    if (*key != NULL)
        EVP_PKEY_free((*key)->pkey);
    free(*key);
    *key = NULL;
}

/* --- parsing --- */

static bool split(struct dkv_slice text, struct dkv_slice parts[PARTS])
{
    const char *at = text.data;
    size_t left = text.len;

    if (left == 0 || left > TEXT_MAX)
        return false;
    for (int i = HEADER; i < SIGNATURE; i++) {
        const char *dot = memchr(at, '.', left);

        if (dot == NULL)
            return false;
        parts[i] = (struct dkv_slice){at, (size_t)(dot - at)};
        left -= parts[i].len + 1;
        at = dot + 1;
    }
    parts[SIGNATURE] = (struct dkv_slice){at, left};
    return true;
}

bool jwt_is_shaped(struct dkv_slice text)
{
    struct dkv_slice parts[PARTS];

    return split(text, parts);
}

static bool decode_base64url(struct dkv_slice part, struct buf *to)
{
    return text_decode_base64(to, part.data, part.len) && to->len > 0;
}

static json_t *decode_json(struct dkv_slice part)
{
    struct buf bytes = {0};
    json_t *json = NULL;

    if (decode_base64url(part, &bytes))
        json = json_loadb((const char *)bytes.data, bytes.len, JSON_REJECT_DUPLICATES, NULL);
    free(bytes.data);
    return json;
}

/* A claim that is present becomes at least 1, so that an `exp` of 0 has expired. */
static bool read_number(const json_t *claims, const char *name, int64_t *number_out)
{
    const int64_t max = 253402300799; /* the end of the year 9999 */
    const json_t *claim = json_object_get(claims, name);
    double number = json_number_value(claim);

    *number_out = 0;
    if (claim == NULL)
        return true;
    *number_out = number < 1 ? 1 : number > (double)max ? max : (int64_t)number;
    return json_is_number(claim);
}

bool jwt_read_claims(struct dkv_slice text, struct jwt_claims *claims_out)
{
    struct dkv_slice parts[PARTS];
    json_t *claims = split(text, parts) ? decode_json(parts[CLAIMS]) : NULL;
    const char *user = json_string_value(json_object_get(claims, "username"));
    bool is_valid = user != NULL && strlen(user) < sizeof(claims_out->user) &&
                    read_number(claims, "nbf", &claims_out->not_before_s) &&
                    read_number(claims, "exp", &claims_out->expires_s) &&
                    read_number(claims, "revision", &claims_out->revision);

    if (is_valid)
        memcpy(claims_out->user, user, strlen(user) + 1);
    json_decref(claims);
    return is_valid;
}

/* --- signatures --- */

static const struct algorithm *algorithm_of(const struct jwt_key *key, struct dkv_slice part)
{
    json_t *header = decode_json(part);
    const char *name = json_string_value(json_object_get(header, "alg"));
    const struct algorithm *found = NULL;

    if (name != NULL && json_object_get(header, "crit") == NULL)
        for (const struct algorithm *a = algorithms; a->name != NULL; a++)
            if (strcmp(a->name, name) == 0 && strcmp(a->key_type, key->type) == 0)
                found = a;
    json_decref(header);
    return found;
}

static bool verify_bytes(EVP_PKEY *pkey, const struct algorithm *algorithm,
                         struct dkv_slice message, struct dkv_slice signature)
{
    const EVP_MD *digest =
        algorithm->digest == NULL ? NULL : EVP_get_digestbyname(algorithm->digest);
    EVP_MD_CTX *ctx = EVP_MD_CTX_new();
    EVP_PKEY_CTX *options = NULL;
    bool is_valid =
        ctx != NULL && EVP_DigestVerifyInit(ctx, &options, digest, NULL, pkey) == 1 &&
        (algorithm->padding == 0 ||
         EVP_PKEY_CTX_set_rsa_padding(options, algorithm->padding) > 0) &&
        EVP_DigestVerify(ctx, signature.data, signature.len, message.data, message.len) == 1;

    EVP_MD_CTX_free(ctx);
    return is_valid;
}

/* A JWT has r and s side by side, whereas libcrypto takes DER. */
static bool verify_ecdsa(EVP_PKEY *pkey, const struct algorithm *algorithm,
                         struct dkv_slice message, struct dkv_slice signature)
{
    const unsigned char *raw = signature.data;
    int half = (EVP_PKEY_bits(pkey) + 7) / 8, len = 0;
    unsigned char *der = NULL;
    ECDSA_SIG *pair;
    bool is_valid;

    if (signature.len != 2 * (size_t)half)
        return false;
    pair = ECDSA_SIG_new();
    if (pair != NULL &&
        ECDSA_SIG_set0(pair, BN_bin2bn(raw, half, NULL), BN_bin2bn(raw + half, half, NULL)) == 1)
        len = i2d_ECDSA_SIG(pair, &der);
    is_valid =
        len > 0 && verify_bytes(pkey, algorithm, message, (struct dkv_slice){der, (size_t)len});
    OPENSSL_free(der);
    ECDSA_SIG_free(pair);
    return is_valid;
}

static bool is_signed(const struct jwt_key *key, struct dkv_slice text)
{
    struct dkv_slice parts[PARTS];
    const struct algorithm *algorithm =
        split(text, parts) ? algorithm_of(key, parts[HEADER]) : NULL;
    struct buf bytes = {0};
    bool is_valid = false;

    if (algorithm != NULL && decode_base64url(parts[SIGNATURE], &bytes)) {
        struct dkv_slice message = {text.data, text.len - parts[SIGNATURE].len - 1};
        struct dkv_slice signature = {bytes.data, bytes.len};

        is_valid = EVP_PKEY_base_id(key->pkey) == EVP_PKEY_EC
                       ? verify_ecdsa(key->pkey, algorithm, message, signature)
                       : verify_bytes(key->pkey, algorithm, message, signature);
    }
    mem_free_secret(bytes.data, bytes.len);
    ERR_clear_error(); /* TLS on this thread reads the same queue. */
    return is_valid;
}

struct jwt_verifier *jwt_verifier_new(const struct jwt_key *key)
{
    struct jwt_verifier *verifier = xcalloc(1, sizeof(*verifier));

    verifier->key = key;
    return verifier;
}

enum jwt_verdict jwt_verify(struct jwt_verifier *verifier, struct dkv_slice text)
{
    struct access_hash hash, *slot;
    uint64_t start_us;
    bool is_valid;

    access_hash_of(text, &hash);
    slot = &verifier->accepted[(hash.bytes[0] * 256u + hash.bytes[1]) % SLOTS];
    if (access_hash_equal(slot, &hash))
        return JWT_SIGNED;
    if (access_hash_equal(&verifier->last_refused, &hash))
        return JWT_REFUSED;
    start_us = clock_now_us();
    if (start_us - verifier->window_us >= WINDOW_US) {
        verifier->window_us = start_us;
        verifier->spent_us = 0;
    }
    if (verifier->spent_us >= BUDGET_US)
        return JWT_BUSY;
    is_valid = is_signed(verifier->key, text);
    verifier->spent_us += clock_now_us() - start_us;
    *(is_valid ? slot : &verifier->last_refused) = hash;
    return is_valid ? JWT_SIGNED : JWT_REFUSED;
}
