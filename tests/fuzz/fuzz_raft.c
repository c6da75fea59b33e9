/* Any bytes as the life of one node: messages from its peers with any content, ticks, proposals, changes of
 * members, restarts, and the answers of its driver in any order.  The core must not end the process, what is
 * committed stays committed, and the node can start again from all that it has written.
 *
 * A message is plausible unless the input changes it.  Else almost no input would win an election, because
 * a reply has to repeat the random number of its request. */
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/blob.h"
#include "dkv/types.h"
#include "raft/raft.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { SELF = 1, NODES = 5, ENTRIES_MAX = 8, LOG_MAX = 512, T_US = 100000 };

/* What the core has handed to its log. */
struct disk {
    struct raft_hard_state hard;
    raft_index base;
    raft_term base_term;
    struct raft_members members; /* in force at base */
    struct raft_entry entries[LOG_MAX];
    uint32_t count;
};

struct life {
    const uint8_t *at, *end;
    struct raft *raft;
    struct raft_status status; /* before the current act */
    struct disk disk;
    uint64_t now_us;
    struct since_start {
        uint64_t ticket;
        raft_index applying, installing, commit;
        uint64_t seq, read_seq; /* the last ones that were sent */
        bool is_called_whole;   /* since the last ticket; then the vote goes to the leader */
        struct raft_want_fetch fetch[NODES + 1];
    } run;
};

/* --- the input --- */

static uint8_t next(struct life *l)
{
    return l->at < l->end ? *l->at++ : 0;
}

/* Mostly near a number that makes sense; sometimes small, at the limit, or anything. */
static uint64_t near(struct life *l, uint64_t sensible)
{
    uint8_t byte = next(l);
    uint64_t wide = 0;

    if (byte < 192)
        return byte % 16 < 8 ? sensible + byte % 8 : sensible - byte % 8;
    if (byte < 240)
        return byte - 192u;
    if (byte < 250)
        return RAFT_NUMBER_MAX + byte - 248;
    for (int i = 0; i < 8; i++)
        wide = wide << 8 | next(l);
    return wide;
}

/* Each call takes one bit of `changed`. */
static uint64_t field(struct life *l, uint8_t *changed, uint64_t sensible)
{
    bool is_changed = (*changed & 1) != 0;

    *changed >>= 1;
    return is_changed ? near(l, sensible) : sensible;
}

static raft_id any_node(struct life *l)
{
    return 1 + (next(l) + 1u) % NODES;
}

/* Three bits of flags for each node.  Zeros give three voters. */
static void any_members(struct life *l, struct raft_members *members)
{
    unsigned bits = next(l);

    bits = (bits | (unsigned)next(l) << 8) ^ 0111u;
    members->count = 0;
    for (raft_id id = 1; id <= NODES; id++, bits >>= 3)
        (void)raft_members_set(members, id, bits & 7, NULL, 0);
}

/* The caller gives the owner back. */
static struct raft_entry any_entry(struct life *l, raft_index index, raft_term term)
{
    static struct raft_members members;
    uint8_t how = next(l);
    struct raft_entry entry = {.index = index, .type = (how + 1u) % 4, .len = how >> 3};

    entry.term = (how & 4) != 0 ? near(l, term) : term;
    if (entry.type == RAFT_ENTRY_CONFIG) {
        any_members(l, &members);
        entry.len = (uint32_t)raft_members_size(&members);
    }
    if (entry.len == 0)
        return entry;
    entry.owner = blob_try(entry.len);
    entry.data = memset(entry.owner->bytes, 'x', entry.len);
    if (entry.type == RAFT_ENTRY_CONFIG)
        (void)raft_members_encode(&members, entry.owner->bytes);
    return entry;
}

static int step(struct life *l, struct raft_event event)
{
    event.now_us = l->now_us;
    return raft_step(l->raft, &event);
}

/* --- the disk --- */

static void disk_truncate(struct disk *d, raft_index from)
{
    dkv_assert(from > d->base);
    while (d->base + d->count >= from)
        blob_unref(d->entries[--d->count].owner);
}

static void disk_begin_after(struct disk *d, const struct raft_install *base, uint32_t dropped)
{
    dkv_assert(dropped <= d->count);
    for (uint32_t i = 0; i < dropped; i++)
        blob_unref(d->entries[i].owner);
    d->count -= dropped;
    memmove(d->entries, d->entries + dropped, d->count * sizeof(d->entries[0]));
    d->base = base->index;
    d->base_term = base->term;
    d->members = *base->members;
}

