#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/list.h"
#include "base/mem.h"
#include "base/mutant.h"
#include "kv/machine_private.h"

struct first_load {
    struct kv_load load;
    int status;
};

static void first_load_done(struct kv_load *load, int status)
{
    container_of(load, struct first_load, load)->status = status;
}

static int load_and_wait(struct kv_machine *machine, const struct kv_machine_config *config,
                         struct dkv_error *err)
{
    struct first_load first = {.load = {.done = first_load_done}};

    first.status = kv_machine_load(machine, &first.load);
    while (first.status == DKV_PENDING)
        config->wait(config->wait_ctx);
    if (first.status != DKV_OK)
        *err = first.load.err;
    return first.status;
}

int kv_machine_open(struct dkv_store *store, struct event_base *home,
                    const struct kv_machine_config *config, struct kv_machine **machine_out,
                    struct dkv_error *err)
{
    struct kv_machine *machine = xcalloc(1, sizeof(*machine));
    int status;

    machine->store = store;
    machine->home = config->home;
    machine->tokens = config->tokens;
    machine->tokens_ctx = config->tokens_ctx;
    overlay_init(&machine->overlay, config->hash_key);
    status = store->ops->reader_open(store, home, &machine->reader, err);
    if (status != DKV_OK)
        goto fail_machine;
    status = load_and_wait(machine, config, err);
    if (status != DKV_OK)
        goto fail_reader;
    *machine_out = machine;
    return DKV_OK;

fail_reader:
    store->ops->reader_close(machine->reader);
fail_machine:
    overlay_fini(&machine->overlay);
    free(machine);
    return status;
}

void kv_machine_seal(struct kv_machine *machine)
{
    struct dkv_reader *reader = machine->reader;

    machine->reader = NULL;
    machine->store->ops->reader_close(reader);
}

void kv_machine_close(struct kv_machine **machine)
{
    struct kv_machine *m = *machine;

    if (m == NULL)
        return;
    *machine = NULL;
    if (m->reader != NULL)
        kv_machine_seal(m);
    overlay_fini(&m->overlay);
    buf_fini(&m->arena);
    free(m->commands);
    free(m->mutations);
    free(m);
}

const struct kv_state *kv_machine_state(const struct kv_machine *machine)
{
    return &machine->state;
}

/* --- step 1: read the commands, learn which keys they touch --- */

static void reserve_commands(struct kv_machine *m, size_t count)
{
    if (count <= m->commands_cap)
        return;
    m->commands = xreallocarray(m->commands, count, sizeof(*m->commands));
    m->mutations = xreallocarray(m->mutations, count + 1, sizeof(*m->mutations));
    m->commands_cap = count;
    m->mutations_cap = count + 1;
}

static void clear_result(const struct kv_batch *batch, size_t i)
{
    batch->results[i] = (struct kv_result){.outcome = KV_OUTCOME_NONE};
    if (batch->marks != NULL)
        batch->marks[i] = 0;
}

static int decode_commands(struct kv_machine *m, const struct kv_batch *batch, size_t *bytes_out)
{
    size_t bytes = KV_STATE_BYTES;

    for (size_t i = 0; i < batch->count; i++) {
        const struct raft_entry *entry = &batch->entries[i];
        struct kv_command *command = &m->commands[i];

        clear_result(batch, i);
        memset(command, 0, sizeof(*command));
        if (entry->type != RAFT_ENTRY_DATA || (entry->index <= m->state.index && !MUTANT(60)))
            continue;
        if (kv_command_decode(entry->data, entry->len, command) != DKV_OK)
            return DKV_ECORRUPT;
        if (command->is_old) {
            batch->results[i].outcome = KV_OUTCOME_NOT_FOUND;
            command->key.len = 0;
            continue;
        }
        bytes += 1 + command->key.len + KV_RECORD_HEADER_BYTES + command->value.len;
    }
    *bytes_out = bytes;
    return DKV_OK;
}

static struct dkv_slice arena_add(struct kv_machine *m, uint8_t first, struct dkv_slice rest)
{
    uint8_t *at = m->arena.data + m->arena.len;

    dkv_assert(m->arena.len + 1 + rest.len <= m->arena.cap);
    at[0] = first;
    memcpy(at + 1, rest.data, rest.len);
    m->arena.len += 1 + rest.len;
    return (struct dkv_slice){at, 1 + rest.len};
}

/* --- step 2: fetch what the storage has for them --- */

static int fetch_emit(struct dkv_read *read, struct dkv_slice key, struct dkv_slice value)
{
    struct overlay_item *item = container_of(read, struct overlay_item, get.read);
    struct kv_record record;

    (void)key;
    if (kv_record_decode(value, &record) != DKV_OK) {
        item->fetch_status = DKV_ECORRUPT;
        return 0;
    }
    item->exists = item->existed = true;
    item->changes = record.changes;
    item->create_revision = record.create_revision;
    item->revision = record.revision;
    item->digest = kv_digest_of(item->key, value);
    return 0;
}

static int of_storage(int status)
{
    return status == DKV_ECORRUPT ? KV_EDAMAGED : status;
}

