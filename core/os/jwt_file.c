#include "os/jwt_file.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "base/error.h"
#include "common/unreadable.h"

enum { FILE_BYTES_MAX = 12288 };

static int read_key(const char *path, struct jwt_key **key_out, struct dkv_error *err)
{
    char pem[FILE_BYTES_MAX];
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    ssize_t got = fd < 0 ? -1 : read(fd, pem, sizeof(pem));
    int status = got < 0 ? dkv_error_set(err, DKV_EIO, "%s", unreadable_explain(path, errno).text)
                         : jwt_key_new((struct dkv_slice){pem, (size_t)got}, key_out, err);

    if (fd >= 0)
        (void)close(fd);
    return status;
}

struct jwt_key *jwt_file_read(struct conf *conf)
{
    const char *path = conf_settings(conf)->access.jwt_key_file;
    struct jwt_key *key = NULL;
    struct dkv_error err = {0};

    if (path != NULL && path[0] != '\0' && read_key(path, &key, &err) != DKV_OK)
        conf_file_error(conf, conf_origin(conf, "access.jwt_key_file"), DKV_EUNAVAIL,
                        "access.jwt_key_file: %s: %s", path, err.text);
    return key;
}

void jwt_file_check(struct conf *conf)
{
    struct jwt_key *key = jwt_file_read(conf);

    jwt_key_free(&key);
}
