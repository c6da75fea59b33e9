#include "access/password.h"

#include <crypt.h>
#include <ctype.h>
#include <string.h>
#include <sys/random.h>

#include "base/assert.h"
#include "base/mem.h"

enum { PREFIX_LEN = 7, SETTING_LEN = 29, BCRYPT_LEN = 60, COST_MIN = 4, COST_MAX = 14 };

static const char digits[] = "./ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789";

void access_salt_encode(char salt[ACCESS_SALT_LEN + 1])
{
    memcpy(salt, "$2b$10$", PREFIX_LEN);
    for (size_t i = PREFIX_LEN; i < ACCESS_SALT_LEN; i++)
        salt[i] = digits[(uint8_t)salt[i] % (sizeof(digits) - 1)];
    salt[ACCESS_SALT_LEN] = '\0';
}

void access_salt_make(char salt_out[ACCESS_SALT_LEN + 1])
{
    ssize_t got = getrandom(salt_out, ACCESS_SALT_LEN, 0);

    dkv_assert(got == ACCESS_SALT_LEN);
    access_salt_encode(salt_out);
}

static bool has_bcrypt_form(const char *text, size_t len)
{
    int cost;

    if (strlen(text) != len || strncmp(text, "$2", 2) != 0 || strchr("aby", text[2]) == NULL ||
        text[3] != '$' || !isdigit((unsigned char)text[4]) || !isdigit((unsigned char)text[5]) ||
        text[6] != '$')
        return false;
    cost = 10 * (text[4] - '0') + text[5] - '0';
    return cost >= COST_MIN && cost <= COST_MAX &&
           strspn(text + PREFIX_LEN, digits) == len - PREFIX_LEN;
}

bool access_salt_is_valid(const char *salt)
{
    return has_bcrypt_form(salt, ACCESS_SALT_LEN);
}

/* The end of the salt gives two users with one imported hash different secrets. */
static void secret_of(const char *bcrypt, const char *salt, char secret_out[ACCESS_SECRET_LEN + 1])
{
    char input[ACCESS_SALT_LEN + BCRYPT_LEN - SETTING_LEN];
    struct access_hash bits;

    memcpy(input, salt, ACCESS_SALT_LEN);
    memcpy(input + ACCESS_SALT_LEN, bcrypt + SETTING_LEN, BCRYPT_LEN - SETTING_LEN);
    access_hash_of((struct dkv_slice){input, sizeof(input)}, &bits);
    access_secret_encode(&bits, secret_out);
    explicit_bzero(input, sizeof(input));
    explicit_bzero(&bits, sizeof(bits));
}

/* Sanitizers define crypt_r themselves, and the linker then drops libcrypt.  musl has only that. */
static const char *run_bcrypt(const char *password, const char *setting, struct crypt_data *data)
{
#ifdef CRYPT_OUTPUT_SIZE
    return crypt_rn(password, setting, data, sizeof(*data));
#else
    return crypt_r(password, setting, data);
#endif
}

bool access_password_derive(const char *password, const char *salt,
                            char secret_out[ACCESS_SECRET_LEN + 1])
{
    struct crypt_data *data = xcalloc(1, sizeof(*data));
    char setting[SETTING_LEN + 1] = "";
    const char *bcrypt;
    bool is_done;

    dkv_assert(access_salt_is_valid(salt) && strlen(password) <= ACCESS_PASSWORD_MAX);
    memcpy(setting, salt, SETTING_LEN);
    bcrypt = run_bcrypt(password, setting, data);
    is_done = bcrypt != NULL && has_bcrypt_form(bcrypt, BCRYPT_LEN);
    if (is_done)
        secret_of(bcrypt, salt, secret_out);
    mem_free_secret(data, sizeof(*data));
    return is_done;
}

bool access_verifier_from_bcrypt(struct dkv_slice bcrypt, struct access_verifier *verifier_out)
{
    char text[BCRYPT_LEN + 1] = "", secret[ACCESS_SECRET_LEN + 1];

    if (bcrypt.len != BCRYPT_LEN)
        return false;
    memcpy(text, bcrypt.data, BCRYPT_LEN);
    if (!has_bcrypt_form(text, BCRYPT_LEN))
        return false;
    access_salt_make(verifier_out->salt);
    memcpy(verifier_out->salt, text, SETTING_LEN);
    secret_of(text, verifier_out->salt, secret);
    access_hash_of((struct dkv_slice){secret, ACCESS_SECRET_LEN}, &verifier_out->hash);
    explicit_bzero(secret, sizeof(secret));
    return true;
}
