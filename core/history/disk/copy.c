/* Copying a range of revisions into a new file is how a start recovers the open file, a compaction
 * shortens the oldest one, and a peer's file is taken in.  The source's index is never used. */
#include "history/disk/builder.h"

#include "base/assert.h"
#include "base/file.h"

struct source {
    struct fs_file *file;
    struct history_head head;
    uint32_t version;
    struct history_buffer buffer;
    uint64_t offset, size;
    uint64_t marked, last_revision;

    struct history_builder *to; /* NULL: the source is only checked */
    uint64_t through;           /* the last revision to copy */
};

static int open_source(struct source *s, struct fs *fs, const char *path)
{
    int status = fs->ops->open(fs, path, FS_READ, &s->file);

    if (status == DKV_OK)
        status = fs->ops->size(s->file, &s->size);
    if (status == DKV_OK)
        status = history_head_read(s->file, &s->head, &s->version);
    s->buffer.read_ahead = HISTORY_SCAN_BYTES;
    s->offset = HISTORY_HEAD_BYTES;
    s->marked = s->last_revision = s->head.after;
    return status;
}

static void close_source(struct source *s)
{
    file_close(s->file);
    history_buffer_fini(&s->buffer);
}

static int take_changes(struct source *s, struct decoder *payload)
{
    while (decoder_left(payload) > 0) {
        struct kv_change change;

        if (history_change_decode(payload, s->version, s->head.after, &change) != DKV_OK ||
            change.revision <= s->marked || change.revision < s->last_revision)
            return DKV_ECORRUPT;
        s->last_revision = change.revision;
        if (s->to != NULL && change.revision > s->to->through && change.revision <= s->through)
            history_builder_add(s->to, &change);
    }
    return DKV_OK;
}

static int take_mark(struct source *s, struct decoder *payload)
{
    uint64_t marked = decoder_u64(payload);
    struct kv_periods *periods = s->to != NULL ? &s->to->periods : NULL;

    if (marked <= s->marked || marked < s->last_revision ||
        history_periods_decode(*payload, s->version, s->through, periods) != DKV_OK)
        return DKV_ECORRUPT;
    s->marked = marked;
    return DKV_OK;
}

static int take_block(struct source *s)
{
    struct history_block block;
    int status = history_block_read(&s->buffer, s->file, s->offset, s->size, &block);

    if (status != DKV_OK)
        return status;
    s->offset = block.end;
    if (block.type == HISTORY_CHANGES)
        return take_changes(s, &block.payload);
    return block.type == HISTORY_MARK ? take_mark(s, &block.payload) : DKV_ECORRUPT;
}

int history_survey(struct fs *fs, const char *path, struct history_head *head_out,
                   uint64_t *through_out)
{
    struct source s = {0};
    int status = open_source(&s, fs, path);

    while (status == DKV_OK && take_block(&s) == DKV_OK)
        continue;
    *head_out = s.head;
    *through_out = s.marked;
    close_source(&s);
    return status;
}

void history_builder_copy(struct history_builder *b, const char *path, uint64_t through)
{
    struct source s = {.to = b, .through = through};
    int status = open_source(&s, b->fs, path);

    dkv_assert(through > b->through);
    if (status == DKV_OK && (s.head.base != b->head.base || s.head.after > b->through))
        status = DKV_ECORRUPT;
    while (status == DKV_OK && b->status == DKV_OK && s.marked < through)
        status = take_block(&s);
    close_source(&s);
    b->through = through;
    if (b->status == DKV_OK)
        b->status = status;
}
