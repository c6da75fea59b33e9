#include "datadir/auth_mark.h"

#include "datadir/internal.h"

static int write_mark(struct state_file *file, struct fs *fs)
{
    int status;

    if (container_of(file, struct auth_mark, file)->is_set)
        return datadir__write_text(fs, file->kind->name, "");
    status = fs->ops->remove(fs, file->kind->name);
    return status == DKV_ENOENT ? DKV_OK : status;
}

void auth_mark_read(struct auth_mark *mark, const struct state_file_kind *kind, struct fs *fs)
{
    char text[2];

    mark->file = (struct state_file){.kind = kind, .write = write_mark};
    mark->is_set =
        fs != NULL && datadir__read_text(fs, kind->name, text, sizeof(text)) != DKV_ENOENT;
}

void auth_mark_store(struct auth_mark *mark, struct env *env, bool is_set)
{
    mark->file.is_dirty |= mark->is_set != is_set;
    if (!state_file_is_due(&mark->file, env))
        return;
    mark->is_set = is_set;
    state_file_submit(&mark->file, env);
}