static void disk_write(struct life *l, const struct raft_output *out)
{
    struct disk *d = &l->disk;

    dkv_assert(out->hard.term >= d->hard.term);
    dkv_assert(out->hard.term > d->hard.term || d->hard.vote == 0 ||
               out->hard.vote == d->hard.vote || l->run.is_called_whole);
    if (out->hard_changed)
        d->hard = out->hard;
    if (out->truncate_from != 0) {
        dkv_assert(out->truncate_from > l->run.commit);
        disk_truncate(d, out->truncate_from);
    }
    for (uint32_t i = 0; i < out->append_count; i++) {
        const struct raft_entry *entry = raft_entry_at(l->raft, out->append_first + i);

        dkv_assert(entry->index == d->base + d->count + 1 && d->count < LOG_MAX);
        dkv_assert(entry->term >= (d->count > 0 ? d->entries[d->count - 1].term : d->base_term));
        d->entries[d->count++] = *entry;
        if (entry->owner != NULL)
            blob_ref(entry->owner);
    }
    l->run.ticket = out->ticket;
    l->run.is_called_whole = false;
}

/* --- what the core asks for --- */

static void check_entry(const struct disk *d, const struct raft_entry *entry, raft_index index)
{
    dkv_assert(entry != NULL && entry->index == index);
    dkv_assert(index <= d->base + d->count);
    dkv_assert(index <= d->base || entry->term == d->entries[index - d->base - 1].term);
}

static void note_message(struct life *l, const struct raft_message *m)
{
    dkv_assert(m->from == SELF && m->to != SELF && m->to != 0);
    for (uint32_t i = 0; i < m->count; i++)
        check_entry(&l->disk, raft_message_entry(l->raft, m, i), m->index + 1 + i);
    if (m->seq != 0)
        l->run.seq = m->seq;
    if (m->read_seq != 0)
        l->run.read_seq = m->read_seq;
}

static void look(struct life *l)
{
    struct raft_output out;

    raft_poll(l->raft, &out);
    if (out.fatal)
        return;
    if (out.ticket != 0)
        disk_write(l, &out);
    if (out.install != NULL) {
        dkv_assert(out.install->index > l->run.commit);
        disk_begin_after(&l->disk, out.install, l->disk.count);
        l->run.installing = out.install->index;
    }
    dkv_assert(out.commit >= l->run.commit && out.apply_last <= out.commit);
    l->run.commit = out.commit;
    for (raft_index i = out.apply_first; i != 0 && i <= out.apply_last; i++) {
        check_entry(&l->disk, raft_entry_at(l->raft, i), i);
        l->run.applying = i;
    }
    for (uint32_t i = 0; i < out.messages_count; i++)
        note_message(l, &out.messages[i]);
    for (uint32_t i = 0; i < out.want_fetch_count; i++)
        l->run.fetch[out.want_fetch[i].peer] = out.want_fetch[i];
}

/* --- what peers do --- */

static void receive(struct life *l)
{
    struct raft_entry entries[ENTRIES_MAX];
    struct raft_message m = {.type = next(l) % 13u, .to = SELF, .entries = entries};
    uint8_t changed = next(l);

    m.from = any_node(l);
    m.flags = next(l);
    l->run.is_called_whole |= m.type == RAFT_MSG_HEARTBEAT && (m.flags & RAFT_WHOLE) != 0;
    m.term = field(l, &changed, l->status.hard.term + (m.type <= RAFT_MSG_VOTE));
    m.index = field(l, &changed, l->status.last);
    m.log_term = field(l, &changed, raft_term_at(l->raft, m.index));
    m.hint_index = field(l, &changed, l->status.compacted);
    m.commit = field(l, &changed, l->status.last);
    m.read_seq = field(l, &changed, l->run.read_seq);
    m.seq = field(l, &changed, l->run.seq);
    m.promise_us = field(l, &changed, raft_promise_us(T_US));
    m.count = m.type == RAFT_MSG_APPEND ? next(l) % (ENTRIES_MAX + 1u) : 0;
    for (uint32_t i = 0; i < m.count; i++)
        entries[i] = any_entry(l, m.index + 1 + i, m.term);
    (void)step(l, (struct raft_event){.type = RAFT_RECEIVE, .message = &m});
    for (uint32_t i = 0; i < m.count; i++)
        blob_unref(entries[i].owner);
}