static void note_fetch(struct kv_machine *m, const struct overlay_item *item, int status)
{
    if (status == DKV_OK)
        status = item->fetch_status;
    if (status != DKV_OK && status != DKV_ENOENT && !MUTANT(65))
        m->fetch_error = of_storage(status);
}

static int continue_batch(struct kv_machine *m);
static void finish_async(struct kv_machine *m, int status);

static void fetch_done(struct dkv_op *op, int status)
{
    struct overlay_item *item = container_of(op, struct overlay_item, get.read.op);
    struct kv_machine *m = item->owner;

    note_fetch(m, item, status);
    if (--m->fetches_pending > 0 && !MUTANT(69))
        return;
    status = continue_batch(m);
    if (status != DKV_PENDING)
        finish_async(m, status);
}

static void fetch(struct kv_machine *m, struct overlay_item *item)
{
    int status;

    item->owner = m;
    item->get.key =
        arena_add(m, kv_key_is_own(item->key) ? KV_SPACE_OWN : KV_SPACE_USER, item->key);
    item->get.read.emit = fetch_emit;
    item->get.read.op.done = fetch_done;
    status = m->reader->store->ops->get(m->reader, &item->get);
    if (status == DKV_PENDING)
        m->fetches_pending++;
    else
        note_fetch(m, item, status);
}

static void fetch_all(struct kv_machine *m)
{
    for (size_t i = 0; i < m->batch->count; i++) {
        struct kv_command *command = &m->commands[i];
        bool is_new;
        struct overlay_item *item;

        if (command->key.len == 0)
            continue;
        item = overlay_touch(&m->overlay, command->key, &is_new);
        if (is_new)
            fetch(m, item);
    }
}

/* --- step 3: judge and carry out, in log order --- */

static bool condition_holds(const struct overlay_item *item, const struct kv_command *command)
{
    if (command->flags & KV_IF_REVISION)
        return item->exists && (item->revision == command->match ||
                                (MUTANT(61) && item->revision > command->match));
    if (command->flags & KV_IF_EXISTS)
        return item->exists;
    if (command->flags & KV_IF_ABSENT)
        return MUTANT(62) ? !item->existed : !item->exists;
    return true;
}

static void leave_state(struct kv_state *state, const struct overlay_item *item)
{
    kv_digest_subtract(&state->digest, item->digest);
    state->keys -= !kv_key_is_own(item->key);
}

static void enter_state(struct kv_state *state, struct overlay_item *item)
{
    item->digest = kv_digest_of(item->key, item->stored);
    kv_digest_add(&state->digest, item->digest);
    state->keys += !kv_key_is_own(item->key);
}

static void carry_out_put(struct kv_machine *m, struct overlay_item *item,
                          const struct kv_command *command, uint64_t index)
{
    struct kv_record record = {
        .changes = item->exists ? item->changes + 1 : 1,
        .create_revision = item->exists && !MUTANT(63) ? item->create_revision : index,
        .revision = index,
    };
    uint8_t *at = m->arena.data + m->arena.len;
    size_t len = KV_RECORD_HEADER_BYTES + command->value.len;

    dkv_assert(m->arena.len + len <= m->arena.cap);
    kv_record_put_header(at, &record);
    if (command->value.len > 0)
        memcpy(at + KV_RECORD_HEADER_BYTES, command->value.data, command->value.len);
    m->arena.len += len;
    item->stored = (struct dkv_slice){at, len};
    item->exists = item->changed = true;
    item->changed_by = index;
    item->changes = record.changes;
    item->create_revision = record.create_revision;
    item->revision = index;
}

static struct kv_result carry_out(struct kv_machine *m, struct overlay_item *item,
                                  const struct kv_command *command, uint64_t index)
{
    bool existed = item->exists;

    if (!condition_holds(item, command))
        return (struct kv_result){KV_OUTCOME_CONDITION, existed ? item->revision : 0};
    if (existed && (command->op == KV_OP_PUT || !MUTANT(64)))
        leave_state(&m->next_state, item);
    if (command->op == KV_OP_PUT) {
        carry_out_put(m, item, command, index);
        enter_state(&m->next_state, item);
        return (struct kv_result){existed ? KV_OUTCOME_REPLACED : KV_OUTCOME_CREATED, index};
    }
    if (!existed && !MUTANT(68))
        return (struct kv_result){KV_OUTCOME_NOT_FOUND, 0};
    item->exists = false;
    item->changed = true;
    item->changed_by = index;
    item->revision = 0;
    return (struct kv_result){KV_OUTCOME_DELETED, index};
}

/* The digest follows entry by entry, because batches end at different entries on different nodes. */
static void carry_out_all(struct kv_machine *m)
{
    m->next_state = m->state;
    for (size_t i = 0; i < m->batch->count; i++) {
        uint64_t index = m->batch->entries[i].index;
        bool is_new;

        if (m->commands[i].key.len != 0)
            m->batch->results[i] = carry_out(
                m, overlay_touch(&m->overlay, m->commands[i].key, &is_new), &m->commands[i], index);
        if (m->batch->marks != NULL && index > m->state.index)
            m->batch->marks[i] = kv_state_mark(MUTANT(170) ? &m->state : &m->next_state);
    }
}

