/* A node's listener for peers on loopback, which writes down what it is sent. */
#ifndef TESTS_NET_FIXTURE_H
#define TESTS_NET_FIXTURE_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include <event2/event.h>

#include "net/inbound.h"

struct fixture {
    struct event_base *base;
    struct dkv_transport transport; /* plain sockets; what is written leaves with the loop */
    struct inbound *inbound;
    struct bufferevent *accepted; /* the last one */
    /* What the transport proves, once it has DKV_CAP_PEER_NAME: who has called, and who was reached. */
    const char *caller, *callee;
    uint8_t verdict; /* The listener answers each hello with it, and gives no reason. */
    unsigned wrapped, notes, contacts;
    char noted[400];   /* by the listener */
    char received[64]; /* for each Raft message its term, as a letter */
};
extern struct fixture *the;

int setup(void **state);
int teardown(void **state);

/* One pass of the loop; false once so many milliseconds have gone by since start_clock. */
void start_clock(long ms);
bool turn(void);

uint16_t inbound_port(const struct inbound *inbound);

#endif