static void receive_snapshot(struct life *l)
{
    static struct raft_members members;
    uint8_t changed = next(l);
    struct raft_event event = {.type =
                                   changed < 128 ? RAFT_SNAPSHOT_RECEIVED : RAFT_SNAPSHOT_CHUNK};

    event.snapshot.from = any_node(l);
    event.snapshot.term = field(l, &changed, l->status.hard.term);
    event.snapshot.snapshot_index = field(l, &changed, l->status.last + 1);
    event.snapshot.snapshot_term = field(l, &changed, event.snapshot.term);
    event.snapshot.members = &members;
    any_members(l, &members);
    (void)step(l, event);
}

static void remember(struct life *l)
{
    struct raft_event event = {.type = RAFT_REMEMBERED};

    event.remembered.term = near(l, l->status.hard.term);
    event.remembered.index = near(l, l->status.last);
    event.remembered.log_term = near(l, l->status.hard.term);
    (void)step(l, event);
}

static void disconnect(struct life *l)
{
    (void)step(l, (struct raft_event){.type = RAFT_UNREACHABLE, .peer = any_node(l)});
}

/* --- what clients and operators do --- */

static void propose(struct life *l)
{
    struct blob *bytes = blob_try(1u + next(l));
    struct raft_payload payload = {memset(bytes->bytes, 'x', bytes->len), bytes->len, bytes};
    raft_index first;
    raft_term term;

    (void)step(l,
               (struct raft_event){.type = RAFT_PROPOSE, .propose = {&payload, 1, &first, &term}});
    blob_unref(bytes);
}

static void ask_to_read(struct life *l)
{
    (void)step(l, (struct raft_event){.type = RAFT_READ});
}

static void transfer(struct life *l)
{
    (void)step(l, (struct raft_event){.type = RAFT_TRANSFER, .transfer.target = near(l, 0)});
}

static void campaign(struct life *l)
{
    (void)step(l, (struct raft_event){.type = RAFT_CAMPAIGN});
}

static void change_members(struct life *l)
{
    struct raft_change changes[NODES] = {{0}};
    uint32_t count = 1u + next(l) % NODES;

    for (uint32_t i = 0; i < count; i++) {
        changes[i].id = any_node(l);
        changes[i].to = next(l) % (RAFT_CHANGE_INFO + 1u);
    }
    (void)step(l, (struct raft_event){.type = RAFT_CHANGE,
                                      .change = {.changes = changes, .count = count}});
}

/* --- what the driver does --- */

static void tick(struct life *l)
{
    uint64_t steps = next(l);

    l->now_us += steps * T_US / 32;
    if (steps % 8 == 5)
        (void)step(l, (struct raft_event){.type = RAFT_PAUSED});
    if (raft_deadline_us(l->raft) <= l->now_us)
        (void)step(l, (struct raft_event){.type = RAFT_TICK});
}

static void persist(struct life *l)
{
    uint8_t how = next(l);

    (void)step(l, (struct raft_event){.type = how < 192 ? RAFT_PERSISTED : RAFT_VOTE_PERSISTED,
                                      .ticket = l->run.ticket - how % 3u});
}

static void apply(struct life *l)
{
    (void)step(l, (struct raft_event){.type = RAFT_APPLIED, .index = l->run.applying});
}

static void fetch(struct life *l)
{
    struct raft_want_fetch *want = &l->run.fetch[any_node(l)];
    struct raft_event event = {.type = RAFT_FETCHED, .fetched = {want->peer, want->first, NULL, 0}};
    raft_index skipped = want->first - l->disk.base - 1;
    uint32_t most = next(l);

    if (want->peer == 0)
        return;
    if (skipped < l->disk.count) {
        event.fetched.entries = &l->disk.entries[skipped];
        while (event.fetched.count < most && skipped + event.fetched.count < l->disk.count &&
               want->first + event.fetched.count <= want->last)
            event.fetched.count++;
    }
    *want = (struct raft_want_fetch){0};
    (void)step(l, event);
}

static void compact(struct life *l)
{
    struct raft_install base = {.index = l->status.applied - next(l) % 4u};
    struct raft_event event = {.type = RAFT_COMPACTED};

    for (raft_id id = 1; id <= NODES; id++) {
        if (l->run.fetch[id].peer != 0 && l->run.fetch[id].first <= base.index)
            return;
    }
    event.compacted.index = base.index;
    event.compacted.term = base.term = raft_term_at(l->raft, base.index);
    if (step(l, event) != DKV_OK || base.index <= l->disk.base)
        return;
    base.members = raft_members_at(l->raft, base.index);
    disk_begin_after(&l->disk, &base, (uint32_t)(base.index - l->disk.base));
}

