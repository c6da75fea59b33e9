/* Lists and reads this node's files in the backup directory. Their names sort by time. */
#include "replica/backup/state.h"

#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/error.h"
#include "base/file.h"

enum { REQUESTS_MAX = 16, PIECE_BYTES = 1 << 20 };

static struct backup_entry *entries_of(const struct backup_lister *l, size_t *count_out)
{
    *count_out = l->data.len / sizeof(struct backup_entry);
    return (void *)l->data.data;
}

/* --- the jobs --- */

static int keep_if_on_page(void *ctx, const char *name)
{
    struct backup_lister *l = ctx;
    struct backup_entry entry, *entries;
    size_t count, at;

    if ((l->page.after[0] != '\0' && strcmp(name, l->page.after) >= 0) ||
        !folder__parse_name(&l->folder, name, &entry))
        return 0;
    buf_add(&l->data, &entry, sizeof(entry));
    entries = entries_of(l, &count);
    for (at = count - 1; at > 0 && strcmp(entries[at - 1].name, name) < 0; at--)
        entries[at] = entries[at - 1];
    entries[at] = entry;
    if (count > l->page.limit) {
        l->data.len -= sizeof(entry);
        l->has_more = true;
    }
    return 0;
}

static uint64_t size_of(const struct backup_folder *folder, const char *name)
{
    char path[2 * BACKUP_NAME_MAX];
    uint64_t bytes;

    (void)snprintf(path, sizeof(path), "%s/%.239s", folder->dir, name);
    return file_size(folder->fs, path, &bytes) == DKV_OK ? bytes : UINT64_MAX;
}

static void read_page(struct replica_job *job)
{
    struct backup_lister *l = container_of(job, struct backup_lister, job);
    struct backup_entry *entries;
    size_t count;
    int status;

    if (saver__open_folder(job->replica, &l->folder, &l->err) != DKV_OK)
        return;
    status = l->folder.fs->ops->list(l->folder.fs, l->folder.dir, keep_if_on_page, l);
    /* The default directory is made with the first backup. */
    if (status != DKV_OK && status != DKV_ENOENT)
        (void)dkv_error_set(&l->err, status, "cannot list backup.dir: %s", status_text(status));
    entries = entries_of(l, &count);
    for (size_t i = 0; i < count; i++)
        entries[i].bytes = size_of(&l->folder, entries[i].name);
    saver__close_folder(job->replica, &l->folder);
}

/* No file stays open between pieces, so a client that stalls or vanishes holds nothing. */
static void read_piece(struct replica_job *job)
{
    struct backup_lister *l = container_of(job, struct backup_lister, job);
    char path[2 * BACKUP_NAME_MAX];
    struct backup_entry entry;

    if (strchr(l->file.name, '/') != NULL ||
        !folder__parse_name(&l->folder, l->file.name, &entry)) {
        l->err.status = DKV_ENOENT;
        return;
    }
    if (saver__open_folder(job->replica, &l->folder, &l->err) != DKV_OK) {
        l->err.status = BACKUP_EFAILED;
        return;
    }
    (void)snprintf(path, sizeof(path), "%s/%s", l->folder.dir, entry.name);
    (void)file_read_path(l->folder.fs, path, l->file.offset, PIECE_BYTES, &l->data, &l->err);
    saver__close_folder(job->replica, &l->folder);
    l->file.has_other_identity = entry.has_other_identity;
    l->file.offset += l->data.len;
    l->has_more = l->data.len == PIECE_BYTES;
}

/* --- requests --- */

static void on_read(struct replica_job *job);

static void serve_first(struct replica *r)
{
    struct backup_lister *l = &r->backup->lister;
    const struct request_backup *request =
        container_of(l->requests.next, struct request_backup, head.link);

    l->page = request->page;
    l->file = request->file;
    l->folder = saver__folder(r);
    l->has_more = false;
    l->err = (struct dkv_error){0};
    /* The directory may be on a slow mount, which must not hold up the log's short jobs. */
    replica__submit(r, ENV_QUEUE_SNAPSHOTS, &l->job,
                    request->step == BACKUP_LIST ? read_page : read_piece, on_read);
}

static void add_paths(struct replica *r, const struct backup_lister *l)
{
    size_t count;
    struct backup_entry *entries = entries_of(l, &count);

    for (size_t i = 0; i < count; i++)
        saver__path(r, entries[i].name, entries[i].path);
}

static void on_read(struct replica_job *job)
{
    struct backup_lister *l = container_of(job, struct backup_lister, job);
    int status = l->err.status == DKV_OK ? DKV_OK : BACKUP_EFAILED;
    struct request_backup *request;

    if (job->replica->backup->is_cancelled)
        return;
    request = container_of(list_pop(&l->requests), struct request_backup, head.link);
    if (request->step == BACKUP_LIST)
        add_paths(job->replica, l);
    else if (l->err.status == DKV_ENOENT)
        status = DKV_ENOENT;
    buf_fini(&request->data);
    request->data = l->data;
    request->file = l->file;
    request->is_last = !l->has_more;
    l->data = (struct buf){0};
    backup__answer(request, status, l->err.text);
    if (--l->count > 0)
        serve_first(job->replica);
}

void lister__ask(struct replica *r, struct request_backup *request)
{
    struct backup_lister *l = &r->backup->lister;
    bool is_list = request->step == BACKUP_LIST;
    /* New requests are refused before a download that has begun. */
    size_t count_max = request->file.offset == 0 ? REQUESTS_MAX : 4 * REQUESTS_MAX;

    dkv_assert(!is_list || (request->page.limit >= 1 && request->page.limit <= BACKUP_LIST_MAX));
    if (r->config.is_volatile) {
        request->is_last = true;
        backup__answer(request, is_list ? DKV_OK : DKV_ENOENT, "");
    } else if (l->count >= count_max) {
        backup__answer(request, DKV_ENOMEM, "too many requests wait for backup.dir");
    } else {
        list_push(&l->requests, &request->head.link);
        if (l->count++ == 0)
            serve_first(r);
    }
}
