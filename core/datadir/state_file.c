#include "datadir/state_file.h"

#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/buf_text.h"
#include "base/error.h"
#include "base/file.h"
#include "base/site.h"
#include "datadir/internal.h"

enum { RETRY_US = 1000 * 1000, SMALL_BYTES = 32 << 10, LARGE_BYTES = 4 << 20 };

_Static_assert(DATADIR_MEMBERS_TEXT_MAX + 1024 <= SMALL_BYTES, "NODE holds all members");

#define HEX_DIGITS "0123456789abcdef"

static bool is_legacy_node(const char *text)
{
    return strncmp(text, "# Who", strlen("# Who")) == 0;
}

static bool is_legacy_peers(const char *text)
{
    return text[strspn(text, HEX_DIGITS " \n")] == '\0';
}

static bool is_legacy_urls(const char *text)
{
    return text[0] == '\0' || strspn(text, HEX_DIGITS) == 2 * sizeof(uint64_t);
}

/* The parser reports the lines that it cannot read. */
static bool is_legacy_certificates(const char *text)
{
    return text[0] != '\0';
}

const struct state_file_kind STATE_NODE = {
    "NODE",           LOG_WARN,    "node",        "node.file_not_written",
    CHECKSUM_OF_FILE, SMALL_BYTES, is_legacy_node};
const struct state_file_kind STATE_PEERS = {
    "PEERS",           LOG_WARN,    "node",         "node.peers_not_written",
    CHECKSUM_OF_LINES, SMALL_BYTES, is_legacy_peers};
const struct state_file_kind STATE_URLS = {
    "URLS",           LOG_WARN,    "node",        "node.file_not_written",
    CHECKSUM_OF_FILE, SMALL_BYTES, is_legacy_urls};
const struct state_file_kind STATE_CERTIFICATES = {
    "CERTIFICATES",           LOG_ERROR,         "net",
    "certificate.not_stored", CHECKSUM_OF_LINES, LARGE_BYTES,
    is_legacy_certificates};
const struct state_file_kind STATE_IDENTITY = {"IDENTITY", LOG_WARN, "node", "node.identity_file",
                                               0,          0,        NULL};
const struct state_file_kind STATE_ARCHIVE = {
    .name = "ARCHIVE", .level = LOG_WARN, .component = "node", .event = "node.file_not_written"};
const struct state_file_kind STATE_AUTH = {
    .name = "AUTH", .level = LOG_WARN, .component = "node", .event = "node.file_not_written"};
const struct state_file_kind STATE_CLOSED = {
    .name = "CLOSED", .level = LOG_WARN, .component = "node", .event = "node.file_not_written"};

/* --- plain text --- */

int datadir__read_text(struct fs *fs, const char *name, char *to, size_t size)
{
    struct fs_file *file;
    size_t len = 0;
    int status = fs->ops->open(fs, name, FS_READ, &file);

    if (status != DKV_OK)
        return status;
    status = fs->ops->read(file, to, size - 1, 0, &len);
    file_close(file);
    to[len] = '\0';
    if (status == DKV_OK && len == size - 1)
        return DKV_ETOOBIG;
    /* What a disk has lost often comes back as zeros, and would end the text early. */
    return status == DKV_OK && strlen(to) != len ? DKV_ECORRUPT : status;
}

int datadir__write_text(struct fs *fs, const char *name, const char *text)
{
    char temporary[64];
    struct fs_file *file;
    int status;

    snprintf(temporary, sizeof(temporary), "%s.tmp", name);
    status = fs->ops->remove(fs, temporary);
    if (status != DKV_OK && status != DKV_ENOENT)
        return status;
    status = fs->ops->open(fs, temporary, FS_WRITE | FS_CREATE, &file);
    if (status != DKV_OK)
        return status;
    status = file_write(file, text, strlen(text), 0);
    site_pass("identity.written");
    if (status == DKV_OK)
        status = fs->ops->sync(file);
    status = file_finish(file, status);
    if (status == DKV_OK)
        status = fs->ops->rename(fs, temporary, name);
    site_pass("identity.renamed");
    return status == DKV_OK ? fs->ops->sync_dir(fs, ".") : status;
}

/* --- with checksums --- */

int state_file_read(struct fs *fs, const struct state_file_kind *kind, struct buf *to,
                    enum checksum_result *result_out)
{
    struct buf stored = {0};
    size_t start = to->len;
    uint64_t size = 0;
    int status = file_size(fs, kind->name, &size);

    dkv_assert(kind->bytes_max > 0);
    if (status == DKV_OK && size > kind->bytes_max)
        status = DKV_ETOOBIG;
    if (status == DKV_OK && size > 0)
        status = file_read_path(fs, kind->name, 0, (size_t)size, &stored, &(struct dkv_error){0});
    *result_out = status == DKV_OK ? checksum_verify(kind->layout, &stored, to) : CHECKSUM_INTACT;
    if ((*result_out == CHECKSUM_ABSENT || *result_out == CHECKSUM_EMPTY) &&
        !kind->is_legacy(buf_to_text(&stored))) {
        *result_out = CHECKSUM_CORRUPTED;
        to->len = start;
    }
    buf_fini(&stored);
    return status;
}

enum checksum_result state_file_verify(struct fs *fs, const struct state_file_kind *kind)
{
    struct buf text = {0};
    enum checksum_result result;

    (void)state_file_read(fs, kind, &text, &result);
    buf_fini(&text);
    return result;
}

static int remove_durably(struct fs *fs, const char *name)
{
    int status = fs->ops->remove(fs, name);

    return status == DKV_OK || status == DKV_ENOENT ? fs->ops->sync_dir(fs, ".") : status;
}

int state_file_write(struct fs *fs, const struct state_file_kind *kind, const char *text)
{
    struct buf stored = {0};
    int status;

    dkv_assert(kind->bytes_max > 0);
    checksum_add(kind->layout, text, &stored);
    status = stored.len == 0 ? remove_durably(fs, kind->name)
                             : datadir__write_text(fs, kind->name, buf_to_text(&stored));
    buf_fini(&stored);
    return status;
}

/* --- in the background --- */

int state_file_report(struct state_file *file, int status)
{
    const struct state_file_kind *kind = file->kind;
    int before = atomic_exchange(&file->failure, status);

    if (status != DKV_OK && status != before)
        log_event(kind->level, kind->component, kind->event,
                  "a file in the data directory cannot be written; the node keeps trying",
                  LOG_STR("path", kind->name), LOG_STR("err", status_text(status)), LOG_END);
    return status;
}

static void work(struct env_job *job)
{
    struct state_file *file = container_of(job, struct state_file, job);

    (void)state_file_report(file, file->write(file, file->env->fs));
}

static void done(struct env_job *job)
{
    struct state_file *file = container_of(job, struct state_file, job);

    file->is_busy = false;
    if (file->failure != DKV_OK) {
        file->is_dirty = true;
        file->retry_us = file->env->ops->now_us(file->env) + RETRY_US;
    } else if (file->written != NULL) {
        file->written(file);
    }
}

bool state_file_is_due(const struct state_file *file, struct env *env)
{
    return file->is_dirty && !file->is_busy && env->fs != NULL &&
           env->ops->now_us(env) >= file->retry_us;
}

void state_file_submit(struct state_file *file, struct env *env)
{
    dkv_assert(file->is_dirty && !file->is_busy && file->write != NULL);
    file->is_dirty = false;
    file->is_busy = true;
    file->env = env;
    file->job = (struct env_job){.work = work, .done = done};
    env->ops->submit(env, ENV_QUEUE_BACKGROUND, &file->job);
}
