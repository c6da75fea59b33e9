/* Connections that other nodes have made to us: hello first, then frames, one blob each.
 *
 * Raft thread.  A connection that sends anything out of order, too long or damaged is closed, with
 * one note; the peer connects again and Raft repeats what was lost.  Who is not let in is logged as
 * base/refusals.h says. */
#ifndef NET_INBOUND_H
#define NET_INBOUND_H

#include "base/blob.h"
#include "dkv/transport.h"
#include "net/frame.h"
#include "net/hello.h"
#include "net/proof.h"

struct event_base;
struct inbound;
struct sockaddr;

/* Beyond so many connections of one peer, each new one closes a silent one. */
enum { INBOUND_PER_PEER = 4 };

struct inbound_config {
    struct event_base *base;
    struct dkv_transport *transport;
    uint32_t connections_max;
    void *ctx;
    /* Of the member with this id, borrowed; NULL if there is none. */
    const char *(*name_of)(void *ctx, uint64_t id);
    /* Fills in the answer; NET_WELCOME lets frames in.  Asked only for a caller that is who it says. */
    void (*greet)(void *ctx, const struct net_hello *hello, struct net_hello_answer *answer_out);
    /* The payload is blob->bytes; the callee refs what it keeps. */
    void (*frame)(void *ctx, uint64_t from, uint8_t type, struct blob *payload);
    /* Bytes of an unfinished frame have arrived.  It may be NULL. */
    void (*sending)(void *ctx, uint64_t from);
    void (*note)(void *ctx, const char *text);
};

/* listen_address and errors: as for address_listen (base/address.h). */
int inbound_open(const struct inbound_config *config, const char *listen_address,
                 struct inbound **inbound_out, struct dkv_error *err);
void inbound_close(struct inbound **inbound);
/* Takes a connected socket as if it had been accepted from this address; owns fd from here on. */
void inbound_adopt(struct inbound *inbound, evutil_socket_t fd, const struct sockaddr *from);
/* Closes the connections of nodes that no longer prove who they are. */
void inbound_check_names(struct inbound *inbound);
/* Borrows the certificate of this node's newest connection; NULL if it has no connection. */
const struct dkv_certificate *inbound_certificate(const struct inbound *inbound, uint64_t id);
const char *inbound_origin(const struct inbound *inbound,
                           uint64_t id); /* likewise its IP address */
void inbound_each_certificate(const struct inbound *inbound, proof_certificate_fn *each, void *ctx);
/* Closes those of this node, which is no member any more: it learns why when it calls again. */
void inbound_close_from(struct inbound *inbound, uint64_t id);

#endif
