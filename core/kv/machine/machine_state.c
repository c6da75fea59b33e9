/* Reads what the machine keeps in memory, at the start and after a restore: its state, the leases
 * that are not inline, the deadlines of receipts, and the tokens. */
#include "base/assert.h"
#include "base/error.h"
#include "base/list.h"
#include "kv/machine/machine_private.h"

enum { PIECE_RECORDS = 4096 };

static const uint8_t tokens_key[] = {KV_SPACE_OWN, 0, 'a', 'c', 'c', 'e', 's', 's'};

/* --- what is read --- */

static int state_emit(struct dkv_read *read, struct dkv_slice key, struct dkv_slice value)
{
    struct kv_machine *m = container_of(read, struct kv_machine, load.get.read);

    (void)key;
    m->load.status = kv_state_decode(value, &m->config.home, &m->load.state);
    m->load.counts.leases = m->load.counts.inline_leases = m->load.state.inline_leases;
    return 0;
}

static int tokens_emit(struct dkv_read *read, struct dkv_slice key, struct dkv_slice value)
{
    struct kv_machine *m = container_of(read, struct kv_machine, load.get.read);
    struct kv_record record;

    (void)key;
    m->load.status = kv_record_decode(value, &record);
    if (m->load.status == DKV_OK)
        m->config.tokens(m->config.tokens_ctx, record.revision, record.value);
    return 0;
}

static bool take_lease(struct kv_machine *m, const struct kv_lease *lease,
                       const struct kv_record *record)
{
    struct kv_lease_entry *entry;

    if (lease->key.len > 0)
        return true;
    if (record->revision == 0 || kv_lease_table_find(&m->leases, lease->id) != NULL)
        return false;
    entry = kv_lease_table_add(&m->leases, lease);
    entry->changes = record->changes;
    entry->create_revision = record->create_revision;
    entry->revision = record->revision;
    if (lease->clock != KV_CLOCK_TTL)
        machine__report_lease(m, lease);
    m->load.state.undecided_leases += lease->clock == KV_CLOCK_UNDECIDED;
    m->load.counts.leases++;
    return true;
}

static bool take_attachment(struct kv_machine *m, const struct kv_attachment *attachment,
                            struct kv_digest digest)
{
    struct kv_lease_entry *entry = kv_lease_table_find(&m->leases, attachment->lease);

    if (entry == NULL || kv_lease_table_find_key(&m->leases, attachment->key) != NULL)
        return false;
    kv_lease_table_attach(&m->leases, entry, attachment->key, attachment->size)->digest = digest;
    m->load.counts.attachments++;
    return true;
}

static bool take_record(struct kv_machine *m, struct dkv_slice key, struct dkv_slice stored)
{
    struct kv_record record;
    struct kv_lease lease;
    struct kv_attachment attachment;
    struct kv_receipt receipt;

    if (kv_record_decode(stored, &record) != DKV_OK)
        return false;
    if (kv_lease_decode(key, record.value, &lease) == DKV_OK)
        return take_lease(m, &lease, &record);
    if (kv_attachment_decode(key, record.value, &attachment) == DKV_OK)
        return take_attachment(m, &attachment, kv_digest_of(key, stored));
    if (kv_receipt_decode(key, record.value, &receipt) != DKV_OK)
        return false;
    machine__report(m, &(struct kv_deadline){.timer = kv_timer_of_receipt(receipt.name),
                                             .deadline_ms = receipt.deadline_ms});
    m->load.counts.receipts++;
    return true;
}

static int record_emit(struct dkv_read *read, struct dkv_slice key, struct dkv_slice value)
{
    struct kv_machine *m = container_of(read, struct kv_machine, load.scan.read);

    if (key.len == 0 ||
        !take_record(m, (struct dkv_slice){(const uint8_t *)key.data + 1, key.len - 1}, value))
        m->load.status = KV_EDAMAGED;
    if (++m->load.scanned == m->load.scan.limit)
        m->load.after = kv_arena_copy(&m->overlay.arena, key);
    return m->load.status != DKV_OK;
}

/* --- the steps; each gives a status, DKV_PENDING, or KV_EYIELD to be repeated --- */

enum step {
    STEP_CLEAR,
    STEP_STATE,
    STEP_LEASES,
    STEP_ATTACHMENTS,
    STEP_RECEIPTS,
    STEP_TOKENS,
    STEP_COUNT
};

static void get_done(struct dkv_op *op, int status);
static void scan_done(struct dkv_op *op, int status);

static int get(struct kv_machine *m, struct dkv_slice key,
               int (*emit)(struct dkv_read *read, struct dkv_slice key, struct dkv_slice value))
{
    m->load.get = (struct dkv_get){.read = {.op = {.done = get_done}, .emit = emit}, .key = key};
    return m->store->ops->get(m->reader, &m->load.get);
}

/* The first scan makes some storages build an index, so there is none without need. */
static int scan(struct kv_machine *m, const char *own_prefix, uint64_t expected)
{
    if (expected == 0)
        return DKV_OK;
    if (!(m->store->caps & DKV_CAP_SCAN))
        return DKV_ENOTSUP;
    m->load.scan = (struct dkv_scan){
        .read = {.op = {.done = scan_done}, .emit = record_emit},
        .prefix =
            overlay_stored_key(&m->overlay, (struct dkv_slice){own_prefix, KV_OWN_PREFIX_BYTES}),
        .after = m->load.after,
        .limit = m->config.yield != NULL && (m->store->caps & DKV_CAP_ORDERED) ? PIECE_RECORDS : 0,
    };
    m->load.scanned = 0;
    m->load.after.len = 0;
    return m->store->ops->scan(m->reader, &m->load.scan);
}

