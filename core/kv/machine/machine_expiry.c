/* EXPIRE ends the timers that it names, and SWEEP the first leases in the queue of the TTL clock. */
#include <stdlib.h>

#include "base/assert.h"
#include "base/minmax.h"
#include "kv/machine/machine_private.h"

/* --- EXPIRE --- */

struct expiry {
    bool is_partial;
    uint64_t keys, bytes; /* of the leases that end */
};

static bool is_due(const struct kv_machine *m, uint64_t deadline_ms)
{
    return m->next_state.clock_ms > deadline_ms;
}

/* An undecided lease counts downtime unless its keys turn out to hold a lock. */
static bool may_be_due(const struct kv_machine *m, const struct kv_lease *lease)
{
    return lease->clock == KV_CLOCK_LEASE
               ? is_due(m, lease->deadline_ms)
               : kv_state_ttl_clock_ms(&m->next_state) > lease->deadline_ms;
}

static bool take_room(struct expiry *expiry, struct machine_lease_size size)
{
    if (expiry->keys > 0 && (expiry->keys + size.keys > KV_CHANGE_KEYS_MAX ||
                             expiry->bytes + size.bytes > KV_CHANGE_BYTES_MAX)) {
        expiry->is_partial = true;
        return false;
    }
    expiry->keys += size.keys;
    expiry->bytes += size.bytes;
    return true;
}

static int plan_lease(struct kv_machine *m, uint64_t id, struct expiry *expiry, bool *ends_out)
{
    struct machine_lease found;
    struct overlay_item *item;
    int status = machine__read_lease(m, id);

    if (status != DKV_OK || !machine__find_lease(m, id, &found) || !may_be_due(m, &found.lease))
        return status;
    /* Only its key tells the size of an inline lease, so none is read once the entry is full. */
    if (found.entry == NULL && expiry->is_partial)
        return DKV_OK;
    if (found.entry == NULL)
        status = machine__read(m, found.lease.key, &item);
    if (status != DKV_OK || !take_room(expiry, machine__lease_size(m, &found)))
        return status;
    if (found.entry != NULL)
        status = machine__read_lease_keys(m, found.entry);
    *ends_out = status == DKV_OK &&
                (found.lease.clock != KV_CLOCK_UNDECIDED || is_due(m, found.lease.deadline_ms) ||
                 machine__use_by_keys(m, found.entry) == KV_LEASE_OF_KEY);
    return status;
}

static int plan_receipt(struct kv_machine *m, const struct kv_timer *timer, bool *ends_out)
{
    uint8_t key[KV_RECEIPT_KEY_BYTES];
    struct overlay_item *item;
    struct kv_receipt receipt;
    int status = machine__read(m, kv_receipt_key(key, timer->id), &item);

    if (status != DKV_OK || !item->exists)
        return status;
    if (kv_receipt_decode(item->key, item->record.value, &receipt) != DKV_OK)
        return KV_EDAMAGED;
    *ends_out = is_due(m, receipt.deadline_ms);
    return DKV_OK;
}

static int expire_lease(struct kv_machine *m, const struct kv_timer *timer, bool ends)
{
    struct machine_lease found;

    if (!machine__find_lease(m, kv_timer_lease(timer), &found))
        machine__report(m, &(struct kv_deadline){.timer = *timer});
    else if (ends)
        return machine__end_lease(m, &found);
    else if (found.lease.clock != KV_CLOCK_TTL)
        machine__report_lease(m, &found.lease);
    return DKV_OK;
}

static void expire_receipt(struct kv_machine *m, const struct kv_timer *timer, bool ends)
{
    uint8_t key[KV_RECEIPT_KEY_BYTES];
    struct overlay_item *item = machine__item(m, kv_receipt_key(key, timer->id));
    struct kv_receipt receipt = {.deadline_ms = 0};

    if (item->exists && ends) {
        machine__end_receipt(m, item, timer);
        return;
    }
    if (item->exists)
        (void)kv_receipt_decode(item->key, item->record.value, &receipt);
    machine__report(m, &(struct kv_deadline){.timer = *timer, .deadline_ms = receipt.deadline_ms});
}

