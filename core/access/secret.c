#include "access/secret.h"

#include <string.h>
#include <sys/random.h>

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/sha.h>

#include "base/assert.h"

enum { RANDOM_BYTES = 32 };

static const char prefix[] = "dkv_";
static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

void access_secret_encode(const struct access_hash *bits, char text_out[ACCESS_SECRET_LEN + 1])
{
    uint8_t base64[(RANDOM_BYTES + 2) / 3 * 4 + 1];
    char *at = text_out + sizeof(prefix) - 1;

    memcpy(text_out, prefix, sizeof(prefix) - 1);
    (void)EVP_EncodeBlock(base64, bits->bytes, RANDOM_BYTES);
    /* A secret has the URL alphabet, and no padding. */
    for (const uint8_t *digit = base64; *digit != '='; digit++)
        *at++ = (char)(*digit == '+' ? '-' : *digit == '/' ? '_' : *digit);
    dkv_assert(at == text_out + ACCESS_SECRET_LEN);
    *at = '\0';
    OPENSSL_cleanse(base64, sizeof(base64));
}

bool access_secret_make(char text_out[ACCESS_SECRET_LEN + 1])
{
    struct access_hash bits;

    if (getrandom(bits.bytes, RANDOM_BYTES, 0) != RANDOM_BYTES)
        return false;
    access_secret_encode(&bits, text_out);
    OPENSSL_cleanse(&bits, sizeof(bits));
    return true;
}

bool access_secret_is(struct dkv_slice text)
{
    const char *at = text.data;

    if (text.len != ACCESS_SECRET_LEN || memcmp(at, prefix, sizeof(prefix) - 1) != 0)
        return false;
    for (size_t i = sizeof(prefix) - 1; i < text.len; i++) {
        if (at[i] == '\0' || strchr(digits, at[i]) == NULL)
            return false;
    }
    return true;
}

void access_hash_of(struct dkv_slice text, struct access_hash *hash_out)
{
    static const uint8_t none;
    const uint8_t *done = SHA256(text.len == 0 ? &none : text.data, text.len, hash_out->bytes);

    dkv_assert(done != NULL);
}

bool access_hash_equal(const struct access_hash *a, const struct access_hash *b)
{
    return CRYPTO_memcmp(a->bytes, b->bytes, sizeof(a->bytes)) == 0;
}
