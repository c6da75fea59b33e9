#include "node/first_token.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/error.h"

enum { FILE_BYTES_MAX = 200 };

/* Some tools can write no file without a line feed at its end. */
static struct dkv_slice trim(const char *text, size_t len)
{
    while (len > 0 && memchr(" \t\r\n", text[len - 1], 4) != NULL)
        len--;
    return (struct dkv_slice){text, len};
}

static int take(const char *text, size_t len, const char *path, struct access_hash *hash_out,
                struct dkv_error *err)
{
    struct dkv_slice token = trim(text, len);

    if (!access_secret_is(token))
        return dkv_error_set(err, DKV_EINVAL,
                             "%s holds no token; dkvd --make-token %s makes one where no file is",
                             path, path);
    access_hash_of(token, hash_out);
    return DKV_OK;
}

static int read_open(int fd, const char *path, struct access_hash *hash_out, struct dkv_error *err)
{
    char text[FILE_BYTES_MAX];
    struct stat st;
    ssize_t got;
    int status;

    if (fstat(fd, &st) != 0 || !S_ISREG(st.st_mode))
        return dkv_error_set(err, DKV_EINVAL, "%s is no file", path);
    if ((st.st_mode & (S_IROTH | S_IWOTH)) != 0)
        return dkv_error_set(
            err, DKV_EINVAL,
            "everybody on this machine may read or write %s; chmod 600 it, and make "
            "a new token if somebody may have read it",
            path);
    got = read(fd, text, sizeof(text));
    if (got < 0)
        return dkv_error_set(err, DKV_EIO, "read %s: %s", path, strerror(errno));
    status = take(text, (size_t)got, path, hash_out, err);
    explicit_bzero(text, sizeof(text));
    return status;
}

static int read_file(const char *path, struct access_hash *hash_out, struct dkv_error *err)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK), status;

    if (fd < 0 && errno == ENOENT)
        return dkv_error_set(err, DKV_ENOENT, "there is no %s; dkvd --make-token %s makes it", path,
                             path);
    if (fd < 0)
        return dkv_error_set(err, errno == EACCES ? DKV_EPERM : DKV_EIO,
                             "open %s: %s; the user that runs dkvd has to own it", path,
                             strerror(errno));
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
    if (read_file(path, hash_out, &err) == DKV_OK)
        return true;
    conf_error(conf, conf_origin(conf, "access.token_file"), "access.token_file: %s", err.text);
    return false;
}

static int write_file(const char *path, const char *text, struct dkv_error *err)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, S_IRUSR | S_IWUSR);
    size_t len = strlen(text);
    bool is_written;

    if (fd < 0 && errno == EEXIST)
        return dkv_error_set(err, DKV_EINVAL,
                             "%s is there already; remove it first, or name another", path);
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
