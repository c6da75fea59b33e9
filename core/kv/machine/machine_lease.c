/* The records of leases: their own, their attachments, and their places in the queue.
 *
 * An inline lease is read into the overlay when an entry needs it.  All others are in the table.
 * Both kinds are written through the overlay, because a lease can change its kind within a part. */
#include <stdlib.h>

#include "base/assert.h"
#include "base/codec.h"
#include "kv/machine/machine_private.h"

/* --- lookups --- */

static struct overlay_item *touch_lease(struct kv_machine *m, uint64_t id)
{
    uint8_t name[KV_LEASE_KEY_BYTES];

    return overlay_touch(&m->overlay, kv_lease_key(name, id));
}

static void fill_from_table(struct kv_machine *m, struct overlay_item *item,
                            const struct kv_lease_entry *entry)
{
    uint8_t value[KV_LEASE_VALUE_BYTES_MAX], stored[KV_RECORD_HEADER_BYTES + sizeof(value)];
    const struct kv_record record = {.changes = entry->changes,
                                     .create_revision = entry->create_revision,
                                     .revision = entry->revision,
                                     .value = kv_lease_encode(value, &entry->lease)};
    int status = overlay_fill(&m->overlay, item, kv_record_encode(stored, &record), false);

    dkv_assert(status == DKV_OK);
}

/* A lease that the overlay does not know is in the table, or does not exist. */
static struct overlay_item *item_of(struct kv_machine *m, uint64_t id)
{
    struct overlay_item *item = touch_lease(m, id);
    const struct kv_lease_entry *entry =
        item->state != OVERLAY_KNOWN ? kv_lease_table_find(&m->leases, id) : NULL;

    if (entry != NULL)
        fill_from_table(m, item, entry);
    item->state = OVERLAY_KNOWN;
    return item;
}

const struct kv_record *machine__lease_record(struct kv_machine *m, uint64_t id)
{
    const struct overlay_item *item = item_of(m, id);

    dkv_assert(item->exists);
    return &item->record;
}

int machine__read_lease(struct kv_machine *m, uint64_t id)
{
    uint8_t name[KV_LEASE_KEY_BYTES];
    struct overlay_item *item;
    struct kv_lease lease;
    int status;

    if (!m->next_state.needs_version_9 || kv_lease_table_find(&m->leases, id) != NULL)
        return DKV_OK;
    status = machine__read(m, kv_lease_key(name, id), &item);
    if (status != DKV_OK || !item->exists)
        return status;
    return kv_lease_decode(item->key, item->record.value, &lease) == DKV_OK && lease.key.len > 0
               ? DKV_OK
               : KV_EDAMAGED;
}

bool machine__find_lease(struct kv_machine *m, uint64_t id, struct machine_lease *found_out)
{
    const struct overlay_item *item;

    found_out->entry = kv_lease_table_find(&m->leases, id);
    if (found_out->entry != NULL) {
        found_out->lease = found_out->entry->lease;
        return true;
    }
    if (m->next_state.inline_leases == 0)
        return false;
    item = touch_lease(m, id);
    dkv_assert(item->state == OVERLAY_KNOWN);
    return item->exists &&
           kv_lease_decode(item->key, item->record.value, &found_out->lease) == DKV_OK;
}

struct overlay_item *machine__inline_key(struct kv_machine *m, const struct kv_lease *lease)
{
    struct overlay_item *item = machine__item(m, lease->key);

    return item->exists && item->record.lease == lease->id ? item : NULL;
}

struct machine_lease_size machine__lease_size(struct kv_machine *m,
                                              const struct machine_lease *found)
{
    const struct overlay_item *item;

    if (found->entry != NULL)
        return (struct machine_lease_size){found->entry->key_count, found->entry->bytes};
    item = machine__inline_key(m, &found->lease);
    if (item == NULL)
        return (struct machine_lease_size){0, 0};
    return (struct machine_lease_size){1, kv_change_size(item->key, &item->record)};
}

/* --- the queue --- */

static void enqueue(struct kv_machine *m, const struct kv_lease *lease)
{
    uint64_t *first_ms = &m->next_state.first_deadline_ms;
    uint8_t name[KV_QUEUE_KEY_BYTES];

    if (lease->clock != KV_CLOCK_TTL)
        return;
    (void)machine__put_unread(
        m, kv_queue_key(name, (struct kv_queued){lease->deadline_ms, lease->id}), KV_QUEUE_RECORD);
    if (*first_ms == 0 || lease->deadline_ms < *first_ms)
        *first_ms = lease->deadline_ms;
}

static void dequeue(struct kv_machine *m, const struct kv_lease *lease)
{
    uint8_t name[KV_QUEUE_KEY_BYTES], stored[KV_RECORD_HEADER_BYTES];
    struct dkv_slice key;

    if (lease->clock != KV_CLOCK_TTL)
        return;
    key = kv_queue_key(name, (struct kv_queued){lease->deadline_ms, lease->id});
    machine__delete_unread(m, key, sizeof(stored),
                           kv_digest_of(key, kv_record_encode(stored, &KV_QUEUE_RECORD)));
}

