/* One client that reads from the node of fixture.h, whose storage applies a batch only when the test
 * says so. */
#ifndef TESTS_SERVICE_READING_H
#define TESTS_SERVICE_READING_H

#include "base/blob.h"
#include "fixture.h"
#include "service/keys.h"

enum { BATCH_MAX = 6 };

struct client {
    struct caller caller;
    struct service_range range;
    struct service_list list;
    struct service_count count;
    int status; /* DKV_PENDING until done() */
    unsigned items, items_max;
    unsigned next_key; /* of the model */
};

extern struct client client;
extern uint64_t last_revision; /* of the last entry that was added */

int setup_reading(void **state); /* with a window of 64 KiB */

void add_entry(struct blob *command); /* takes it */
void add_write(enum kv_op op, struct dkv_slice key, struct dkv_slice value);
void add_lease_op(enum kv_txn_op_kind kind, uint64_t lease);
/* Commits the entries, which the storage answers with this status.  After a failure they wait for
 * the next call.  With DKV_EUNCERTAIN the storage is then ahead of the visible revision. */
void apply(int status);
void write_numbered(enum kv_op op, unsigned from, unsigned to, size_t value_len);

void begin(void);
void done(struct service_op *op, int status);
/* Runs the operation to its end, with between() before each of its steps. */
int finish(void (*between)(void));

#endif
