#include "hello.h"

#include <openssl/ssl.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

/* How many bytes the socket must have before it is worth another look. */
static int bytes_wanted(int fd)
{
    unsigned char header[SSL3_RT_HEADER_LENGTH];
    ssize_t got = recv(fd, header, sizeof(header), MSG_PEEK | MSG_DONTWAIT);
    int len;

    if (got <= 0 || header[0] != SSL3_RT_HANDSHAKE)
        return 0;
    if (got < SSL3_RT_HEADER_LENGTH)
        return SSL3_RT_HEADER_LENGTH;
    len = header[3] << 8 | header[4]; /* RFC 8446, 5.1 */
    if (header[1] != SSL3_VERSION_MAJOR || len > SSL3_RT_MAX_PLAIN_LENGTH)
        return 0;
    return SSL3_RT_HEADER_LENGTH + len;
}

static bool wake_at(int fd, int bytes)
{
    return setsockopt(fd, SOL_SOCKET, SO_RCVLOWAT, &bytes, sizeof(bytes)) == 0;
}

/* A socket that is readable with less than was awaited has ended, or has no room for more.  So nothing is awaited
 * twice. */
bool hello_has_come(struct hello *hello, int fd)
{
    int wanted, there = 0;

    if (hello->has_come)
        return true;
    wanted = bytes_wanted(fd);
    if (wanted > hello->awaited_bytes && ioctl(fd, FIONREAD, &there) == 0 && there < wanted &&
        wake_at(fd, wanted)) {
        hello->awaited_bytes = wanted;
        return false;
    }
    if (hello->awaited_bytes > 0)
        (void)wake_at(fd, 1);
    hello->has_come = true;
    return true;
}
