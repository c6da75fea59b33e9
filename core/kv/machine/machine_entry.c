/* What each command does, except for transactions. */
#include "base/assert.h"
#include "base/codec.h"
#include "base/minmax.h"
#include "kv/machine/machine_private.h"

/* --- PUT and DELETE --- */

static bool condition_holds(const struct kv_command *command, bool exists, uint64_t revision)
{
    if (command->flags & KV_IF_REVISION)
        return exists && revision == command->match;
    if (command->flags & KV_IF_EXISTS)
        return exists;
    if (command->flags & KV_IF_ABSENT)
        return !exists;
    return true;
}

static struct kv_result write_plain(struct kv_machine *m, struct overlay_item *item,
                                    const struct kv_command *command)
{
    bool existed = item->exists && !item->record.is_expired;

    if (!condition_holds(command, existed, item->record.revision))
        return (struct kv_result){.outcome = KV_OUTCOME_CONDITION,
                                  .revision = existed ? item->record.revision : 0};
    if (command->op == KV_OP_PUT && existed && machine__protects_locks(m) &&
        kv_lock_is_protected(item->key, &item->record, command->keeps_candidates))
        return (struct kv_result){.outcome = KV_OUTCOME_LOCKED, .revision = m->revision};
    if (command->op == KV_OP_PUT) {
        const struct kv_record record = {
            .changes = existed ? item->record.changes + 1 : 1,
            .create_revision = existed ? item->record.create_revision : m->revision,
            .revision = m->revision,
            .value = command->value,
            .plain_len = command->plain_len,
        };

        machine__write(m, item, &record);
        return (struct kv_result){.outcome = existed ? KV_OUTCOME_REPLACED : KV_OUTCOME_CREATED,
                                  .revision = m->revision};
    }
    if (!existed)
        return (struct kv_result){.outcome = KV_OUTCOME_NOT_FOUND, .revision = 0};
    machine__write(m, item, NULL);
    return (struct kv_result){.outcome = KV_OUTCOME_DELETED, .revision = m->revision};
}

static int carry_out_plain(struct kv_machine *m, const struct kv_command *command,
                           struct kv_result *result_out)
{
    struct overlay_item *item;
    int status;

    if (command->is_old) {
        *result_out = (struct kv_result){.outcome = KV_OUTCOME_NOT_FOUND, .revision = 0};
        return DKV_OK;
    }
    status = machine__read(m, command->key, &item);
    if (status == DKV_OK)
        status = machine__read_expiry(m, item);
    if (status == DKV_OK)
        *result_out = write_plain(m, item, command);
    return status;
}

/* --- the others of version 3 --- */

/* False: the lease has to be converted first, because its new deadline depends on its clock. */
static bool renew_lease(struct kv_machine *m, const struct machine_lease *found, uint64_t extra_ms)
{
    const struct kv_lease *lease = &found->lease;
    uint64_t deadline_ms = machine__deadline_in(m, lease->clock, lease->ttl_ms + extra_ms);

    if (lease->clock == KV_CLOCK_UNDECIDED && m->next_state.downtime_ms != 0)
        return false;
    /* The leader answers from these reports, because it keeps no other lease of the TTL clock. */
    if (kv_lease_is_expired(lease, kv_state_ttl_clock_ms(&m->next_state)))
        machine__report(m, &(struct kv_deadline){.timer = kv_timer_of_lease(lease->id)});
    else if (deadline_ms > lease->deadline_ms)
        machine__set_deadline(m, found, deadline_ms);
    else if (lease->clock == KV_CLOCK_TTL)
        machine__report_lease(m, lease);
    return true;
}

static int renew(struct kv_machine *m, const struct kv_command *command, uint32_t *outcome_out)
{
    size_t *leases_read = &m->ending.timers_done;
    struct kv_renewal renewal;
    int status = machine__find_uses(m, command);

    while (status == DKV_OK && kv_renew_at(command, *leases_read, &renewal)) {
        status = machine__read_lease(m, renewal.lease);
        *leases_read += status == DKV_OK;
    }
    for (size_t i = 0; status == DKV_OK && kv_renew_at(command, i, &renewal); i++) {
        struct machine_lease found;

        if (machine__find_lease(m, renewal.lease, &found) &&
            !renew_lease(m, &found, renewal.extra_ms))
            *outcome_out = KV_OUTCOME_PARTIAL;
    }
    return status;
}