/* --- step 4: one mutation for each changed key, and the new state --- */

static void mutate(struct kv_machine *m, const struct overlay_item *item)
{
    if (kv_key_is_own(item->key))
        m->own = item;
    if (!item->exists && !item->existed)
        return;
    m->mutations[m->apply.count++] = (struct dkv_mutation){
        .kind = item->exists ? DKV_PUT : DKV_DELETE,
        .revision = item->changed_by,
        .key = item->get.key,
        .value = item->exists ? item->stored : (struct dkv_slice){NULL, 0},
    };
}

static void apply_done(struct dkv_op *op, int status)
{
    struct kv_machine *m = container_of(op, struct kv_machine, apply.op);

    if (m->batch == NULL)
        dkv_panic_storage("has answered a batch twice");
    finish_async(m, of_storage(status));
}

static void make_mutations(struct kv_machine *m)
{
    uint8_t *state;

    m->own = NULL;
    m->next_state.index = m->batch->entries[m->batch->count - 1].index;
    m->next_state.term = m->batch->entries[m->batch->count - 1].term;
    m->apply = (struct dkv_apply){.index = m->next_state.index, .mutations = m->mutations};
    for (size_t i = 0; i < m->overlay.count; i++) {
        if (m->overlay.items[i].changed)
            mutate(m, &m->overlay.items[i]);
    }
    state = m->arena.data + m->arena.len;
    dkv_assert(m->arena.len + KV_STATE_BYTES <= m->arena.cap);
    kv_state_encode(state, &m->next_state, &m->home);
    m->mutations[m->apply.count++] = (struct dkv_mutation){.kind = DKV_PUT,
                                                           .revision = m->next_state.index,
                                                           .key = kv_state_key(),
                                                           .value = {state, KV_STATE_BYTES}};
    dkv_assert(m->apply.count <= m->mutations_cap);
}

static int write_batch(struct kv_machine *m)
{
    m->apply.op = (struct dkv_op){.done = apply_done};
    return of_storage(m->store->ops->apply(m->store, &m->apply));
}

/* --- the whole --- */

static void tell_tokens(const struct kv_machine *m)
{
    const struct overlay_item *item = m->own;
    struct dkv_slice value = {NULL, 0};

    if (item == NULL || m->tokens == NULL || item->get.key.len != machine__tokens_key.len ||
        memcmp(item->get.key.data, machine__tokens_key.data, machine__tokens_key.len) != 0)
        return;
    if (item->exists)
        value = (struct dkv_slice){(const uint8_t *)item->stored.data + KV_RECORD_HEADER_BYTES,
                                   item->stored.len - KV_RECORD_HEADER_BYTES};
    m->tokens(m->tokens_ctx, item->changed_by, value);
}

static void finish(struct kv_machine *m, int status)
{
    if (status == DKV_OK || MUTANT(67)) {
        tell_tokens(m);
        m->state = m->next_state;
        m->is_judged = false;
    }
    m->batch->state = m->state;
    m->batch = NULL;
}

static void finish_async(struct kv_machine *m, int status)
{
    struct kv_batch *batch = m->batch;

    dkv_assert(m->is_async);
    finish(m, status);
    batch->done(batch, status);
}

static int continue_batch(struct kv_machine *m)
{
    if (m->fetch_error != DKV_OK)
        return m->fetch_error;
    carry_out_all(m);
    make_mutations(m);
    m->is_judged = true;
    return write_batch(m);
}

static int judge_batch(struct kv_machine *m)
{
    size_t bytes;
    int status;

    reserve_commands(m, m->batch->count);
    status = decode_commands(m, m->batch, &bytes);
    if (status != DKV_OK)
        return status;
    m->fetch_error = DKV_OK;
    m->fetches_pending = 0;
    overlay_reset(&m->overlay, m->batch->count);
    buf_reset(&m->arena);
    (void)buf_reserve(&m->arena, bytes);
    fetch_all(m);
    return m->fetches_pending > 0 ? DKV_PENDING : continue_batch(m);
}

int kv_machine_apply(struct kv_machine *machine, struct kv_batch *batch)
{
    struct kv_machine *m = machine;
    int status;

    dkv_assert(m->batch == NULL);
    dkv_assert(batch->count > 0);
    if (batch->entries[batch->count - 1].index <= m->state.index) {
        for (size_t i = 0; i < batch->count; i++)
            clear_result(batch, i);
        batch->state = m->state;
        return DKV_OK;
    }
    /* The storage may have carried out what it answered with an error (DKV_EUNCERTAIN): judged again,
     * the batch would meet its own effect. */
    dkv_assert(!m->is_judged || m->next_state.index == batch->entries[batch->count - 1].index);
    m->batch = batch;
    m->is_async = false;
    status = m->is_judged && !MUTANT(66) ? write_batch(m) : judge_batch(m);
    if (status == DKV_PENDING)
        m->is_async = true;
    else
        finish(m, status);
    return status;
}