static int begin_step(struct kv_machine *m)
{
    const struct kv_state *state = &m->load.state;

    if (m->reader == NULL)
        return DKV_ECANCELED;
    if (m->load.step == STEP_CLEAR)
        return kv_lease_table_clear_step(&m->leases) ? DKV_OK : KV_EYIELD;
    /* Nothing was ever applied, so the storage has no state. */
    if (state->index == 0)
        return DKV_OK;
    switch (m->load.step) {
    case STEP_STATE:
        return get(m, kv_state_key(), state_emit);
    case STEP_LEASES:
        return scan(m, KV_LEASE_PREFIX, kv_state_loaded_leases(state));
    case STEP_ATTACHMENTS:
        return scan(m, KV_ATTACHMENT_PREFIX, state->attachments);
    case STEP_RECEIPTS:
        return scan(m, KV_RECEIPT_PREFIX, state->receipts);
    default:
        dkv_assert(m->load.step == STEP_TOKENS);
        return m->config.tokens == NULL
                   ? DKV_OK
                   : get(m, (struct dkv_slice){tokens_key, sizeof(tokens_key)}, tokens_emit);
    }
}

/* --- the whole --- */

static int load_failed(const struct kv_machine *m, int status, struct dkv_error *err)
{
    if (m->load.status == STATUS_EFOREIGN)
        return dkv_error_set(
            err, STATUS_EFOREIGN,
            "the storage belongs to another cluster.  Keep it, and put back or configure the one "
            "that belongs to this data directory");
    if (m->load.status == KV_EELSEWHERE)
        return dkv_error_set(
            err, STATUS_EFOREIGN,
            "the storage has the data of another data directory: of another cluster with the same "
            "names, or this node's former one.  Put that back if it is this node's, or keep the "
            "data and configure an empty storage (redis: another database; lmdb: another path)");
    if (m->load.status == DKV_ENOTSUP)
        return dkv_error_set(err, STATUS_EFOREIGN,
                             "the state in the storage has a format that this daemon does not "
                             "know.  Start the version of dkvd that wrote it");
    if (m->load.status == KV_EDAMAGED)
        return dkv_error_set(
            err, DKV_ECORRUPT,
            "a lease or a receipt in the storage is corrupted or missing at index %llu",
            (unsigned long long)m->load.state.index);
    if (m->load.step > STEP_STATE && m->load.step < STEP_TOKENS)
        return dkv_error_set(err, status, "scan the storage for leases and receipts: %s",
                             status_text(status));
    return dkv_error_set(err, status, "storage holds index %llu but no state of this daemon: %s",
                         (unsigned long long)m->load.state.index, status_text(status));
}

static int finish_load(struct kv_machine *m, int status)
{
    struct kv_load *request = m->load.request;

    m->load.request = NULL;
    if (status != DKV_OK)
        return load_failed(m, status, &request->err);
    m->state = m->load.state;
    kv_deadlines_fini(&m->deadlines);
    m->deadlines = m->next_deadlines;
    m->deadlines.replaces_all = true;
    m->next_deadlines = (struct kv_deadlines){0};
    machine__reset_history(m);
    return DKV_OK;
}

static int end_step(struct machine_load *load, int status)
{
    if (status == DKV_OK && load->status == DKV_OK && load->after.len > 0)
        return KV_EYIELD;
    if (load->step == STEP_TOKENS && status == DKV_ENOENT)
        status = DKV_OK;
    if (status == DKV_OK && load->step == STEP_RECEIPTS &&
        !kv_state_has_counts(&load->state, &load->counts))
        load->status = KV_EDAMAGED;
    return status != DKV_OK ? status : load->status;
}

/* Goes on from the status of the present step. */
static int continue_load(struct kv_machine *m, int status)
{
    while (status != DKV_PENDING) {
        status = end_step(&m->load, status);
        if (status == KV_EYIELD && m->config.yield != NULL) {
            m->config.yield(m->config.yield_ctx);
            break;
        }
        if (status != KV_EYIELD && (status != DKV_OK || ++m->load.step == STEP_COUNT))
            return finish_load(m, status);
        status = begin_step(m);
    }
    return DKV_PENDING;
}

static void step_done(struct kv_machine *m, int status)
{
    struct kv_load *request = m->load.request;

    status = continue_load(m, status);
    if (status != DKV_PENDING)
        request->done(request, status);
}

static void get_done(struct dkv_op *op, int status)
{
    step_done(container_of(op, struct kv_machine, load.get.read.op), status);
}

static void scan_done(struct dkv_op *op, int status)
{
    step_done(container_of(op, struct kv_machine, load.scan.read.op), status);
}

void machine__resume_load(struct kv_machine *m)
{
    step_done(m, begin_step(m));
}

int kv_machine_load(struct kv_machine *machine, struct kv_load *load)
{
    struct kv_machine *m = machine;
    struct dkv_index applied = {.index = 0};
    int status = m->store->ops->applied(m->store, &applied);

    dkv_assert(m->batch == NULL && m->load.request == NULL);
    if (status != DKV_OK)
        return dkv_error_set(&load->err, status < 0 ? status : DKV_EINVAL,
                             "ask storage for its index: %s", status_text(status));
    m->is_begun = m->sweep.is_prepared = false;
    machine__forget_gap(m);
    machine__forget_appends(m);
    overlay_reset(&m->overlay);
    kv_deadlines_fini(&m->next_deadlines);
    m->load = (struct machine_load){.request = load, .state = {.index = applied.index}};
    return continue_load(m, begin_step(m));
}
