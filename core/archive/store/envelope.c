#include "archive/store/envelope.h"

#include <string.h>
#include <sys/random.h>

#include <openssl/evp.h>
#include <openssl/kdf.h>
#include <zstd.h>

#include "base/assert.h"
#include "base/error.h"
#include "base/xxh3.h"

static const char MAGIC[4] = {'D', 'K', 'V', 'E'};
static const unsigned char HKDF_INFO[] = "dkv archive object 1";

enum { FORMAT_VERSION = 1, COMPRESSION_LEVEL = 1, TAG_BYTES = 16, KEY_CHECK_BYTES = 8 };
enum cipher { CIPHER_NONE, CIPHER_AES_256_GCM };

/* The tag alone would refuse every bad object.  The lengths and hashes tell the causes apart. */
struct header {
    char magic[sizeof(MAGIC)];
    uint16_t version, cipher;
    uint32_t content_bytes, body_bytes;
    uint8_t salt[32];
    uint8_t key_check[KEY_CHECK_BYTES];
    uint64_t name_hash;
    uint64_t checksum;
};

/* What HKDF derives from a key and a salt.  No two objects share a key, so no nonce repeats. */
struct secrets {
    uint8_t key[32], nonce[12], key_check[KEY_CHECK_BYTES];
};

_Static_assert(sizeof(struct header) == 72 && sizeof(struct secrets) == 52, "there is no padding");
_Static_assert(sizeof(struct header) + ZSTD_COMPRESSBOUND(ENVELOPE_CONTENT_MAX) + TAG_BYTES <=
                   ENVELOPE_BYTES_MAX,
               "incompressible content fits");

static uint64_t checksum_of(const struct header *h)
{
    return XXH3_64bits(h, offsetof(struct header, checksum));
}

static XXH128_canonical_t unencrypted_tag(const struct header *h, const uint8_t *body)
{
    XXH128_canonical_t tag;

    XXH128_canonicalFromHash(&tag, XXH3_128bits_withSeed(body, h->body_bytes, h->checksum));
    return tag;
}

static bool derive(const uint8_t *key, const struct header *h, struct secrets *secrets_out)
{
    EVP_PKEY_CTX *ctx = EVP_PKEY_CTX_new_id(EVP_PKEY_HKDF, NULL);
    size_t len = sizeof(*secrets_out);
    bool ok = ctx != NULL && EVP_PKEY_derive_init(ctx) == 1 &&
              EVP_PKEY_CTX_set_hkdf_md(ctx, EVP_sha256()) == 1 &&
              EVP_PKEY_CTX_set1_hkdf_key(ctx, key, ENVELOPE_KEY_BYTES) == 1 &&
              EVP_PKEY_CTX_set1_hkdf_salt(ctx, h->salt, sizeof(h->salt)) == 1 &&
              EVP_PKEY_CTX_add1_hkdf_info(ctx, HKDF_INFO, sizeof(HKDF_INFO) - 1) == 1 &&
              EVP_PKEY_derive(ctx, (uint8_t *)secrets_out, &len) == 1;

    EVP_PKEY_CTX_free(ctx);
    return ok;
}

/* Works in place.  The tag follows the body, and the header and the name are associated data. */
static bool run_gcm(const struct secrets *s, const struct header *h, const char *name,
                    uint8_t *body, bool encrypts)
{
    EVP_CIPHER_CTX *ctx = EVP_CIPHER_CTX_new();
    uint8_t *tag = body + h->body_bytes;
    int len;
    bool ok = ctx != NULL &&
              EVP_CipherInit_ex(ctx, EVP_aes_256_gcm(), NULL, s->key, s->nonce, encrypts) == 1 &&
              EVP_CipherUpdate(ctx, NULL, &len, (const uint8_t *)h, sizeof(*h)) == 1 &&
              EVP_CipherUpdate(ctx, NULL, &len, (const uint8_t *)name, (int)strlen(name)) == 1 &&
              EVP_CipherUpdate(ctx, body, &len, body, (int)h->body_bytes) == 1;

    if (encrypts)
        ok = ok && EVP_CipherFinal_ex(ctx, tag, &len) == 1 &&
             EVP_CIPHER_CTX_ctrl(ctx, EVP_CTRL_GCM_GET_TAG, TAG_BYTES, tag) == 1;
    else
        ok = ok && EVP_CIPHER_CTX_ctrl(ctx, EVP_CTRL_GCM_SET_TAG, TAG_BYTES, tag) == 1 &&
             EVP_CipherFinal_ex(ctx, tag, &len) == 1;
    EVP_CIPHER_CTX_free(ctx);
    return ok;
}

/* Completes the header too. */
static bool encrypt_body(const uint8_t *key, const char *name, struct header *h, uint8_t *body)
{
    struct secrets secrets;
    bool ok = getrandom(h->salt, sizeof(h->salt), 0) == (ssize_t)sizeof(h->salt) &&
              derive(key, h, &secrets);

    if (ok) {
        h->cipher = CIPHER_AES_256_GCM;
        memcpy(h->key_check, secrets.key_check, KEY_CHECK_BYTES);
        h->checksum = checksum_of(h);
        ok = run_gcm(&secrets, h, name, body, true);
    }
    OPENSSL_cleanse(&secrets, sizeof(secrets));
    return ok;
}

