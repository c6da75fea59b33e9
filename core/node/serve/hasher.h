/* The thread that hashes passwords for one serving thread, on which all calls happen. */
#ifndef NODE_SERVE_HASHER_H
#define NODE_SERVE_HASHER_H

#include "service/backend.h"

struct event_base;
struct hasher;

/* NULL if the system has no thread or descriptor to give. */
struct hasher *hasher_open(struct event_base *base);
/* Borrows the job until its done().  There is at most one at a time. */
void hasher_submit(struct hasher *hasher, struct service_hash *hash);
/* Waits for the hash that is running, and does not call its done().  NULL is fine. */
void hasher_close(struct hasher **hasher);

#endif
