#include "cli/commands/watch_batch.h"

#include <unistd.h>

#include "base/assert.h"
#include "cli/commands/hook.h"
#include "cli/files/spool.h"

/* Each batch has its own file, because a child of the last command may still read that one's. */
static int begin(struct watch_batch *batch)
{
    spool_close(batch->changes);
    batch->changes = spool_open();
    batch->is_due = batch->has_listing = false;
    batch->first_revision = batch->revision = batch->awaited = 0;
    return batch->changes != NULL ? CTL_OK : spool_report("the changes");
}

int watch_batch_init(struct watch_batch *batch, struct ctl *ctl)
{
    int exit;

    if (ctl->args.count < 2)
        return say_error(CTL_USAGE, "--batch needs a command; write it after --");
    batch->ctl = ctl;
    exit = begin(batch);
    batch->is_due = batch->has_listing = ctl->args.has[FLAG_INITIAL];
    return exit == CTL_OK ? client_open_copy(&batch->client, &ctl->client) : exit;
}

int watch_batch_add(struct watch_batch *batch, uint64_t revision, const json_t *change)
{
    if (!batch->is_due)
        batch->first_revision = revision;
    batch->revision = revision;
    batch->is_due = true;
    /* Some readers of lines would also end one at U+2028. */
    if (json_dumpf(change, batch->changes, JSON_COMPACT | JSON_ENSURE_ASCII) != 0 ||
        fputc('\n', batch->changes) == EOF)
        return spool_report("the changes");
    return CTL_OK;
}

void watch_batch_end_listing(struct watch_batch *batch, uint64_t revision)
{
    if (!batch->is_due)
        return;
    batch->has_listing = true;
    batch->revision = batch->awaited = revision;
}

/* Without an answer it returns `position`, so the command at worst runs more often. */
static uint64_t find_newest_change(struct watch_batch *batch, uint64_t position)
{
    const struct ctl *ctl = batch->ctl;
    struct call call = {0};
    struct buf cursor = {0};
    uint64_t newest = 0;

    batch->client.current = ctl->client.current;
    batch->client.cluster = ctl->client.cluster;
    do {
        call_path(&call, "/history/?keys=1&limit=1", slice_of(""));
        call_query(&call, ctl->args.has[FLAG_PREFIX] ? "prefix" : "key", ctl_operand(ctl, 0));
        call_query_number(&call, "since", position, "");
        if (cursor.len > 0)
            call_query(&call, "after", slice_of_buf(&cursor));
        if (client_try(&batch->client, &call) != CTL_OK)
            break;
        newest = field_u64(json_array_get(json_object_get(call.json, "changes"), 0), "revision");
    } while (newest == 0 && field_bytes(call.json, "next", &cursor));
    call_fini(&call);
    buf_fini(&cursor);
    return newest > position ? newest : position;
}

bool watch_batch_is_complete(struct watch_batch *batch, uint64_t position)
{
    if (batch->awaited == 0)
        batch->awaited = find_newest_change(batch, position);
    return position >= batch->awaited;
}

int watch_batch_run(struct watch_batch *batch, uint64_t position)
{
    const char *const *command = batch->ctl->args.operands + 1;
    int exit;

    dkv_assert(batch->is_due);
    /* A rewind may move only within the stream's buffer, and the command gets the descriptor. */
    if (fflush(batch->changes) != 0 || lseek(fileno(batch->changes), 0, SEEK_SET) != 0)
        return spool_report("the changes");
    exit = hook_run_batch(command, batch->revision != 0 ? batch->revision : position,
                          fileno(batch->changes));
    if (exit == CTL_OK)
        return begin(batch);
    hook_report(command, exit, batch->has_listing ? 0 : batch->first_revision);
    return exit;
}

void watch_batch_fini(struct watch_batch *batch)
{
    spool_close(batch->changes);
    client_close(&batch->client);
}
