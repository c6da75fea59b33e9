/* The transport interface: a factory of libevent bufferevents.
 *
 * Listening, accepting, resolving names and calling connect are the daemon's; a transport says how
 * bytes travel once there is a socket.  The daemon reads and writes through the bufferevent alone. */
#ifndef DKV_TRANSPORT_H
#define DKV_TRANSPORT_H

#include <event2/util.h>

#include "dkv/certificate.h"
#include "dkv/plugin.h"

struct bufferevent;
struct event_base;

#define DKV_CAP_ENCRYPTED (1u << 0) /* nobody on the way can read or change what is sent */
#define DKV_CAP_PEER_NAME (1u << 1) /* peer() can prove who the peer is */
#define DKV_CAP_GRPC      (1u << 2) /* wrap() knows DKV_ROLE_GRPC_SERVER; since ABI 1.1 */

/* Which end a connection is, and of what.  A section that serves both kinds of listeners can ask nodes
 * for more than clients of the REST API.  Who speaks plain HTTP to an encrypted REST API is refused by the
 * daemon, and never comes to the transport. */
enum dkv_role {
    DKV_ROLE_PEER_CLIENT = 1, /* connects to another node */
    DKV_ROLE_PEER_SERVER = 2, /* accepts another node */
    DKV_ROLE_HTTP_CLIENT = 3, /* connects to the REST API of a node, as `dkvd --health` does */
    DKV_ROLE_HTTP_SERVER = 4, /* accepts a client of the REST API */
    /* Accepts a client of etcd's API, which speaks HTTP/1.1 or HTTP/2.  It is DKV_ROLE_HTTP_SERVER in
     * all but ALPN: "http/1.1" if the client offers it, else "h2".  A transport without DKV_CAP_GRPC
     * gets DKV_ROLE_HTTP_SERVER for these clients. */
    DKV_ROLE_GRPC_SERVER = 5
};

#define DKV_PEER_VERIFIED (1u << 0) /* name was proved, not just claimed */

struct dkv_peer {
    uint32_t flags;   /* DKV_PEER_* */
    char name[256];   /* peers: the node's name, as in cluster.peers; clients: whom the certificate
                         names; "" if none */
    char detail[124]; /* for the log: protocol and cipher; without DKV_PEER_VERIFIED, why */
    /* Since ABI 1.2: the CN of a client's certificate, which names a user as in etcd.  If it is left
     * empty, `name` does.  Text that is not UTF-8 names no user. */
    char common_name[256];
    /* Since ABI 1.3: what the peer has proved itself with.  It stays zeroed for this transport's own
     * certificate, which `dkvd --health` shows. */
    struct dkv_certificate certificate;
};

/* Base of every instance: the first member of the plugin's own struct.  The plugin allocates it
 * zeroed and sets caps in open(); the daemon sets ops and host when open() has returned. */
struct dkv_transport {
    const struct dkv_transport_ops *ops;
    const struct dkv_host *host;
    uint32_t caps; /* DKV_CAP_* */
    uint32_t reserved0;
    void *reserved[4];
};

/* What an instance is used for.  The daemon asks wrap() for no other roles. */
#define DKV_USE_HTTP  (1u << 0) /* DKV_ROLE_HTTP_* and DKV_ROLE_GRPC_SERVER */
#define DKV_USE_PEERS (1u << 1) /* DKV_ROLE_PEER_SERVER and DKV_ROLE_PEER_CLIENT */

/* Borrowed during open(); what the pointers lead to lives until close() has returned. */
struct dkv_transport_args {
    uint32_t size; /* sizeof(struct dkv_transport_args) where the daemon was built */
    uint32_t uses; /* DKV_USE_*, the same in each reload(); 0 means all, as in ABI 1.0 */
    const struct dkv_host *host;
    const void *options; /* the struct described by dkv_plugin.options */
    const char *cluster; /* cluster.name and node.name, for a proof that belongs to one cluster */
    const char *node;
    /* Since ABI 1.3; may be NULL.  Nonzero if the cluster has revoked the certificate.  A transport
     * with certificates() MUST ask in each handshake and each peer(), for the whole chain below its
     * root.  Any thread, until close(); the same in each reload(). */
    int (*is_revoked)(void *ctx, const struct dkv_certificate_id *id);
    void *revoked_ctx;
};

/* Threads.  open and close run while nobody else calls; reload on any thread, one at a time, while
 * everything else goes on; the rest on any thread, several at once, but one bufferevent stays on the
 * thread of its base: no lock is needed for what belongs to it.  Nothing here blocks, except open,
 * close and reload, which may read files.
 *
 * What the daemon's side may rely on with every bufferevent:
 *   - when it is freed nothing is called back any more, and its socket is closed in the next turn of
 *     the loop, also while output is waiting or a connect is under way; a thread of the plugin may
 *     keep one socket open for some milliseconds more, while it finishes a step of its work;
 *   - what was written is sent in order, once, or the connection fails with BEV_EVENT_ERROR;
 *   - the peer's orderly end is BEV_EVENT_EOF | BEV_EVENT_READING, after all that it sent, and does
 *     not stop what is still to be written here;
 *   - watermarks, timeouts and disabling EV_READ work as libevent says, so that who does not read
 *     makes the peer wait;
 *   - bufferevent_getfd() is the connection's own socket;
 *   - no callback runs inside wrap() or flush().
 * The daemon ignores SIGPIPE. */