/* --- the lease's own record --- */

/* Writes the next version of the record, and brings the table in step.  Gives its item. */
static struct overlay_item *write_lease(struct kv_machine *m, const struct kv_lease *lease)
{
    struct overlay_item *item = item_of(m, lease->id);
    uint8_t value[KV_LEASE_VALUE_BYTES_MAX];
    const struct kv_record record = {.changes = item->exists ? item->record.changes + 1 : 1,
                                     .create_revision =
                                         item->exists ? item->record.create_revision : m->revision,
                                     .revision = m->revision,
                                     .value = kv_lease_encode(value, lease)};
    struct kv_lease_entry *entry;

    machine__write(m, item, &record);
    if (lease->key.len > 0)
        return item;
    entry = kv_lease_table_find(&m->leases, lease->id);
    if (entry == NULL)
        entry = kv_lease_table_add(&m->leases, lease);
    entry->lease.deadline_ms = lease->deadline_ms;
    entry->lease.clock = lease->clock;
    entry->lease.use = lease->use;
    entry->changes = record.changes;
    entry->create_revision = record.create_revision;
    entry->revision = record.revision;
    return item;
}

void machine__grant(struct kv_machine *m, const struct kv_lease *lease)
{
    const struct overlay_item *item = write_lease(m, lease);

    machine__add_change(m, item->key, NULL, &item->record);
    enqueue(m, lease);
    if (lease->clock != KV_CLOCK_TTL)
        machine__report_lease(m, lease);
    m->next_state.leases++;
    m->next_state.inline_leases += lease->key.len > 0;
    m->next_state.undecided_leases += lease->clock == KV_CLOCK_UNDECIDED;
}

void machine__set_deadline(struct kv_machine *m, const struct machine_lease *found,
                           uint64_t deadline_ms)
{
    struct kv_lease lease = found->lease;

    dequeue(m, &lease);
    lease.deadline_ms = deadline_ms;
    (void)write_lease(m, &lease);
    enqueue(m, &lease);
    machine__report_lease(m, &lease);
}

/* --- attachments --- */

static void attach(struct kv_machine *m, struct kv_lease_entry *entry, struct dkv_slice key,
                   uint32_t size)
{
    uint8_t name[KV_ATTACHMENT_KEY_BYTES_MAX], value[sizeof(size)];
    const struct kv_record record = {.changes = 1,
                                     .create_revision = m->revision,
                                     .revision = m->revision,
                                     .value = {value, sizeof(value)}};

    put_u32(value, size);
    kv_lease_table_attach(&m->leases, entry, key, size)->digest =
        machine__put_unread(m, kv_attachment_key(name, entry->lease.id, key), record);
    m->next_state.attachments++;
}

static void detach(struct kv_machine *m, struct kv_lease_member *member)
{
    const struct kv_lease *lease = &member->entry->lease;
    uint8_t name[KV_ATTACHMENT_KEY_BYTES_MAX];

    dkv_assert(m->next_state.attachments > 0);
    if (lease->ends_when_empty)
        ARRAY_PUSH(&m->emptied, lease->id);
    machine__delete_unread(m, kv_attachment_key(name, lease->id, kv_lease_member_key(member)),
                           KV_RECORD_HEADER_BYTES + sizeof(member->size), member->digest);
    kv_lease_table_detach(&m->leases, member);
    m->next_state.attachments--;
}

/* An inline lease is about to get a second key. */
static struct kv_lease_entry *move_to_table(struct kv_machine *m, struct kv_lease lease)
{
    const struct overlay_item *item = machine__inline_key(m, &lease);
    struct kv_lease_entry *entry;

    lease.key.len = 0;
    (void)write_lease(m, &lease);
    m->next_state.inline_leases--;
    entry = kv_lease_table_find(&m->leases, lease.id);
    if (item != NULL && kv_lease_table_find_key(&m->leases, item->key) == NULL)
        attach(m, entry, item->key, (uint32_t)kv_change_size(item->key, &item->record));
    return entry;
}

void machine__move_key(struct kv_machine *m, const struct overlay_item *item,
                       const struct kv_record *record)
{
    uint64_t from = item->exists ? item->record.lease : 0, to = record != NULL ? record->lease : 0;
    uint32_t size = to != 0 ? (uint32_t)kv_change_size(item->key, record) : 0;
    struct kv_lease_member *member = NULL;
    struct machine_lease found;

    if ((from != 0 || to != 0) && m->next_state.attachments > 0)
        member = kv_lease_table_find_key(&m->leases, item->key);
    if (member != NULL && member->entry->lease.id == to && member->size == size)
        return;
    if (member != NULL)
        detach(m, member);
    else if (from != 0 && from != to && m->next_state.inline_leases > 0)
        ARRAY_PUSH(&m->emptied, from);
    /* Only a restored key can name a lease that does not exist, and a put may keep that name. */
    if (to == 0 || !machine__find_lease(m, to, &found))
        return;
    if (found.entry == NULL && kv_key_compare(found.lease.key, item->key) != 0)
        found.entry = move_to_table(m, found.lease);
    if (found.entry != NULL)
        attach(m, found.entry, item->key, size);
}

