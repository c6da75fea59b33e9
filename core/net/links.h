/* All of a node's connections to its peers, by node id.
 *
 * Raft thread.  Nothing here queues without a limit: frames for a peer that is away or slow are
 * dropped, for Raft repeats what matters. */
#ifndef NET_LINKS_H
#define NET_LINKS_H

#include "base/histogram.h"
#include "net/inbound.h"
#include "net/link.h"

enum { LINKS_MAX = 2 * MEMBERS_MAX }; /* also to nodes that are no members yet, or no more */

struct links;

struct links_traffic {
    uint64_t sent_bytes, received_bytes, dropped_frames;
    struct histogram rtt;
};

struct links_config {
    struct env *env;
    struct event_base *base;
    struct dkv_transport *transport;
    struct net_hello hello; /* ours, before `complete`; `to` is ignored */
    const char *listen_address;
    size_t queue_bytes_max;
    uint64_t connect_timeout_us, redial_us;
    uint32_t members_count; /* that there may be, for the limit of connections that others make */
    bool is_joining;        /* as in net/link.h */
    void *ctx;
    void (*complete)(void *ctx, struct net_hello *hello); /* these four as in net/link.h */
    void (*check_welcome)(void *ctx, uint64_t peer_id, struct net_hello_answer *answer);
    void (*ready)(void *ctx, uint64_t peer_id);
    void (*lost)(void *ctx, uint64_t peer_id);
    void (*refused)(void *ctx, uint64_t peer_id, const struct net_hello_answer *answer);
    const char *(*name_of)(void *ctx, uint64_t peer_id); /* as in net/inbound.h */
    void (*greet)(void *ctx, const struct net_hello *hello, struct net_hello_answer *answer_out);
    void (*frame)(void *ctx, uint64_t from, uint8_t type, struct blob *payload);
    void (*sending)(void *ctx, uint64_t from);
    void (*note)(void *ctx, const char *text);
};

/* Listens at once; DKV_EUNAVAIL when the address is in use. */
int links_open(const struct links_config *config, struct links **links_out, struct dkv_error *err);
void links_close(struct links **links);

/* There must be fewer than LINKS_MAX.  other_address as in net/link.h. */
void links_add(struct links *links, uint64_t peer_id, const char *name, const char *address,
               const char *other_address);
void links_move(struct links *links, uint64_t peer_id, const char *address); /* see link_move */
/* See link_reset_backoff.  The id 0 stands for all peers, and an unknown one is ignored. */
void links_reset_backoff(struct links *links, uint64_t peer_id);
/* Not from inside a callback. */
void links_remove(struct links *links, uint64_t peer_id);
uint64_t links_peer_at(const struct links *links, uint32_t i); /* 0 behind the last one */
/* Calls a node that is no member again and again, only to exchange hellos: `refused` gets the answers,
 * with 0 as the id.  Nothing is logged.  Beyond MEMBERS_MAX such nodes, it does nothing. */
void links_call(struct links *links, const char *name, const char *address);
void links_end_calls(struct links *links); /* not from inside a callback */

uint64_t links_handshake_us(const struct links *links); /* the longest link_handshake_us() */
/* "n1: why; n3: why", of the peers that cannot be reached, as far as there is room. */
void links_tell_lost(const struct links *links, char *text_out, size_t size);

bool links_is_ready(const struct links *links, uint64_t peer_id);
uint64_t links_unsent_bytes(const struct links *links, uint64_t peer_id);
/* Both are 0 for an unknown peer. */
void links_measure(const struct links *links, uint64_t peer_id, uint64_t *rtt_us_out,
                   struct links_traffic *traffic_out);
void links_count_received(struct links *links, uint64_t peer_id, size_t payload_len);
/* Adds each link's round-trip time to its histogram.  Call it regularly. */
void links_sample_rtt(struct links *links);
/* False if the frame was dropped.  An urgent one may arrive before those that were sent earlier. */
bool links_send(struct links *links, uint64_t peer_id, enum frame_type type,
                const struct buf *payload, bool is_urgent);
/* Greets a peer at this address on one more connection, which calls none of the callbacks but `note`.  Asked again
 * with the same arguments until it is true: a node has answered.  *why_out is as link_lost() gives it. */
bool links_probe(struct links *links, uint64_t peer_id, const char *name, const char *address,
                 uint32_t *verdict_out, const char **why_out);
void links_end_probe(struct links *links);
/* Closes connections to and from nodes that no longer prove who they are; done by itself three times a minute. */
void links_check_names(struct links *links);
/* Replaces the links that were made with an earlier certificate of either end, without losing a frame.
 * Otherwise they would break when that expires or its CA is dropped.  Call it regularly. */
void links_renew(struct links *links, bool has_new_certificate);
/* Borrows that of a ready link's peer; NULL for any other. */
const struct dkv_certificate *links_certificate(const struct links *links, uint64_t peer_id);
/* Those that peers have shown on the open connections, in both directions. */
void links_each_certificate(const struct links *links, proof_certificate_fn *each, void *ctx);
/* Once at the end of the loop's turn: at most one write for each peer. */
void links_flush(struct links *links);

#endif
