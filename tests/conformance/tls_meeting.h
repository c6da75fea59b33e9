/* The daemon's side for tests of the transport `tls`: it opens the plugin, and lets it meet a stranger. */
#ifndef CONFORMANCE_TLS_MEETING_H
#define CONFORMANCE_TLS_MEETING_H

#include "tls_fixture.h"
#include "transport/tls/tls.h"

extern const struct dkv_plugin dkv_plugin;

#define NODE(name)   "URI:dkv://dkv/node/" name
#define CLIENT(name) "URI:dkv://dkv/client/" name

/* The setup of a group of tests: makes the certificates that tls_meeting.c lists. */
int make_all(void **state);

extern char logged[1024]; /* the plugin's last line */

/* With the certificate of the file NAME.pem, as node n1 of the cluster dkv. */
struct tls_options options_of(const char *name);
struct dkv_transport_args args_of(const struct tls_options *options);
struct dkv_transport *open_transport(const struct tls_options *options);
void expect_text(const char *text, const char *wanted);

struct meeting {
    struct dkv_transport *transport;
    struct event_base *base;
    struct bufferevent *bev;
    bool is_over, is_connected;
    struct dkv_error why;
    struct dkv_peer peer;
    size_t got, most_at_once; /* bytes */
};

/* Until the handshake is over, or has failed; part() ends it. */
void meet(struct meeting *m, struct dkv_transport *transport, int role,
          const struct stranger *stranger);
/* The same up to the first byte of the handshake.  Answers the socket of the other end. */
int begin_meeting(struct meeting *m, struct dkv_transport *transport, int role,
                  struct event_base *base);
/* The same for a socket of the caller, which the meeting takes. */
void begin_meeting_on(struct meeting *m, struct dkv_transport *transport, int role,
                      struct event_base *base, int fd);
void part(struct meeting *m);
void expect_stranger_refused(struct dkv_transport *transport, int role,
                             const struct stranger *stranger, const char *wanted);
/* name: what peer() must say of whom has come in; claimed: what the caller asks for, or "". */
void expect_stranger_welcome(struct dkv_transport *transport, int role,
                             const struct stranger *stranger, const char *claimed,
                             const char *name);

#endif
