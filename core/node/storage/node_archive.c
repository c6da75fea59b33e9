/* The daemon's side of replica/archive/host.h. */
#include "base/error.h"
#include "archive/store/bucket.h"
#include "node/storage/archive_scratch.h"
#include "node/node_private.h"

static const enum archive_restore RESTORE_MODES[] = {
    [SETTINGS_RESTORE_NO] = ARCHIVE_RESTORE_NO,
    [SETTINGS_RESTORE_IF_PRESENT] = ARCHIVE_RESTORE_IF_PRESENT,
    [SETTINGS_RESTORE_REQUIRED] = ARCHIVE_RESTORE_REQUIRED};

int node__open_archive(struct node *n, struct dkv_error *err)
{
    const struct settings_archive *s = &n->settings->archive;
    int status;

    /* A joiner has no log yet, and restarts in-process once it is admitted. */
    if (!s->is_on || n->identity.is_joining)
        return DKV_OK;
    n->archive = (struct archive_host){.interval_us = s->interval_us,
                                       .base_interval_us = s->base_interval_us,
                                       .retain_us = s->retain_us,
                                       .backlog_bytes_max = s->backlog_max,
                                       .restore = RESTORE_MODES[s->restore],
                                       .is_source_elsewhere = strcmp(s->source_url, s->url) != 0,
                                       .source_timeline = s->source_timeline};
    status = bucket_open(n->conf, s->url, &n->archive.store, err);
    if (status == DKV_OK)
        status = bucket_open(n->conf, s->source_url, &n->archive.source, err);
    if (status == DKV_OK && s->restore != SETTINGS_RESTORE_NO)
        status = archive_scratch_new(n->conf, n->settings->node.data_dir, "restore/archive-scratch",
                                     &n->archive.scratch, err);
    return status == DKV_OK ? DKV_OK : dkv_error_wrap(err, "archive");
}

void node__cancel_archive(struct node *n)
{
    bucket_cancel(n->archive.store);
    bucket_cancel(n->archive.source);
}

void node__close_archive(struct node *n)
{
    bucket_close(&n->archive.store);
    bucket_close(&n->archive.source);
    archive_scratch_free(&n->archive.scratch);
}