static int plan_expiry(struct kv_machine *m, const struct kv_command *command)
{
    struct expiry expiry = {0};
    struct kv_timer timer;
    int status = DKV_OK;

    for (size_t i = 0; status == DKV_OK && kv_expire_at(command, i, &timer); i++) {
        m->timer_ends[i] = false;
        status = timer.kind == KV_TIMER_LEASE
                     ? plan_lease(m, kv_timer_lease(&timer), &expiry, &m->timer_ends[i])
                     : plan_receipt(m, &timer, &m->timer_ends[i]);
    }
    m->ending.is_planned = status == DKV_OK;
    m->ending.is_partial = expiry.is_partial;
    return status;
}

int machine__expire(struct kv_machine *m, const struct kv_command *command, uint32_t *outcome_out)
{
    struct machine_ending *ending = &m->ending;
    int status = ending->is_planned ? DKV_OK : plan_expiry(m, command);
    struct kv_timer timer;

    if (status != DKV_OK)
        return status;
    for (; kv_expire_at(command, ending->timers_done, &timer); ending->timers_done++) {
        bool ends = m->timer_ends[ending->timers_done];

        if (timer.kind != KV_TIMER_LEASE)
            expire_receipt(m, &timer, ends);
        else if (expire_lease(m, &timer, ends) != DKV_OK)
            return KV_EYIELD;
    }
    *outcome_out = ending->is_partial ? KV_OUTCOME_PARTIAL : KV_OUTCOME_SUCCEEDED;
    return DKV_OK;
}

/* --- SWEEP --- */

static int compare_queued(const void *one, const void *other)
{
    const struct kv_queued *a = one, *b = other;

    if (a->deadline_ms != b->deadline_ms)
        return a->deadline_ms < b->deadline_ms ? -1 : 1;
    return (a->lease > b->lease) - (a->lease < b->lease);
}

/* A storage without order gives the whole queue. */
static void keep_least(struct machine_sweep *sweep)
{
    if (sweep->head.count > 1)
        qsort(sweep->head.at, sweep->head.count, sizeof(*sweep->head.at), compare_queued);
    sweep->head.count = (uint32_t)min_u64(sweep->head.count, sweep->wanted);
}

static int queue_emit(struct dkv_read *read, struct dkv_slice key, struct dkv_slice stored)
{
    struct kv_machine *m = container_of(read, struct kv_machine, sweep.scan.read);
    struct machine_sweep *sweep = &m->sweep;
    struct kv_record record;
    struct kv_queued queued;

    if (key.len == 0 || kv_record_decode(stored, &record) != DKV_OK ||
        kv_queue_decode((struct dkv_slice){(const uint8_t *)key.data + 1, key.len - 1},
                        record.value, &queued) != DKV_OK) {
        sweep->is_damaged = true;
        return 1;
    }
    budget_spend(&m->budget, BUDGET_VISIT);
    ARRAY_PUSH(&sweep->head, queued);
    if (sweep->head.count > 2 * sweep->wanted)
        keep_least(sweep);
    return (m->store->caps & DKV_CAP_ORDERED) &&
           queued.deadline_ms >= kv_state_ttl_clock_ms(&m->next_state);
}

static int end_scan(struct kv_machine *m, int status)
{
    struct machine_sweep *sweep = &m->sweep;

    m->is_scanning = false;
    if (status != DKV_OK || sweep->is_damaged)
        return status != DKV_OK ? machine__of_storage(status) : KV_EDAMAGED;
    keep_least(sweep);
    for (size_t i = 0; i < min_u64(sweep->head.count, sweep->wanted - 1); i++) {
        if (sweep->head.at[i].deadline_ms < kv_state_ttl_clock_ms(&m->next_state))
            ARRAY_PUSH(&sweep->due, kv_timer_of_lease(sweep->head.at[i].lease));
    }
    m->ending.has_scanned = true;
    return DKV_OK;
}

static void scan_done(struct dkv_op *op, int status)
{
    struct kv_machine *m = container_of(op, struct kv_machine, sweep.scan.read.op);

    m->read_error = end_scan(m, status);
    machine__read_done(m);
}

