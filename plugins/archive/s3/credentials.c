#include "credentials.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

#include "common/archive.h"

#define BLANKS          " \t\r\n"
#define BYTE_ORDER_MARK "\xef\xbb\xbf"

enum { FILE_BYTES_MAX = 128 << 10 };

/* The file has the names of the variables, in lower case. */
struct field {
    const char *name;
    char *value;
    size_t size;
};

static size_t trimmed_length(const char *text)
{
    size_t len = strlen(text);

    while (len > 0 && strchr(BLANKS, text[len - 1]) != NULL)
        len--;
    return len;
}

static char *trim(char *text)
{
    text[trimmed_length(text)] = '\0';
    return text + strspn(text, BLANKS);
}

/* Values go into headers.  One from a Kubernetes secret often ends in a line feed. */
static int set_field(const struct field *field, const char *value, struct dkv_error *err)
{
    size_t len = trimmed_length(value);

    if (len >= field->size)
        return archive_error(err, DKV_EINVAL, "credentials: %s is too long", field->name);
    for (size_t i = 0; i < len; i++) {
        if ((unsigned char)value[i] < ' ')
            return archive_error(err, DKV_EINVAL, "credentials: %s has a control character",
                                 field->name);
    }
    snprintf(field->value, field->size, "%.*s", (int)len, value);
    return DKV_OK;
}

static int read_environment(const struct field *fields, struct dkv_error *err)
{
    int status = DKV_OK;

    for (const struct field *f = fields; f->name != NULL && status == DKV_OK; f++) {
        const char *value = getenv(f->name);

        if (value != NULL)
            status = set_field(f, value, err);
    }
    return status;
}

static int parse_file(char *text, const char *profile, const struct field *fields,
                      struct dkv_error *err)
{
    bool is_in_profile = false;
    int status = DKV_OK;

    if (strncmp(text, BYTE_ORDER_MARK, strlen(BYTE_ORDER_MARK)) == 0)
        text += strlen(BYTE_ORDER_MARK);
    while (text != NULL && status == DKV_OK) {
        char *rest = strsep(&text, "\n"), *name = trim(strsep(&rest, "=]"));

        if (name[0] == '[')
            is_in_profile = strcmp(trim(name + 1), profile) == 0;
        if (!is_in_profile || rest == NULL)
            continue;
        for (const struct field *f = fields; f->name != NULL; f++) {
            if (strcasecmp(name, f->name) == 0)
                status = set_field(f, trim(rest), err);
        }
    }
    return status;
}

static int read_file(const char *path, const char *profile, const struct field *fields,
                     struct dkv_error *err)
{
    char text[FILE_BYTES_MAX + 1];
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
    ssize_t len = fd < 0 ? -1 : read(fd, text, sizeof(text));
    int status, error = errno;

    if (fd >= 0)
        close(fd);
    if (len < 0)
        return archive_error(err, DKV_EINVAL, "credentials: %s: %s", path, strerror(error));
    if (len > FILE_BYTES_MAX) {
        status = archive_error(err, DKV_EINVAL, "credentials: %s is too long", path);
    } else {
        text[len] = '\0';
        status = parse_file(text, profile, fields, err);
    }
    explicit_bzero(text, (size_t)len);
    return status;
}

int credentials_read(const char *path, const char *profile, struct credentials *credentials_out,
                     struct dkv_error *err)
{
    struct credentials *c = credentials_out;
    const struct field fields[] = {{"AWS_ACCESS_KEY_ID", c->key_id, sizeof(c->key_id)},
                                   {"AWS_SECRET_ACCESS_KEY", c->secret, sizeof(c->secret)},
                                   {"AWS_SESSION_TOKEN", c->token, sizeof(c->token)},
                                   {NULL, NULL, 0}};
    bool has_file = path[0] != '\0';
    int status;

    memset(c, 0, sizeof(*c));
    status = has_file ? read_file(path, profile, fields, err) : read_environment(fields, err);
    if (status != DKV_OK || (c->key_id[0] != '\0' && c->secret[0] != '\0'))
        return status;
    if (has_file)
        return archive_error(err, DKV_EINVAL,
                             "credentials: %s needs aws_access_key_id and aws_secret_access_key "
                             "under [%s]",
                             path, profile);
    return archive_error(err, DKV_EINVAL,
                         "credentials: set archive.credentials_file, or AWS_ACCESS_KEY_ID and "
                         "AWS_SECRET_ACCESS_KEY");
}
