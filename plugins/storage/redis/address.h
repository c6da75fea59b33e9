/* Where the server is: a path, or a host and a port. */
#ifndef REDIS_ADDRESS_H
#define REDIS_ADDRESS_H

#include <sys/socket.h>

#include "endpoint.h"

enum { ADDRESSES_MAX = 8 };

struct address {
    struct sockaddr_storage at;
    socklen_t len;
};

/* Gives up to ADDRESSES_MAX of them.  Asks the name service, so it may block.  Every failure is
 * DKV_EUNAVAIL: the name of a container or a pod appears only when that runs. */
int address_find(const struct location *location, struct address addresses_out[], size_t *count_out,
                 struct dkv_error *err);
/* Begins to connect: a socket that does not block, or -1 with errno.  It is connected, or what came
 * of it is known, when it can be written. */
int address_connect(const struct address *address);

#endif
