#include "base/redact.h"

#include <ctype.h>
#include <stdbool.h>
#include <string.h>
#include <strings.h>

enum { TOKEN_DIGITS = 43 };

/* Help texts show the syntax with this word in place of a secret. */
static const char PLACEHOLDER[] = "PASSWORD";

/* Replaces len bytes by up to three stars, and gives what follows them. */
static char *mask(char *at, size_t len)
{
    size_t stars = len < 3 ? len : 3;

    memmove(at + stars, at + len, strlen(at + len) + 1);
    memset(at, '*', stars);
    return at + stars;
}

void redact_tokens(char *text)
{
    static const char prefix[] = "dkv_";
    static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

    while ((text = strstr(text, prefix)) != NULL) {
        size_t count;

        text += sizeof(prefix) - 1;
        count = strspn(text, digits);
        if (count >= TOKEN_DIGITS)
            text = mask(text, count);
    }
}

static size_t count_digits(const char *at, const char *end)
{
    size_t count = 0;

    while (at + count < end &&
           (isalnum((unsigned char)at[count]) || at[count] == '-' || at[count] == '_'))
        count++;
    return count;
}

size_t redact_len_before_token(struct dkv_slice bytes)
{
    const size_t prefix_len = strlen("dkv_");
    const char *text = bytes.data, *word_end = text;

    for (size_t i = 0; i + prefix_len < bytes.len; i++) {
        const char *at = text + i, *end = text + bytes.len;
        bool is_own = memcmp(at, "dkv_", prefix_len) == 0;

        /* The header and the claims of a JWT are JSON objects, whose base64 begins so. */
        if (!is_own && memcmp(at, "eyJ", 3) != 0)
            continue;
        if (word_end <= at)
            word_end = at + count_digits(at, end);
        if (is_own && (size_t)(word_end - at) >= prefix_len + TOKEN_DIGITS)
            return i + prefix_len;
        if (!is_own && end - word_end >= 4 && memcmp(word_end, ".eyJ", 4) == 0)
            return i;
    }
    return bytes.len;
}

static bool is_secret_name(const char *text, const char *equals)
{
    static const char *const names[] = {"password", "passwd", "passphrase", "pass",  "pwd",
                                        "secret",   "token",  "auth",       "apikey"};
    const char *name = equals;

    while (name > text && isalpha((unsigned char)name[-1]))
        name--;
    /* A node may be called auth, and auth=HOST:PORT is no secret. */
    if (strcspn(text, "?&,; ") > (size_t)(equals - text) && strncasecmp(name, "passw", 5) != 0)
        return false;
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        if (strlen(names[i]) == (size_t)(equals - name) &&
            strncasecmp(name, names[i], strlen(names[i])) == 0)
            return true;
    }
    return false;
}

/* password=SECRET, as in a query or a connection string. */
static void mask_parameters(char *text, const char *ends)
{
    for (char *equals = strchr(text, '='); equals != NULL; equals = strchr(equals + 1, '=')) {
        if (is_secret_name(text, equals))
            (void)mask(equals + 1, strcspn(equals + 1, ends));
    }
}

/* What follows the colon of USER:PASSWORD is no port.  The host was forgotten or cut off. */
static void mask_bad_port(char *authority, size_t len)
{
    char *colon = authority[0] == '[' ? NULL : memchr(authority, ':', len);
    size_t left, port_len;

    if (colon == NULL)
        return;
    left = len - (size_t)(colon + 1 - authority);
    port_len = strncasecmp(colon + 1, "port", 4) == 0 ? 4 : strspn(colon + 1, "0123456789");
    if (port_len == 0 || port_len > 5 || strchr("/?,;:.\"')] ", colon[1 + port_len]) == NULL)
        (void)mask(colon + 1, left);
}

static bool has_port(const char *host, size_t len)
{
    const char *colon = memrchr(host, ':', len);

    return colon != NULL && isdigit((unsigned char)colon[1]);
}

/* A password may contain any character, so the credentials reach up to the last @. */
static void mask_credentials(char *word, size_t len, bool is_value)
{
    char *at = memrchr(word, '@', len);
    char *scheme = memmem(word, at == NULL ? len : (size_t)(at - word), "://", 3);
    char *colon = at == NULL ? NULL : memchr(word, ':', (size_t)(at - word));

    if (!is_value && memmem(word, len, PLACEHOLDER, sizeof(PLACEHOLDER) - 1) != NULL &&
        memmem(word, len, "HOST", 4) != NULL)
        return;
    if (scheme != NULL && at != NULL)
        (void)mask(scheme + 3, (size_t)(at - scheme) - 3);
    else if (scheme != NULL)
        mask_bad_port(scheme + 3, len - (size_t)(scheme + 3 - word));
    else if (colon != NULL && word[0] != '/')
        (void)mask(colon + 1, (size_t)(at - colon) - 1);
    else if (at != NULL &&
             (is_value ? word[0] != '/'
                       : memchr(word, '/', len) == NULL && has_port(at, len - (size_t)(at - word))))
        (void)mask(word, (size_t)(at - word));
}

/* A key in PEM format that was pasted in place of the name of its file. */
static void mask_private_key(char *text)
{
    static const char header[] = "PRIVATE KEY-----";
    char *found = strstr(text, header);

    if (found != NULL)
        (void)mask(found + strlen(header), strcspn(found + strlen(header), "\""));
}

void redact_message(char *text)
{
    mask_private_key(text);
    for (char *word = text; *word != '\0'; word += strspn(word, " ")) {
        mask_credentials(word, strcspn(word, " "), false);
        word += strcspn(word, " ");
    }
    mask_parameters(text, " \"");
    redact_tokens(text);
}

void redact_value(char *text)
{
    mask_private_key(text);
    mask_credentials(text, strlen(text), true);
    mask_parameters(text, "");
    redact_tokens(text);
}
