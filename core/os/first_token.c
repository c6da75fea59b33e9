#include "os/first_token.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/error.h"
#include "base/mem.h"
#include "base/shell.h"
#include "base/typed.h"
#include "common/secret_file.h"
#include "common/unreadable.h"

enum { FILE_BYTES_MAX = 4096 };

/* Why the text is not a token.  It never quotes the text. */
static const char *explain(struct dkv_slice text)
{
    const char *token = text.len == 0 ? NULL : memmem(text.data, text.len, "dkv_", 4);

    if (text.len == 0)
        return "it is empty";
    if (memchr(text.data, '\0', text.len) != NULL)
        return "it has a NUL byte in it, as UTF-16 has, and must be UTF-8";
    if (token == NULL)
        return "a token begins with dkv_";
    if (typed_is_quoted(text))
        return "leave out the quotes";
    if (memchr(text.data, '\n', text.len) != NULL)
        return "it has more than one line";
    if (token != text.data)
        return "leave out what stands before dkv_";
    return text.len < ACCESS_SECRET_LEN ? "it is cut short"
                                        : "it has characters that no token has, or too many";
}

static int take(const char *text, size_t len, const char *path, struct access_hash *hash_out,
                struct dkv_error *err)
{
    struct buf room = {0};
    struct dkv_slice token = typed_trim(typed_decode((struct dkv_slice){text, len}, &room));
    int status = DKV_OK;

    if (access_secret_is(token))
        access_hash_of(token, hash_out);
    else
        status = dkv_error_set(err, DKV_EINVAL,
                               "%s holds no token: %s; dkvd --make-token FILE makes one", path,
                               explain(token));
    mem_free_secret(room.data, room.len);
    return status;
}

static int read_open(int fd, const char *path, struct access_hash *hash_out, struct dkv_error *err)
{
    char text[FILE_BYTES_MAX];
    struct stat st;
    ssize_t got;
    int status;

    if (fstat(fd, &st) != 0 || !S_ISREG(st.st_mode))
        return dkv_error_set(err, DKV_EINVAL, "%s is no file", path);
    if (secret_file_check(path, err) != DKV_OK)
        return DKV_EPERM;
    got = read(fd, text, sizeof(text));
    if (got < 0)
        return dkv_error_set(err, DKV_EIO, "read %s: %s", path, strerror(errno));
    status = take(text, (size_t)got, path, hash_out, err);
    explicit_bzero(text, sizeof(text));
    return status;
}

int first_token_read_file(const char *path, struct access_hash *hash_out, struct dkv_error *err)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK), status;

    if (fd < 0 && errno == ENOENT) {
        char *word = shell_word(path);

        (void)dkv_error_set(err, DKV_ENOENT, "there is no %s; dkvd --make-token %s makes it", path,
                            word);
        free(word);
        return DKV_ENOENT;
    }
    if (fd < 0) {
        int error = errno;

        return dkv_error_set(err, error == EACCES ? DKV_EPERM : DKV_EIO,
                             "open %s: %s; dkvd must own it, or be in a group that may read it "
                             "(Kubernetes: fsGroup)",
                             path, unreadable_explain(path, error).text);
    }
    status = read_open(fd, path, hash_out, err);
    (void)close(fd);
    return status;
}

/* What is no whole path has been refused already, and may be a token that somebody has written in its place. */
bool first_token_read(struct conf *conf, struct access_hash *hash_out)
{
    const char *path = conf_settings(conf)->access.token_file;
    struct dkv_error err = {0};

    if (path == NULL || path[0] != '/')
        return false;
    if (first_token_read_file(path, hash_out, &err) == DKV_OK)
        return true;
    conf_file_error(conf, conf_origin(conf, "access.token_file"),
                    err.status == DKV_EPERM ? DKV_EPERM : DKV_EUNAVAIL, "access.token_file: %s",
                    err.text);
    return false;
}

static int write_file(const char *path, const char *text, struct dkv_error *err)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, S_IRUSR | S_IWUSR);
    size_t len = strlen(text);
    bool is_written;

    if (fd < 0 && errno == EEXIST)
        return dkv_error_set(err, DKV_EINVAL,
                             "%s is there already; name another file, or move it aside", path);
    if (fd < 0)
        return dkv_error_set(err, DKV_EIO, "create %s: %s", path, strerror(errno));
    is_written = write(fd, text, len) == (ssize_t)len && fsync(fd) == 0;
    if (close(fd) == 0 && is_written)
        return DKV_OK;
    (void)unlink(path);
    return dkv_error_set(err, DKV_EIO, "write %s: %s", path, strerror(errno));
}

int first_token_make(const char *path, struct dkv_error *err)
{
    char text[ACCESS_SECRET_LEN + 2];
    int status = DKV_OK;

    if (!access_secret_make(text))
        return dkv_error_set(err, DKV_EIO, "the system gives no random numbers");
    memcpy(text + ACCESS_SECRET_LEN, "\n", 2);
    if (path != NULL)
        status = write_file(path, text, err);
    else
        (void)fputs(text, stdout);
    explicit_bzero(text, sizeof(text));
    return status;
}
