/* Leases from before version 9, of which only the keys tell whether they count downtime.  Release
 * 0.11 takes its downtime from them with SHORTEN, and CONVERT puts them on their clocks. */
#include "kv/machine/machine_private.h"

/* A RENEW looks at the keys of only so many leases, and only at small ones. */
enum { LOOKS_MAX = 64, LOOK_BYTES_MAX = 64 << 10 };

enum kv_lease_use machine__use_by_keys(struct kv_machine *m, const struct kv_lease_entry *entry)
{
    for (struct list *at = entry->keys.next; at != &entry->keys; at = at->next) {
        const struct overlay_item *item =
            machine__item(m, kv_lease_member_key(kv_lease_member_at(at)));

        if (item->exists && item->record.lease != 0 &&
            kv_lock_verdict(item->key, &item->record, 0) == KV_LOCK_YES)
            return KV_LEASE_HELD;
    }
    return KV_LEASE_OF_KEY;
}

int machine__find_uses(struct kv_machine *m, const struct kv_command *renew)
{
    struct kv_renewal renewal;

    for (size_t i = 0; i < LOOKS_MAX && kv_renew_at(renew, i, &renewal); i++) {
        struct kv_lease_entry *entry = kv_lease_table_find(&m->leases, renewal.lease);
        struct overlay_item *item;
        int status;

        if (entry == NULL || entry->lease.use != KV_LEASE_UNKNOWN || entry->key_count != 1 ||
            entry->bytes > LOOK_BYTES_MAX)
            continue;
        status = machine__read(m, kv_lease_member_key(kv_lease_member_at(entry->keys.next)), &item);
        if (status != DKV_OK)
            return status;
        entry->lease.use = machine__use_by_keys(m, entry);
    }
    return DKV_OK;
}

/* NULL unless the lease is undecided.  For a SHORTEN it must also have lived through the downtime
 * without counting it. */
static struct kv_lease_entry *find_affected(const struct kv_machine *m,
                                            const struct kv_command *command,
                                            const struct kv_timer *timer)
{
    struct kv_lease_entry *entry = kv_lease_table_find(&m->leases, kv_timer_lease(timer));

    if (entry == NULL || entry->lease.clock != KV_CLOCK_UNDECIDED ||
        (command->op == KV_OP_SHORTEN && entry->revision > kv_shorten_downtime(command).revision))
        return NULL;
    return entry;
}

static int plan(struct kv_machine *m, const struct kv_command *command)
{
    uint64_t keys = 0, bytes = 0;
    struct kv_timer timer;

    for (size_t i = 0; kv_expire_at(command, i, &timer); i++) {
        const struct kv_lease_entry *entry = find_affected(m, command, &timer);
        int status;

        m->timer_ends[i] = false;
        if (entry == NULL)
            continue;
        if (keys > 0 && (keys + entry->key_count > KV_CHANGE_KEYS_MAX ||
                         bytes + entry->bytes > KV_CHANGE_BYTES_MAX)) {
            m->ending.is_partial = true;
            continue;
        }
        keys += entry->key_count;
        bytes += entry->bytes;
        m->timer_ends[i] = true;
        status = machine__read_lease_keys(m, entry);
        if (status != DKV_OK)
            return status;
    }
    m->ending.is_planned = true;
    return DKV_OK;
}

/* The replica tells an expiry from a revocation by the last deadline that was reported. */
static int expire(struct kv_machine *m, const struct machine_lease *found)
{
    struct kv_lease overdue = found->lease;

    overdue.deadline_ms = 1;
    machine__report_lease(m, &overdue);
    return machine__end_lease(m, found);
}

/* A lock is written too, or it would take the room of other leases when a partial entry is repeated. */
static int shorten_lease(struct kv_machine *m, struct kv_lease_entry *entry, uint64_t downtime_ms)
{
    uint64_t deadline_ms = entry->lease.deadline_ms;
    struct machine_lease found;

    entry->lease.use = machine__use_by_keys(m, entry);
    found = (struct machine_lease){entry->lease, entry};
    if (entry->lease.use == KV_LEASE_HELD)
        machine__set_deadline(m, &found, deadline_ms);
    else if (deadline_ms > downtime_ms && deadline_ms - downtime_ms >= m->next_state.clock_ms)
        machine__set_deadline(m, &found, deadline_ms - downtime_ms);
    else
        return expire(m, &found);
    return DKV_OK;
}

int machine__change_old_leases(struct kv_machine *m, const struct kv_command *command,
                               uint32_t *outcome_out)
{
    struct machine_ending *ending = &m->ending;
    int status = ending->is_planned ? DKV_OK : plan(m, command);
    struct kv_timer timer;

    if (status != DKV_OK)
        return status;
    for (; kv_expire_at(command, ending->timers_done, &timer); ending->timers_done++) {
        struct kv_lease_entry *entry = find_affected(m, command, &timer);

        if (!m->timer_ends[ending->timers_done] || entry == NULL)
            continue;
        if (command->op == KV_OP_CONVERT)
            machine__decide_clock(m, entry);
        else if (shorten_lease(m, entry, kv_shorten_downtime(command).ms) != DKV_OK)
            return KV_EYIELD;
    }
    *outcome_out = ending->is_partial ? KV_OUTCOME_PARTIAL : KV_OUTCOME_SUCCEEDED;
    return DKV_OK;
}
