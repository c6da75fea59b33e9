/* Lists this node's files in the backup directory. Their names sort by time. */
#include "replica/backup/state.h"

#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/error.h"
#include "base/file.h"

enum { REQUESTS_MAX = 16 };

static struct backup_entry *entries_of(const struct backup_lister *l, size_t *count_out)
{
    *count_out = l->entries.len / sizeof(struct backup_entry);
    return (void *)l->entries.data;
}

/* --- the job --- */

static int keep_if_on_page(void *ctx, const char *name)
{
    struct backup_lister *l = ctx;
    struct backup_entry entry, *entries;
    size_t count, at;

    if ((l->page.after[0] != '\0' && strcmp(name, l->page.after) >= 0) ||
        !folder__parse_name(&l->folder, name, &entry))
        return 0;
    buf_add(&l->entries, &entry, sizeof(entry));
    entries = entries_of(l, &count);
    for (at = count - 1; at > 0 && strcmp(entries[at - 1].name, name) < 0; at--)
        entries[at] = entries[at - 1];
    entries[at] = entry;
    if (count > l->page.limit) {
        l->entries.len -= sizeof(entry);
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

/* --- requests --- */

static void on_page(struct replica_job *job);

static void serve_first(struct replica *r)
{
    struct backup_lister *l = &r->backup->lister;

    l->page = container_of(l->requests.next, struct request_backup, head.link)->page;
    l->folder = saver__folder(r);
    l->has_more = false;
    l->err = (struct dkv_error){0};
    /* The directory may be on a slow mount, which must not hold up the log's short jobs. */
    replica__submit(r, ENV_QUEUE_SNAPSHOTS, &l->job, read_page, on_page);
}

static void on_page(struct replica_job *job)
{
    struct backup_lister *l = container_of(job, struct backup_lister, job);
    struct request_backup *request;
    size_t count;
    struct backup_entry *entries = entries_of(l, &count);

    if (job->replica->backup->is_cancelled)
        return;
    for (size_t i = 0; i < count; i++)
        saver__path(job->replica, entries[i].name, entries[i].path);
    request = container_of(list_pop(&l->requests), struct request_backup, head.link);
    buf_fini(&request->data);
    request->data = l->entries;
    request->is_last = !l->has_more;
    l->entries = (struct buf){0};
    backup__answer(request, l->err.status == DKV_OK ? DKV_OK : BACKUP_EFAILED, l->err.text);
    if (--l->count > 0)
        serve_first(job->replica);
}

void lister__ask(struct replica *r, struct request_backup *request)
{
    struct backup_lister *l = &r->backup->lister;

    dkv_assert(request->page.limit >= 1 && request->page.limit <= BACKUP_LIST_MAX);
    if (r->config.is_volatile) {
        request->is_last = true;
        backup__answer(request, DKV_OK, "");
    } else if (l->count == REQUESTS_MAX) {
        backup__answer(request, DKV_ENOMEM, "too many requests wait for a list of backup.dir");
    } else {
        list_push(&l->requests, &request->head.link);
        if (l->count++ == 0)
            serve_first(r);
    }
}