static enum kv_txn_outcome compact(struct kv_machine *m, enum kv_op op, uint64_t revision)
{
    /* Only etcd's API sends a SOFT_COMPACT, and its present is the revision in its headers. */
    uint64_t present = op == KV_OP_SOFT_COMPACT ? m->next_state.key_revision : 0;

    if (op == KV_OP_COMPACT && revision > m->next_state.forgotten && revision < m->revision)
        m->next_state.forgotten = revision;
    if (revision <= m->next_state.compacted)
        return KV_OUTCOME_COMPACTED;
    if (revision >= m->revision || (present != 0 && revision > present))
        return KV_OUTCOME_FUTURE;
    m->next_state.compacted = revision;
    machine__raise_key_revision(m, revision);
    return KV_OUTCOME_SUCCEEDED;
}

/* Until the first ADVANCE, headers name the revision of any entry, and they must not fall.  A later
 * one goes to its own revision, so that concurrent ones of other nodes have no effect. */
static void advance(struct kv_machine *m, uint64_t least)
{
    if (m->next_state.key_revision == 0)
        m->next_state.key_revision = max_u64(least, m->revision - 1);
    else if (m->next_state.key_revision < least)
        m->next_state.key_revision = m->revision;
}

static void count_downtime(struct kv_state *state, struct dkv_slice payload)
{
    state->downtime_ms = max_u64(state->downtime_ms, kv_downtime_decode(payload, &state->readings));
    state->readings.ttl_clock_ms = kv_state_ttl_clock_ms(state);
}

static int carry_out_v3(struct kv_machine *m, const struct kv_command *command,
                        struct kv_result *result_out)
{
    *result_out = (struct kv_result){.outcome = KV_OUTCOME_SUCCEEDED, .revision = m->revision};
    switch (command->op) {
    case KV_OP_TXN:
        return machine__carry_out_txn(m, command->payload, result_out);
    case KV_OP_TICK:
        m->next_state.clock_ms =
            machine__deadline_in(m, KV_CLOCK_LEASE, kv_tick_elapsed_ms(command));
        return DKV_OK;
    case KV_OP_DOWNTIME:
        count_downtime(&m->next_state, command->payload);
        return DKV_OK;
    case KV_OP_RENEW:
        return renew(m, command, &result_out->outcome);
    case KV_OP_SHORTEN:
    case KV_OP_CONVERT:
        return machine__change_old_leases(m, command, &result_out->outcome);
    case KV_OP_EXPIRE:
        return machine__expire(m, command, &result_out->outcome);
    case KV_OP_SWEEP:
        return machine__sweep(m, command, &result_out->outcome);
    case KV_OP_PURGE:
        m->next_state.purged = m->next_state.forgotten = m->next_state.compacted = m->revision;
        machine__raise_key_revision(m, m->revision);
        return DKV_OK;
    case KV_OP_ADVANCE:
        advance(m, min_u64(get_u64(command->payload.data), m->revision));
        return DKV_OK;
    case KV_OP_COMPACT:
    case KV_OP_SOFT_COMPACT:
        result_out->outcome = compact(m, command->op, get_u64(command->payload.data));
        return DKV_OK;
    case KV_OP_RESTORE:
    case KV_OP_PUT:
    case KV_OP_DELETE:
        break;
    }
    return DKV_ECORRUPT;
}