void machine__decide_clock(struct kv_machine *m, struct kv_lease_entry *entry)
{
    struct kv_lease lease = entry->lease;
    struct kv_lease_member *member = NULL;

    dkv_assert(lease.clock == KV_CLOCK_UNDECIDED && m->next_state.undecided_leases > 0);
    lease.use = machine__use_by_keys(m, entry);
    lease.clock = lease.use == KV_LEASE_HELD ? KV_CLOCK_LEASE : KV_CLOCK_TTL;
    if (lease.clock == KV_CLOCK_TTL && entry->key_count == 1) {
        member = kv_lease_member_at(entry->keys.next);
        lease.key = kv_lease_member_key(member);
    }
    (void)write_lease(m, &lease);
    enqueue(m, &lease);
    machine__report_lease(m, &lease);
    m->next_state.undecided_leases--;
    if (member == NULL)
        return;
    detach(m, member);
    kv_lease_table_remove(&m->leases, entry);
    m->next_state.inline_leases++;
}

/* --- the end --- */

static int compare_keys(const void *a, const void *b)
{
    return kv_key_compare(*(const struct dkv_slice *)a, *(const struct dkv_slice *)b);
}

/* They are sorted so that watchers see the same order on every node. */
static void sort_keys_of(struct kv_machine *m, const struct kv_lease_entry *entry)
{
    size_t count = entry->key_count, i = 0;
    struct dkv_slice *keys;

    buf_reset(&m->scratch);
    keys = (void *)buf_reserve(&m->scratch, count * sizeof(*keys));
    for (struct list *at = entry->keys.next; at != &entry->keys; at = at->next)
        keys[i++] = kv_lease_member_key(kv_lease_member_at(at));
    dkv_assert(i == count);
    qsort(keys, count, sizeof(*keys), compare_keys);
    m->ending.keys_sorted = count;
}

static int delete_keys_of(struct kv_machine *m, const struct kv_lease_entry *entry)
{
    if (m->ending.keys_sorted == 0 && entry->key_count > 0)
        sort_keys_of(m, entry);
    for (size_t i = m->ending.keys_sorted - entry->key_count; i < m->ending.keys_sorted; i++) {
        const struct dkv_slice *keys = (const void *)m->scratch.data;
        struct overlay_item *item;

        if (budget_is_spent(&m->budget))
            return KV_EYIELD;
        item = machine__item(m, keys[i]);
        if (item->exists && item->record.lease == entry->lease.id)
            machine__write(m, item, NULL);
        else
            detach(m, kv_lease_table_find_key(&m->leases, item->key));
    }
    m->ending.keys_sorted = 0;
    return DKV_OK;
}

static void forget_lease(struct kv_machine *m, const struct machine_lease *found)
{
    const struct kv_lease *lease = &found->lease;
    struct kv_state *state = &m->next_state;
    bool has_expired = state->needs_version_9 && lease->clock != KV_CLOCK_LEASE &&
                       lease->deadline_ms < kv_state_ttl_clock_ms(state);

    dkv_assert(state->leases > 0);
    machine__report(m, &(struct kv_deadline){.timer = kv_timer_of_lease(lease->id),
                                             .has_expired = has_expired});
    state->undecided_leases -= lease->clock == KV_CLOCK_UNDECIDED;
    if (found->entry != NULL)
        kv_lease_table_remove(&m->leases, found->entry);
    else
        state->inline_leases--;
    if (--state->leases == 0)
        state->first_deadline_ms = 0;
}

int machine__end_lease(struct kv_machine *m, const struct machine_lease *found)
{
    struct overlay_item *item = found->entry == NULL ? machine__inline_key(m, &found->lease) : NULL;

    if (item != NULL && budget_is_spent(&m->budget))
        return KV_EYIELD;
    if (item != NULL)
        machine__write(m, item, NULL);
    if (found->entry != NULL && delete_keys_of(m, found->entry) != DKV_OK)
        return KV_EYIELD;
    item = item_of(m, found->lease.id);
    machine__add_change(m, item->key, &item->record, NULL);
    machine__write(m, item, NULL);
    dequeue(m, &found->lease);
    forget_lease(m, found);
    return DKV_OK;
}

void machine__end_emptied_leases(struct kv_machine *m)
{
    for (size_t i = 0; i < m->emptied.count; i++) {
        struct machine_lease found;

        if (machine__find_lease(m, m->emptied.at[i], &found) && found.lease.ends_when_empty &&
            machine__lease_size(m, &found).keys == 0)
            (void)machine__end_lease(m, &found);
    }
    m->emptied.count = 0;
}