/* It begins at the first deadline, because a storage may walk over the tombstones before that. */
static int scan_queue(struct kv_machine *m, uint32_t count)
{
    const struct kv_queued start = {.deadline_ms = m->next_state.first_deadline_ms};
    struct machine_sweep *sweep = &m->sweep;
    uint8_t name[KV_QUEUE_KEY_BYTES];
    int status;

    /* The storage must have all earlier changes of the queue. */
    if (m->part.mutations.count > 0)
        return MACHINE__EFULL;
    sweep->wanted = (size_t)count + 1;
    sweep->head.count = sweep->due.count = 0;
    sweep->is_damaged = false;
    if (start.deadline_ms == 0)
        return end_scan(m, DKV_OK);
    sweep->scan = (struct dkv_scan){
        .read = {.op = {.done = scan_done}, .emit = queue_emit},
        .prefix = overlay_stored_key(&m->overlay,
                                     (struct dkv_slice){KV_QUEUE_PREFIX, KV_OWN_PREFIX_BYTES}),
        .after = overlay_stored_key(&m->overlay, kv_queue_key(name, start)),
        .limit = m->store->caps & DKV_CAP_ORDERED ? sweep->wanted : 0};
    status = m->store->ops->scan(m->reader, &sweep->scan);
    if (status != DKV_PENDING)
        return end_scan(m, status);
    m->is_scanning = true;
    m->reads_pending++;
    return DKV_PENDING;
}

/* The number of leases at the head of the queue that are planned to end. */
static size_t count_leading_ends(const struct kv_machine *m)
{
    size_t count = 0;

    while (count < m->sweep.due.count && m->timer_ends[count])
        count++;
    return count;
}

int machine__sweep(struct kv_machine *m, const struct kv_command *command, uint32_t *outcome_out)
{
    const struct machine_sweep *sweep = &m->sweep;
    int status = m->ending.has_scanned ? DKV_OK : scan_queue(m, kv_sweep_count(command));
    const struct kv_command expire = {
        .op = KV_OP_EXPIRE, .payload = {sweep->due.at, sweep->due.count * sizeof(*sweep->due.at)}};
    size_t ended;

    if (status == DKV_OK && sweep->due.count > 0 && !m->ending.is_planned)
        status = plan_expiry(m, &expire);
    if (status != DKV_OK)
        return status;
    ended = count_leading_ends(m);
    /* A place in the queue that is due belongs to a lease that is. */
    if (ended < sweep->due.count && !m->ending.is_partial)
        return KV_EDAMAGED;
    if (ended > 0)
        status = machine__expire(m, &expire, outcome_out);
    if (status == DKV_OK)
        m->next_state.first_deadline_ms =
            ended < sweep->head.count ? sweep->head.at[ended].deadline_ms : 0;
    return status;
}

/* --- before the first SWEEP --- */

static int stop_scan(struct dkv_read *read, struct dkv_slice key, struct dkv_slice stored)
{
    (void)read;
    (void)key;
    (void)stored;
    return 1;
}

/* An error that lasts is found again by the first SWEEP. */
static void first_scan_done(struct dkv_op *op, int status)
{
    (void)status;
    container_of(op, struct machine_sweep, first_scan.read.op)->is_preparing = false;
}

void kv_machine_prepare_sweeps(struct kv_machine *machine)
{
    static const uint8_t prefix[] = {KV_SPACE_OWN, 0, 't'};
    struct machine_sweep *sweep = &machine->sweep;

    if (machine->state.first_deadline_ms == 0 || sweep->is_prepared || sweep->is_preparing ||
        machine->reader == NULL)
        return;
    sweep->first_scan =
        (struct dkv_scan){.read = {.op = {.done = first_scan_done}, .emit = stop_scan},
                          .prefix = {prefix, sizeof(prefix)},
                          .limit = 1};
    sweep->is_prepared = true;
    sweep->is_preparing =
        machine->store->ops->scan(machine->reader, &sweep->first_scan) == DKV_PENDING;
}