int envelope_seal(const struct envelope_keys *keys, const char *name, struct dkv_slice content,
                  struct buf *to, struct dkv_error *err)
{
    struct header h = {.version = FORMAT_VERSION,
                       .content_bytes = (uint32_t)content.len,
                       .name_hash = XXH3_64bits(name, strlen(name))};
    size_t len = ZSTD_compressBound(content.len);
    uint8_t *body;

    dkv_assert(content.len <= ENVELOPE_CONTENT_MAX);
    dkv_assert(!keys->encrypts || keys->count > 0);
    buf_reset(to);
    body = buf_reserve(to, sizeof(h) + len + TAG_BYTES) + sizeof(h);
    len = ZSTD_compress(body, len, content.data, content.len, COMPRESSION_LEVEL);
    if (ZSTD_isError(len))
        return dkv_error_set(err, DKV_ENOMEM, "compression failed: %s", ZSTD_getErrorName(len));
    memcpy(h.magic, MAGIC, sizeof(MAGIC));
    h.body_bytes = (uint32_t)len;
    if (!keys->encrypts) {
        h.checksum = checksum_of(&h);
        memcpy(body + len, unencrypted_tag(&h, body).digest, TAG_BYTES);
    } else if (!encrypt_body(keys->items[0], name, &h, body)) {
        return dkv_error_set(err, DKV_EIO, "libcrypto cannot encrypt with HKDF and AES-256-GCM");
    }
    memcpy(to->data, &h, sizeof(h));
    to->len = sizeof(h) + len + TAG_BYTES;
    return DKV_OK;
}

static int altered(struct dkv_error *err)
{
    return dkv_error_set(err, DKV_ECORRUPT, "the object was altered");
}

static int check_header(const struct header *h, const char *name, size_t len, struct dkv_error *err)
{
    size_t whole = sizeof(*h) + h->body_bytes + TAG_BYTES;

    if (memcmp(h->magic, MAGIC, sizeof(MAGIC)) != 0)
        return dkv_error_set(err, DKV_ECORRUPT, "the object was altered, or dkv did not write it");
    if (h->checksum != checksum_of(h))
        return altered(err);
    if (h->version != FORMAT_VERSION || h->cipher > CIPHER_AES_256_GCM)
        return dkv_error_set(err, DKV_ENOTSUP, "a later version of dkv wrote the object");
    if (h->name_hash != XXH3_64bits(name, strlen(name)))
        return dkv_error_set(err, DKV_ECORRUPT, "the object was swapped or renamed");
    if (len < whole)
        return dkv_error_set(err, DKV_ECORRUPT, "the object is truncated to %zu of %zu bytes", len,
                             whole);
    return len > whole || h->content_bytes > ENVELOPE_CONTENT_MAX ? altered(err) : DKV_OK;
}

static int find_secrets(const struct envelope_keys *keys, const struct header *h,
                        struct secrets *secrets_out, struct dkv_error *err)
{
    if (keys->count == 0)
        return dkv_error_set(err, ARCHIVE_EKEY,
                             "key: the object is encrypted, and archive.key_file is not set");
    for (size_t i = 0; i < keys->count; i++) {
        if (!derive(keys->items[i], h, secrets_out))
            return dkv_error_set(err, DKV_EUNAVAIL, "libcrypto cannot derive a key with HKDF");
        if (CRYPTO_memcmp(secrets_out->key_check, h->key_check, KEY_CHECK_BYTES) == 0)
            return DKV_OK;
    }
    return dkv_error_set(err, ARCHIVE_EKEY, "key: no key in archive.key_file decrypts the object");
}

static int open_body(const struct envelope_keys *keys, const char *name, const struct header *h,
                     uint8_t *body, struct dkv_error *err)
{
    struct secrets secrets;
    int status;

    if (h->cipher == CIPHER_NONE) {
        if (keys->encrypts)
            return dkv_error_set(
                err, DKV_ECORRUPT,
                "key: the object is unencrypted, which needs archive.encrypt = no");
        if (memcmp(unencrypted_tag(h, body).digest, body + h->body_bytes, TAG_BYTES) != 0)
            return altered(err);
        return DKV_OK;
    }
    status = find_secrets(keys, h, &secrets, err);
    if (status == DKV_OK && !run_gcm(&secrets, h, name, body, false))
        status = altered(err);
    OPENSSL_cleanse(&secrets, sizeof(secrets));
    return status;
}

int envelope_open(const struct envelope_keys *keys, const char *name, struct buf *sealed,
                  struct buf *to, struct dkv_error *err)
{
    struct header h;
    uint8_t *body;
    int status;

    buf_reset(to);
    if (sealed->len < sizeof(h))
        return dkv_error_set(err, DKV_ECORRUPT, "the object is truncated to %zu bytes",
                             sealed->len);
    memcpy(&h, sealed->data, sizeof(h));
    body = sealed->data + sizeof(h);
    status = check_header(&h, name, sealed->len, err);
    if (status == DKV_OK)
        status = open_body(keys, name, &h, body, err);
    if (status != DKV_OK)
        return status;
    if (ZSTD_decompress(buf_reserve(to, h.content_bytes), h.content_bytes, body, h.body_bytes) !=
        h.content_bytes)
        return altered(err);
    to->len = h.content_bytes;
    return DKV_OK;
}