/* A batch that is given again may have its entries at other addresses, so the name is copied. */
static struct kv_writer writer_of(struct kv_machine *m, const struct kv_command *command,
                                  unsigned version)
{
    if (version < KV_COMMAND_VERSION_5 && !m->next_state.needs_version_5)
        return (struct kv_writer){.kind = KV_WRITER_UNKNOWN};
    if (kv_op_ends_timers(command->op))
        return (struct kv_writer){.kind = KV_WRITER_EXPIRY};
    if (command->trailer.writer.len == 0)
        return (struct kv_writer){.kind = KV_WRITER_ANONYMOUS};
    return (struct kv_writer){KV_WRITER_NAMED,
                              kv_arena_copy(&m->overlay.arena, command->trailer.writer)};
}

static void note_time(struct kv_machine *m, const struct kv_trailer *trailer)
{
    struct machine_part *part = &m->part;
    size_t changes = part->changes.count;

    if (kv_state_take_time(&m->next_state, trailer))
        m->next_state.changed = m->revision;
    else if (changes == 0 || part->changes.at[changes - 1].revision != m->revision)
        return;
    ARRAY_PUSH(&part->periods,
               (struct kv_period){m->revision - 1, m->revision, kv_state_time_ms(&m->next_state)});
}

/* An entry that is resumed keeps its command, from which m->txn borrows. */
static int decode_once(struct kv_machine *m, const struct raft_entry *entry)
{
    int status;

    if (m->command.op != 0)
        return DKV_OK;
    status = kv_entry_decode(&m->decompressor, entry->data, entry->len, &m->command);
    budget_spend(&m->budget, m->decompressor.content.len);
    return status;
}

int machine__carry_out(struct kv_machine *m, const struct raft_entry *entry,
                       struct kv_result *result_out)
{
    unsigned version = kv_command_version(entry->data, entry->len);
    struct kv_command command;
    int status;

    if (entry->type != RAFT_ENTRY_DATA)
        return DKV_OK;
    status = decode_once(m, entry);
    if (status != DKV_OK)
        return status;
    command = m->command;
    m->version = version;
    m->ending.keys_passed = 0;
    m->source.expired_before_ms = kv_state_expired_before(&m->next_state);
    m->writer = writer_of(m, &command, version);
    if (command.op < KV_OP_TXN)
        status = carry_out_plain(m, &command, result_out);
    else if (command.op == KV_OP_TXN && !(m->store->caps & DKV_CAP_SCAN))
        status = DKV_ENOTSUP;
    else
        status = carry_out_v3(m, &command, result_out);
    if (status != DKV_OK)
        return status;
    machine__end_emptied_leases(m);
    if (version >= KV_COMMAND_VERSION_4)
        m->next_state.needs_version_4 = true;
    if (version >= KV_COMMAND_VERSION_5 && !m->next_state.needs_version_5) {
        m->next_state.needs_version_5 = true;
        m->next_state.version_5_since = m->revision;
        m->next_state.has_transactions = m->next_state.is_v2;
    }
    if (version >= KV_COMMAND_VERSION_6)
        m->next_state.needs_version_6 = true;
    if (version >= KV_COMMAND_VERSION_7 && m->next_state.version_7_since_ms == 0)
        m->next_state.version_7_since_ms = max_u64(m->next_state.clock_ms, 1);
    if (version >= KV_COMMAND_VERSION_8)
        m->next_state.needs_version_8 = true;
    if (version >= KV_COMMAND_VERSION_9)
        m->next_state.needs_version_9 = true;
    /* Entries of version 3 must replay to the state that their snapshots have. */
    if (!m->next_state.needs_version_4)
        m->next_state.large = 0;
    /* A state of version 1 does not say when it last changed, so this entry stands for that. */
    if ((command.op >= KV_OP_TXN || m->next_state.needs_version_4) && !m->next_state.is_v2) {
        m->next_state.is_v2 = true;
        m->next_state.changed = m->revision;
    }
    note_time(m, &command.trailer);
    m->next_state.has_transactions =
        m->next_state.has_time && (m->next_state.has_transactions || command.op == KV_OP_TXN);
    dkv_assert(kv_state_loaded_leases(&m->next_state) == m->leases.leases.count);
    dkv_assert(m->next_state.attachments == m->leases.members.count);
    return DKV_OK;
}
