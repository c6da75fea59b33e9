/* A service over the real machine and window, and one client. */
#ifndef REVISIONS_WORLD_H
#define REVISIONS_WORLD_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/blob.h"
#include "base/rng.h"
#include "fake_store.h"
#include "kv/machine/machine.h"
#include "service/backend.h"
#include "service/keys.h"
#include "service/auth/rights.h"

enum { KEYS = 64, KEY_LEN_MAX = 4, REVISIONS_MAX = 8000, BATCH_MAX = 6, LIMIT = 64 << 10 };

struct world {
    struct service_backend backend;
    struct service *service;
    struct access_board *board;
    struct fake_store *store;
    struct kv_machine *machine;
    atomic_int verdict;
    struct list barriers;

    struct raft_entry entries[BATCH_MAX];
    size_t entry_count; /* not applied yet */
    uint64_t revision;  /* of the last entry */
    struct rng rng;
    bool holds_publish; /* Batches reach the storage, and do not become visible. */
};
extern struct world world;

struct client {
    struct service_op op;
    struct service_range range;
    struct service_list list;
    struct service_count count;
    uint64_t age_us;
    int status; /* DKV_PENDING until done() */
    unsigned items, items_max;
    unsigned next_key; /* of the model */
};
extern struct client client;

void add_entry(struct blob *command); /* takes it */
void apply(int status);
void add_write(enum kv_op op, struct dkv_slice key, struct dkv_slice value);
void add_lease_op(enum kv_txn_op_kind kind, uint64_t lease);
void write_numbered(enum kv_op op, unsigned from, unsigned to, size_t value_len);
int setup(void **state);
int teardown(void **state);
void done(struct service_op *op, int status);
void begin(void);
int finish(void (*between)(void));

#endif
