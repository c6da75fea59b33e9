/* Backup files in the data directory, for the archive. */
#include "replica/backup/state.h"

void backup__begin_copy(struct replica *r, const char *path)
{
    saver__begin(r, &r->backup->copier, false);
    r->backup->copier.copy_path = path;
}

int backup__poll_copy(struct replica *r, struct backup_copy *copy_out, struct dkv_error *err)
{
    struct backup_saver *s = &r->backup->copier;
    int status = saver__poll(r, s);

    if (status == DKV_OK)
        *copy_out = (struct backup_copy){s->source.export.state, s->source.time_us, s->bytes};
    else if (status != DKV_PENDING)
        *err = s->err;
    return status;
}

bool backup__cancel_copy(struct replica *r)
{
    struct backup_saver *s = &r->backup->copier;

    atomic_store(&s->is_cancelled, true);
    return !s->is_active || saver__poll(r, s) != DKV_PENDING;
}
