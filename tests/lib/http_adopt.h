/* Connects a test to an HTTP server without a listener. */
#ifndef TESTS_HTTP_ADOPT_H
#define TESTS_HTTP_ADOPT_H

#include <sys/socket.h>

#include "http/server.h"

/* Takes a connected socket as if it had been accepted; owns fd from here on. */
static inline void http_server_adopt(struct http_server *server, evutil_socket_t fd)
{
    struct sockaddr_storage ss = {0};
    socklen_t len = sizeof(ss);

    http__now(server);
    (void)getpeername(fd, (struct sockaddr *)&ss, &len);
    http__server_admit(server, fd, (struct sockaddr *)&ss);
}

#endif
