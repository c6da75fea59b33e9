/* Opens a transport that dkv.conf names, and closes it again.  Main thread; what the transport
 * itself may be asked on which thread is in dkv/transport.h. */
#ifndef PLUGIN_TRANSPORT_H
#define PLUGIN_TRANSPORT_H

#include "dkv/transport.h"

struct conf;
struct transport;

/* Loads the plugin, reads its options and opens it once, which reads its files: a certificate that does
 * not fit its key is found before the daemon is started with it.  Mistakes go to the list of conf.
 * caps_out: DKV_CAP_* of what was opened. */
int transport_check(struct conf *conf, const char *name, uint32_t *caps_out, struct dkv_error *err);

/* Gives a transport, closed with transport_close; conf outlives it. */
int transport_open(struct conf *conf, const char *name, struct transport **transport_out,
                   struct dkv_error *err);
/* Whether it has keys, or anything else, that can be read again. */
bool transport_reloads(const struct transport *transport); /* false for NULL */
/* Any thread, one at a time.  Takes the options of conf, or, if that is NULL, keeps those it has, and reads its
 * files again.  After a failure the options are as they were, and conf has the error. */
int transport_reload(struct transport *transport, struct conf *conf, struct dkv_error *err);
/* Says who answers dkv_transport_args.is_revoked.  Call it before the first connection. */
void transport_set_revocations(struct transport *transport,
                               bool (*is_revoked)(void *ctx, const struct dkv_certificate_id *id),
                               void *ctx);
/* Borrowed. */
struct dkv_transport *transport_instance(const struct transport *transport);
void transport_close(struct transport **transport);

/* On the connection's thread: takes what wrap() gave, and gives the bufferevent for the daemon. */
struct bufferevent *transport_adapt(struct bufferevent *bev);
struct bufferevent *transport_plugin_bev(struct bufferevent *bev); /* for calls of the plugin */
/* These return as bufferevent_socket_connect() and flush() do. */
int transport_connect(struct bufferevent *bev, const struct sockaddr *address, int len);
int transport_flush(struct dkv_transport *transport, struct bufferevent *bev);

#endif
