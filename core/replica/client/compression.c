/* A leader's large commands are compressed on another thread before it proposes them.
 *
 * Their writes stay in writes_new meanwhile, where they keep their order, expire and can be
 * forwarded.  The job shares only the commands, which also identify its results. */
#include "replica/client/state.h"

#include "base/assert.h"

void client__drop_compressed(struct compression *c)
{
    for (; c->count > 0; c->count--) {
        blob_unref(c->items[c->count - 1].command);
        blob_unref(c->items[c->count - 1].entry);
    }
}

static void compress_items(struct replica_job *job)
{
    struct compression *c = container_of(job, struct compression, job);

    for (size_t i = 0; i < c->count; i++)
        c->items[i].entry = kv_command_compress(&c->compressor, c->items[i].command);
}

static void note_ratio(struct replica_job *job)
{
    struct compression *c = container_of(job, struct compression, job);
    uint32_t command_bytes = 0, entry_bytes = 0;

    for (size_t i = 0; i < c->count; i++) {
        command_bytes += c->items[i].command->len;
        entry_bytes += c->items[i].entry->len;
    }
    dkv_assert(entry_bytes > 0);
    c->ratio = command_bytes / entry_bytes;
}

void client__compress_next(struct replica *r)
{
    struct compression *c = &r->client->compression;
    size_t bytes = 0;

    dkv_assert(r->role == RAFT_LEADER && !c->job.is_busy);
    client__drop_compressed(c);
    FOR_EACH (request_write, write, &r->client->writes_new, head.link) {
        if (!kv_command_may_shrink(write->command))
            continue;
        bytes += write->command->len;
        if (bytes > KV_COMPRESSED_BYTES_MAX)
            break;
        dkv_assert(c->count < COMPRESSION_ITEMS_MAX);
        c->items[c->count++] = (struct compression_item){.command = blob_ref(write->command)};
    }
    if (c->count > 0)
        replica__submit(r, ENV_QUEUE_COMPRESS, &c->job, compress_items, note_ratio);
}

struct blob *client__entry_of(const struct replica *r, struct blob *command)
{
    const struct compression *c = &r->client->compression;

    dkv_assert(!c->job.is_busy);
    if (!kv_command_may_shrink(command))
        return command;
    for (size_t i = 0; i < c->count; i++) {
        if (c->items[i].command == command)
            return c->items[i].entry;
    }
    return NULL;
}
