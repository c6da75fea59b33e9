/* The outgoing connection to one peer: connects, says hello, keeps trying all addresses of its name.
 *
 * Raft thread.  Each node sends on the connections that it has made and receives on those that it
 * has accepted, so no two nodes ever argue about which connection counts.  What is written while
 * the link is not ready, or while more than the limit waits, is dropped: Raft sends again. */
#ifndef NET_LINK_H
#define NET_LINK_H

#include <stdbool.h>

#include "base/env.h"
#include "dkv/transport.h"
#include "net/hello.h"

struct event_base;
struct evbuffer;
struct link;

/* A peer that does not listen is called again after so long at most. */
enum { LINK_RETRY_MAX_MS = 500 };

struct link_config {
    struct env *env;
    struct event_base *base;
    struct dkv_transport *transport;
    const struct net_hello *hello; /* borrowed; `to` is filled in by the link */
    uint64_t peer_id;              /* 0: no member; its hello is for an id that no node has */
    const char *peer_name;         /* copied */
    const char *address;           /* host:port, copied */
    const char *other_address; /* copied; tried in turn with the first; NULL or "": there is none */
    bool is_joining;           /* calls whoever is there, to become a member */
    size_t queue_bytes_max;
    uint64_t connect_timeout_us; /* for each address; one that accepts gets more for the hello */
    uint64_t redial_us; /* an address that has not answered at all is dialed again then; 0: never */
    void *ctx;          /* for the callbacks, each of which may be NULL */
                        /* Adds to a hello what holds only at this moment, or for this peer.  */
    void (*complete)(void *ctx, struct net_hello *hello);
    /* May turn a welcome into a refusal, before anything is sent to the peer.  */
    void (*check_welcome)(void *ctx, uint64_t peer_id, struct net_hello_answer *answer);
    void (*ready)(void *ctx, uint64_t peer_id);
    void (*lost)(void *ctx, uint64_t peer_id);
    /* The peer does not want us: it says why, and the link tries again later. */
    void (*refused)(void *ctx, uint64_t peer_id, const struct net_hello_answer *answer);
    /* Something about the link worth a line in the log: each reason why it does not come about
     * is logged once, and then once a minute. */
    void (*note)(void *ctx, const char *text);
};

struct link *link_new(const struct link_config *config);
void link_free(struct link **link); /* waits for nothing; a name look-up under way is disowned */
/* From now on this address is tried too, in turn with the present one.  A connection that is open stays. */
void link_move(struct link *link, const char *address);
/* Dials now if the link is waiting to.  It has an effect only once in each outage. */
void link_reset_backoff(struct link *link);
bool link_is_ready(const struct link *link);
uint64_t link_unsent_bytes(const struct link *link); /* that the kernel has not taken yet */
/* The newest answer to a hello.  False: none has come yet. */
bool link_verdict(const struct link *link, uint32_t *verdict_out);
uint64_t link_rtt_us(const struct link *link); /* as TCP estimates it; 0: unknown */
/* What the line adds to a handshake that is under way; 0 if no peer has accepted a dial. */
uint64_t link_handshake_us(const struct link *link);
/* "NAME: why", if the last attempt has failed or the connection was lost; "" if it is ready. */
const char *link_lost(const struct link *link);
/* Where to put a frame with this payload, or NULL when the link is not ready or its queue is full.
 * An urgent one overtakes all but what the line carries in about 50 ms, which is taken to be between
 * 8 and 256 KiB.  The others keep their order, as does any above 128 KiB. */
struct evbuffer *link_output(struct link *link, size_t payload_len, bool is_urgent);
/* Closes the connection if the peer no longer proves who it is; the link tries again. */
void link_check_name(struct link *link);
const struct dkv_certificate *
link_certificate(const struct link *link); /* of a ready link's peer */
/* Gives a second link to the same peer, whose connection link_take_over() can move into this one. */
struct link *link_new_successor(const struct link *link);
/* Continues on the successor's connection, and frees the successor.  No frame is lost or overtaken.
 * False, and nothing has changed, unless both are ready and all output has left. */
bool link_take_over(struct link *link, struct link **successor);
/* DNS may still have the old address of a peer that is connected from the IP address `host`.  While
 * the link is not ready, this dials there too, and continues on that connection once it is welcome.
 * Call it regularly, with NULL if the peer is not connected.  It may call ready(). */
void link_try_origin(struct link *link, const char *host);
/* At the end of the loop's turn: sends what is there. */
void link_flush(struct link *link);

#endif