static void install(struct life *l)
{
    uint32_t type = next(l) % 2 == 0 ? RAFT_SNAPSHOT_INSTALLED : RAFT_SNAPSHOT_STORED;

    (void)step(l, (struct raft_event){.type = type, .index = l->run.installing});
}

static void send_snapshot(struct life *l)
{
    uint8_t how = next(l);

    (void)step(l,
               (struct raft_event){.type = how < 128 ? RAFT_SNAPSHOT_SENT : RAFT_SNAPSHOT_STARTED,
                                   .sent = {any_node(l), l->status.applied, how % 2 == 0}});
    dkv_assert(raft_retain_from(l->raft) <= l->status.applied + 1);
}

static void damage(struct life *l)
{
    static const uint32_t types[] = {RAFT_DAMAGED, RAFT_ABANDON, RAFT_STATE_LOST, RAFT_RESTORED};
    struct raft_event event = {.type = types[next(l) % 4]};
    raft_index index = near(l, l->status.commit);

    if (event.type != RAFT_DAMAGED)
        event.index = index;
    else if (index > l->status.compacted && index <= l->status.durable)
        event.damaged.first = event.damaged.last = index;
    (void)step(l, event);
}

/* Small limits are reached by short inputs. */
static struct raft_config any_config(struct life *l)
{
    uint8_t how = next(l);

    return (struct raft_config){.self = SELF,
                                .seed = ++l->now_us,
                                .election_timeout_us = T_US,
                                .lease_reads = (how & 1) != 0,
                                .fast_failover = (how & 2) != 0,
                                .batch_delay_us = how & 2u ? T_US / 50 : 0,
                                .read_hedge_us = how & 2u ? T_US / 50 : 0,
                                .reads_max = how & 4u,
                                .msg_bytes_max = how & 8u,
                                .apply_bytes_max = how & 16u,
                                .ring_bytes_max = how & 32u,
                                .inflight_bytes_max = how & 64u,
                                .uncommitted_bytes_max = how & 128u};
}

static void restart(struct life *l)
{
    static struct raft_run runs[LOG_MAX];
    static struct raft_entry configs[LOG_MAX];
    const struct disk *d = &l->disk;
    struct raft_config config = any_config(l);
    struct raft_start s = {
        .hard = d->hard, .members = &d->members, .runs = runs, .configs = configs};

    s.snapshot_index = s.log_prev_index = s.applied_index = d->base;
    s.snapshot_term = s.log_prev_term = d->base_term;
    s.last_index = d->base + d->count;
    for (const struct raft_entry *e = d->entries; e < d->entries + d->count; e++) {
        if (e == d->entries || e->term != e[-1].term)
            runs[s.runs_count++] = (struct raft_run){e->index, e->term};
        if (e->type == RAFT_ENTRY_CONFIG)
            configs[s.configs_count++] = *e;
    }
    raft_free(&l->raft);
    l->raft = raft_new(&config);
    l->run = (struct since_start){.commit = d->base};
    dkv_assert(step(l, (struct raft_event){.type = RAFT_START, .start = s}) == DKV_OK);
}

/* The corpus depends on these numbers.  All higher ones, up to 31, receive a message. */
static void (*const acts[])(struct life *) = {
    tick,       persist,          apply,   propose,        ask_to_read, transfer, campaign,
    disconnect, receive_snapshot, install, change_members, fetch,       compact,  send_snapshot,
    remember,   damage,           restart};

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct life l;

    l = (struct life){.at = data, .end = data + size, .now_us = 1000};
    any_members(&l, &l.disk.members);
    if (raft_members_check(&l.disk.members) != DKV_OK)
        return 0;
    restart(&l);
    while (l.at < l.end && l.status.last - l.status.compacted < LOG_MAX / 2) {
        uint8_t what = next(&l);

        raft_status(l.raft, &l.status);
        (what % 32u < sizeof(acts) / sizeof(acts[0]) ? acts[what % 32] : receive)(&l);
        if (what < 192)
            look(&l);
        if (what < 64) { /* a fast disk */
            (void)step(&l, (struct raft_event){.type = RAFT_PERSISTED, .ticket = l.run.ticket});
            look(&l);
        }
    }
    look(&l);
    restart(&l);
    raft_free(&l.raft);
    disk_truncate(&l.disk, l.disk.base + 1);
    return 0;
}
