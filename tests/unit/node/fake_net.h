/* Takes the place of core/net/link.c and core/net/inbound.c when a program is linked.  No name is looked up and no
 * socket is made, whatever address a test makes up.  The test speaks for all other nodes. */
#ifndef TESTS_FAKE_NET_H
#define TESTS_FAKE_NET_H

#include "net/frame.h"
#include "net/hello.h"

/* Somebody connects and greets, and has proved the name in the hello. */
void fake_net_call(const struct net_hello *hello, struct net_hello_answer *answer_out);
/* Who was let in, and is still connected; 0 behind the last one. */
uint64_t fake_net_caller_at(size_t i);
/* Is dropped unless the sender is such a caller. */
void fake_net_send(uint64_t from, enum frame_type type, const struct buf *payload);

/* This node's own call to the peer is answered.  A connection that was open breaks first. */
void fake_net_answer(uint64_t peer_id, const struct net_hello_answer *answer);

#endif
