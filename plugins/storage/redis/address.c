#include "address.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/error.h"

int address_find(const struct location *location, struct address addresses_out[], size_t *count_out,
                 struct dkv_error *err)
{
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *found = NULL;
    int code;

    if (location_is_path(location)) {
        struct sockaddr_un *un = (struct sockaddr_un *)&addresses_out->at;

        *addresses_out = (struct address){.len = sizeof(*un)};
        un->sun_family = AF_UNIX;
        memcpy(un->sun_path, location->host, strnlen(location->host, sizeof(un->sun_path) - 1));
        *count_out = 1;
        return DKV_OK;
    }
    code = getaddrinfo(location->host, location->port, &hints, &found);
    if (code != 0)
        return error_set(err, DKV_EUNAVAIL, "the name in \"server\" does not resolve: %s",
                         gai_strerror(code));
    *count_out = 0;
    for (const struct addrinfo *i = found; i != NULL && *count_out < ADDRESSES_MAX;
         i = i->ai_next) {
        struct address *address = &addresses_out[(*count_out)++];

        *address = (struct address){.len = i->ai_addrlen};
        memcpy(&address->at, i->ai_addr, i->ai_addrlen);
    }
    freeaddrinfo(found);
    return DKV_OK;
}

int address_connect(const struct address *address)
{
    int fd = socket(address->at.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    int one = 1;

    if (fd < 0)
        return -1;
    if (address->at.ss_family != AF_UNIX)
        (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof(one));
    if (connect(fd, (const struct sockaddr *)&address->at, address->len) != 0 &&
        errno != EINPROGRESS) {
        int error = errno;

        (void)close(fd);
        errno = error;
        return -1;
    }
    return fd;
}
