/* The records that a RangeRequest selects from its range: filters, order and limit.
 *
 * Records that come in the wanted order are packed at once.  For another order it keeps the best
 * `limit` of them in a heap.  It borrows the request.  Any one thread. */
#ifndef API_ETCD_HANDLERS_SELECTION_H
#define API_ETCD_HANDLERS_SELECTION_H

#include "api/etcd/handlers/keys.h"
#include "base/array.h"
#include "base/budget.h"
#include "base/list.h"

struct selection {
    const Pb__RangeRequest *request;
    struct evbuffer *kvs; /* packed fields of a RangeResponse */
    uint64_t taken;       /* records, also those that a filter or the limit has dropped */
    uint64_t selected;
    bool has_more;
    bool is_reverse; /* The caller may set it for selection_is_descending, and offers in reverse. */
    ARRAY(struct candidate *) heap; /* with the last record of the answer on top */
    struct list chunks;             /* that hold its records, so the struct must not move */
    size_t heap_bytes;
};

/* DKV_OK, SERVICE_EKEY_EMPTY or ETCD_ESORT. */
int selection_check(const Pb__RangeRequest *request);
bool selection_has_filters(const Pb__RangeRequest *request);
bool selection_is_sorted(const Pb__RangeRequest *request);     /* other than by ascending key */
bool selection_is_descending(const Pb__RangeRequest *request); /* by key */
/* It asks for the oldest or the newest key of a range, as the waiters for a lock do. */
bool selection_is_by_creation(const Pb__RangeRequest *request);
bool selection_needs_values(const Pb__RangeRequest *request);
/* How many records of the range it looks at, if they come by ascending key; 0: all. */
uint64_t selection_read_limit(const Pb__RangeRequest *request);

void selection_init(struct selection *selection, const Pb__RangeRequest *request);
/* Also for a zeroed struct. */
void selection_fini(struct selection *selection);
/* The same as selection_read_limit, for the order in which this one gets its records. */
uint64_t selection_expected(const struct selection *selection);
/* In the order of keys.  False: it takes neither this record nor any later one. */
bool selection_offer(struct selection *selection, struct dkv_slice key,
                     const struct kv_record *record);
size_t selection_bytes(const struct selection *selection);
/* After the last record: packs the heap within the budget.  True when all are packed. */
bool selection_pack(struct selection *selection, struct budget *budget);
/* Appends the whole RangeResponse, once all records are packed. */
void selection_finish(struct selection *selection, Pb__Header *header, uint64_t count,
                      struct evbuffer *to);

#endif
