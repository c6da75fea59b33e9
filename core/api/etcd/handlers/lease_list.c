/* Lease/LeaseLeases, in the order of expiry.  A heap spreads the sorting over the turns. */
#include <event2/buffer.h>

#include "api/etcd/methods.h"
#include "base/budget.h"
#include "service/txn/leases.h"

struct item {
    uint64_t remaining_ms, revision, id;
};

struct listing {
    struct service_lease lease;
    struct buf heap;
    struct evbuffer *packed;
    bool lacks_memory;
};

/* Leases that are granted in a row can have the same deadline. */
static bool expires_before(const struct item *a, const struct item *b)
{
    return a->remaining_ms != b->remaining_ms ? a->remaining_ms < b->remaining_ms
                                              : a->revision < b->revision;
}

static void push(struct buf *heap, struct item item)
{
    size_t at = heap->len / sizeof(item);
    struct item *items;

    buf_add(heap, &item, sizeof(item));
    items = (void *)heap->data;
    for (; at > 0 && expires_before(&item, &items[(at - 1) / 2]); at = (at - 1) / 2)
        items[at] = items[(at - 1) / 2];
    items[at] = item;
}

static uint64_t pop(struct buf *heap)
{
    struct item *items = (void *)heap->data;
    size_t last = heap->len / sizeof(*items) - 1, at = 0;
    uint64_t id = items[0].id;

    for (size_t child = 1; child < last; at = child, child = 2 * at + 1) {
        if (child + 1 < last && expires_before(&items[child + 1], &items[child]))
            child++;
        if (!expires_before(&items[child], &items[last]))
            break;
        items[at] = items[child];
    }
    items[at] = items[last];
    heap->len -= sizeof(*items);
    return id;
}

static void add_lease(struct service_lease *lease)
{
    struct listing *listing = container_of(lease, struct listing, lease);
    struct rpc *rpc = rpc_of(lease->op);

    listing->lacks_memory |= !rpc_may_hold(rpc, 0);
    if (!listing->lacks_memory)
        push(&listing->heap,
             (struct item){service_lease_promised_ms(lease), lease->revision, lease->id});
    rpc_set_state_bytes(rpc, listing->heap.len);
}

static void pack_some(struct listing *listing)
{
    Pb__LeasesResponse response = PB__LEASES_RESPONSE__INIT;
    Pb__Lease lease = PB__LEASE__INIT, *one = &lease;

    response.n_leases = 1;
    response.leases = &one;
    for (size_t i = 0; i < BUDGET_STEP / BUDGET_KEY && listing->heap.len > 0; i++) {
        lease.id = (int64_t)pop(&listing->heap);
        message_add(listing->packed, &response);
    }
}

static void on_listed(struct service_op *op, int status)
{
    Pb__LeasesResponse response = PB__LEASES_RESPONSE__INIT;
    struct rpc *rpc = rpc_of(op);
    struct listing *listing = rpc->state;

    if (!rpc_goes_on(rpc, listing->lacks_memory ? DKV_ENOMEM : status) ||
        !rpc_read_goes_on(rpc, service_newest_revision(op->service)))
        return;
    pack_some(listing);
    if (listing->heap.len > 0)
        rpc_yield(rpc, on_listed);
    else
        rpc_respond(rpc, 0, &response, listing->packed);
}

static void fini(struct rpc *rpc)
{
    struct listing *listing = rpc->state;

    service_lease_fini(&listing->lease);
    buf_fini(&listing->heap);
    evbuffer_free(listing->packed);
}

void etcd_lease_list(struct rpc *rpc)
{
    static const struct rpc_hooks hooks = {.fini = fini};
    struct listing *listing = rpc_add_state(rpc, sizeof(*listing), &hooks);

    listing->packed = message_buffer_new();
    listing->lease.item = add_lease;
    if (!rpc_goes_on(rpc, service_refresh_caller(&rpc->op)))
        return;
    listing->lease.is_public = service_caller_user(&rpc->op) != NULL;
    service_lease_list(&rpc->op, &listing->lease, on_listed);
}