struct dkv_transport_ops {
    uint32_t size; /* sizeof(struct dkv_transport_ops) where the plugin was built */
    uint32_t reserved;

    /* Gives a transport, closed with close().  On failure fills err, leaves *transport_out alone and
     * leaks nothing.  A section that is used by both listeners is opened once.  With DKV_EUNAVAIL, for
     * a file that is not complete or valid yet, the start waits and tries again. */
    int (*open)(const struct dkv_transport_args *args, struct dkv_transport **transport_out,
                struct dkv_error *err);
    /* Takes the transport.  All its bufferevents have been freed. */
    void (*close)(struct dkv_transport *transport);

    /* Gives a bufferevent on `base`, without callbacks and as libevent makes them (EV_READ off,
     * EV_WRITE on), for the stream socket fd (accepted or connected; made non-blocking here if need
     * be), or, if fd is -1, for one that the caller will open with bufferevent_socket_connect*().
     * peer_name (borrowed during the call) is whom a client expects to reach: the name of a node, or
     * for DKV_ROLE_HTTP_CLIENT that of a host; NULL for a server.  A transport with DKV_CAP_PEER_NAME
     * MUST let the connection fail unless the peer proves that name.  On success the bufferevent owns
     * fd; on failure the caller still does.  Since ABI 1.4 it may be a filter, or several, over the
     * socket's bufferevent, all with BEV_OPT_CLOSE_ON_FREE.  The daemon then connects the lowest one,
     * and calls bufferevent_flush() with BEV_FLUSH in place of flush().
     *
     * DKV_OK: usable as soon as it is connected.
     * DKV_PENDING: wait for BEV_EVENT_CONNECTED, which comes after a handshake and on both sides,
     * before peer(); what is written earlier is kept, what comes earlier is not given out.
     * Anything else: err says why, for the log. */
    int (*wrap)(struct dkv_transport *transport, struct event_base *base, evutil_socket_t fd,
                int role, const char *peer_name, struct bufferevent **bev_out,
                struct dkv_error *err);
    /* Fills *peer_out, which the caller has zeroed, while the connection is up.  A proof may hold for
     * several names: a caller who expects one puts it in peer_out->name, and finds it there
     * again if the peer proves it.  With DKV_CAP_PEER_NAME the daemon lets a node in only if this
     * succeeds with DKV_PEER_VERIFIED and the node's name.  Each call judges anew, so that the daemon
     * finds out when a certificate has expired or was revoked while the connection is open. */
    int (*peer)(struct dkv_transport *transport, struct bufferevent *bev,
                struct dkv_peer *peer_out);
    /* Optional.  Says why a connection failed, for the log.  Called first thing in the event callback
     * of BEV_EVENT_ERROR, while errno is still the socket's.  The status is DKV_EPERM if the peer was
     * refused here, for what it has shown or said; the daemon counts those. */
    void (*explain)(struct dkv_transport *transport, struct bufferevent *bev,
                    struct dkv_error *why_out);
    /* Optional.  Takes new options, and reads keys and certificates again; connections made before keep
     * theirs.  From now on the new options are borrowed, and the old ones are not.  The daemon also calls it
     * every few seconds with the options that are borrowed, so that files which were replaced are taken over:
     * what has not changed costs little and is not logged.  After a failure everything is as it was, except
     * that a plugin may refuse more peers: a revocation need not wait. */
    int (*reload)(struct dkv_transport *transport, const struct dkv_transport_args *args,
                  struct dkv_error *err);
    /* Optional.  Writes what the output holds to the socket now, without a turn of the event loop.
     *
     * DKV_OK: the output is empty.  DKV_PENDING: the rest follows by itself, also when the socket is
     * not connected yet.  An error: the owner also gets BEV_EVENT_ERROR, from the loop, and
     * need not look at it here.
     *
     * From the first flush on EV_WRITE of the bufferevent is the transport's: it may be off while
     * nothing waits, so an owner who has flushed once flushes after every addition to the output, or
     * enables EV_WRITE himself.  Who does so may disable it again when the output is empty or a
     * flush follows. */
    int (*flush)(struct dkv_transport *transport, struct bufferevent *bev);
    /* Optional.  Tells the peer that nothing more comes from here, in an orderly way, and leaves the
     * other direction open.  Called once, when the output is empty; nothing is written afterwards.
     * Without this slot, and when it gives an error, the daemon calls shutdown(fd, SHUT_WR). */
    int (*end)(struct dkv_transport *transport, struct bufferevent *bev);
    /* Optional.  When the first of what this transport proves itself with expires, in seconds since
     * 1970; 0: never.  A plugin without certificates() warns in the log by itself. */
    int64_t (*expires)(struct dkv_transport *transport);
    /* Optional, since ABI 1.3.  Lists what is in force, with an enum dkv_certificate_kind.  The daemon
     * calls it after open() and after each reload(), never during one, and warns of what expires. */
    void (*certificates)(struct dkv_transport *transport, dkv_certificate_fn *each, void *ctx);
};

#endif
