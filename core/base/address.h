/* Addresses in text, host:port, and the sockets they stand for.
 *
 * Any thread.  Where a name has to be resolved, the call waits for the system's resolver: seconds,
 * if that is away.  Errors say what was tried, why it failed and what to do. */
#ifndef BASE_ADDRESS_H
#define BASE_ADDRESS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "dkv/types.h"

#define ADDRESS_HOST_SIZE   256
#define ADDRESS_TEXT_SIZE   80 /* "[v6%zone]:port" */
#define ADDRESS_SOCKETS_MAX 8

struct addrinfo;
struct sockaddr;
struct sockaddr_storage;

struct address {
    char host[ADDRESS_HOST_SIZE]; /* without brackets; "" for a port alone */
    uint16_t port;
};

/* Takes "host:port", "[v6]:port", or a port alone, which stands for all addresses of this machine,
 * IPv4 and IPv6.  NULL, or what is wrong, worded to stand behind the quoted text. */
const char *address_parse(const char *text, struct address *address_out);

/* "", "0.0.0.0" and "::": good to listen on, and nowhere to connect to. */
bool address_is_any(const char *host);
/* "localhost", 127.0.0.0/8 and "::1", as written; no name is resolved. */
bool address_is_local_text(const char *host);
bool address_is_loopback(const struct sockaddr *sa);

/* Whether this machine has the address now. */
bool address_is_here(const struct sockaddr *sa);

/* This machine's address on the IPv4 network of `sa`.  It is empty if a router lies between. */
void address_find_neighbor_source(const struct sockaddr *sa, char text_out[ADDRESS_TEXT_SIZE]);

/* A socket for both families shows an IPv4 client as ::ffff:10.0.0.1.  Gives sa, or the plain IPv4
 * address in *room. */
const struct sockaddr *address_plain(const struct sockaddr *sa, struct sockaddr_storage *room);

/* Without and with the port. */
void address_format_host(const struct sockaddr *sa, char text_out[ADDRESS_TEXT_SIZE]);
void address_format(const struct sockaddr *sa, char text_out[ADDRESS_TEXT_SIZE]);

/* Every address of the host, in the order in which they should be tried; freeaddrinfo frees them.
 * DKV_ENOENT if it cannot be resolved (now), or if only_numeric and it is a name. */
int address_resolve(const struct address *address, bool only_numeric, struct addrinfo **list_out,
                    struct dkv_error *err);

struct address_sockets {
    int fds[ADDRESS_SOCKETS_MAX]; /* listening, non-blocking */
    size_t count;
};

/* Listens on every address of the host that this machine has.  If it has none of them yet, on all of
 * them: who connects there is served as soon as the machine gets the address.
 * share_port: other sockets of this user may listen there too (SO_REUSEPORT).  DKV_EUNAVAIL: in use,
 * and err says by whom; DKV_ENOENT: the name cannot be resolved (now); DKV_EPERM; DKV_EINVAL. */
int address_listen(const char *text, bool share_port, struct address_sockets *sockets_out,
                   struct dkv_error *err);
/* Fails as address_listen would. It only binds, which keeps no other dkvd from listening. */
int address_probe(const char *text, struct dkv_error *err);
void address_sockets_close(struct address_sockets *sockets);

#endif
