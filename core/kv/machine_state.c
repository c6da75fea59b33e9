/* The machine's own state in the storage: how it is written, and how it is read at the start and after a restore. */
#include "base/assert.h"
#include "base/error.h"
#include "base/list.h"
#include "kv/machine_private.h"

static const uint8_t tokens_key[] = {KV_SPACE_OWN, 0, 'a', 'c', 'c', 'e', 's', 's'};

const struct dkv_slice machine__tokens_key = {tokens_key, sizeof(tokens_key)};

static int state_emit(struct dkv_read *read, struct dkv_slice key, struct dkv_slice value)
{
    struct kv_machine *m = container_of(read, struct kv_machine, load_get.read);

    (void)key;
    m->load_status = kv_state_decode(value, &m->home, &m->load_state);
    return 0;
}

static int load_failed(const struct kv_machine *m, int status, struct dkv_error *err)
{
    if (m->load_status == STATUS_EFOREIGN)
        return dkv_error_set(
            err, STATUS_EFOREIGN,
            "the storage belongs to another cluster.  Put back the one that belongs "
            "to this data directory");
    if (m->load_status == KV_EELSEWHERE)
        return dkv_error_set(
            err, STATUS_EFOREIGN,
            "the storage has the content of another data directory than this one, and may be its "
            "only copy.  Put back the directory that belongs to it, or keep that content and give "
            "this node an empty storage (redis: another prefix; lmdb: another path): see \"Set "
            "data aside\" in docs/recovery.md and \"Start over\" in docs/storage.md");
    if (m->load_status == DKV_ENOTSUP)
        return dkv_error_set(err, STATUS_EFOREIGN,
                             "the state in the storage has a format that this daemon does not "
                             "know.  Start the version of dkvd that wrote it");
    return dkv_error_set(err, status, "storage holds index %llu but no state of this daemon: %s",
                         (unsigned long long)m->load_index, status_text(status));
}

/* Status of the last get to status of the load. */
static int finish_load(struct kv_machine *m, int status)
{
    struct kv_load *load = m->load;

    m->load = NULL;
    if (status == DKV_OK)
        status = m->load_status;
    if (status != DKV_OK)
        return load_failed(m, status, &load->err);
    m->state = m->load_state;
    m->state.index = m->load_index;
    return DKV_OK;
}

static int tokens_emit(struct dkv_read *read, struct dkv_slice key, struct dkv_slice value)
{
    struct kv_machine *m = container_of(read, struct kv_machine, load_get.read);
    struct kv_record record;

    (void)key;
    m->load_status = kv_record_decode(value, &record);
    if (m->load_status == DKV_OK)
        m->tokens(m->tokens_ctx, record.revision, record.value);
    return 0;
}

static void tokens_done(struct dkv_op *op, int status)
{
    struct kv_machine *m = container_of(op, struct kv_machine, load_get.read.op);
    struct kv_load *load = m->load;

    load->done(load, finish_load(m, status == DKV_ENOENT ? DKV_OK : status));
}

/* The state is read, with this status: now the tokens. */
static int load_tokens(struct kv_machine *m, int status)
{
    if (status != DKV_OK || m->load_status != DKV_OK || m->tokens == NULL)
        return finish_load(m, status);
    m->load_get = (struct dkv_get){.read = {.op = {.done = tokens_done}, .emit = tokens_emit},
                                   .key = machine__tokens_key};
    status = m->store->ops->get(m->reader, &m->load_get);
    return status == DKV_PENDING ? status : finish_load(m, status == DKV_ENOENT ? DKV_OK : status);
}

static void load_done(struct dkv_op *op, int status)
{
    struct kv_machine *m = container_of(op, struct kv_machine, load_get.read.op);
    struct kv_load *load = m->load;

    status = load_tokens(m, status);
    if (status != DKV_PENDING)
        load->done(load, status);
}

int kv_machine_load(struct kv_machine *machine, struct kv_load *load)
{
    struct kv_machine *m = machine;
    struct dkv_index applied = {.index = 0};
    int status = m->store->ops->applied(m->store, &applied);

    dkv_assert(m->batch == NULL && m->load == NULL);
    m->is_judged = false;
    if (status != DKV_OK)
        return dkv_error_set(&load->err, status < 0 ? status : DKV_EINVAL,
                             "ask storage for its index: %s", status_text(status));
    m->load = load;
    m->load_index = applied.index;
    m->load_state = (struct kv_state){0};
    m->load_status = DKV_OK;
    if (applied.index == 0)
        return finish_load(m, DKV_OK); /* nothing was ever applied, so it has no state */
    m->load_get = (struct dkv_get){.read = {.op = {.done = load_done}, .emit = state_emit},
                                   .key = kv_state_key()};
    status = m->store->ops->get(m->reader, &m->load_get);
    return status == DKV_PENDING ? status : load_tokens(m, status);
}
