/* Reaches a peer at the IP address that it connects from, while DNS has another. */
#include "net/link_private.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>

#include "base/address.h"

/* False if the configured address is no name, and so cannot be stale. */
static bool format_origin(const struct link *link, const char *host, char text_out[NET_ADDRESS_MAX])
{
    struct address address;
    struct in_addr v4;

    if (address_parse(link->address, &address) != NULL || strchr(address.host, ':') != NULL ||
        inet_pton(AF_INET, address.host, &v4) == 1)
        return false;
    (void)snprintf(text_out, NET_ADDRESS_MAX, strchr(host, ':') == NULL ? "%s:%u" : "[%s]:%u", host,
                   (unsigned)address.port);
    return true;
}

/* Behind NAT the origin leads elsewhere, so it delays no other attempt, and its refusals do not count. */
void link_try_origin(struct link *link, const char *host)
{
    char address[NET_ADDRESS_MAX];

    if (link->state == LINK_READY || host == NULL || !format_origin(link, host, address) ||
        (link->to_origin != NULL && strcmp(link->to_origin->address, address) != 0)) {
        link_free(&link->to_origin);
    } else if (link->to_origin == NULL) {
        link->to_origin = link__new_sibling(link, address, NULL);
        link->to_origin->config.note = NULL;
    } else if (link->to_origin->state == LINK_READY) {
        link__continue_at_origin(link);
    }
}
