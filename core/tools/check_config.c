#include "tools/commands.h"

#include <errno.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/mem.h"
#include "common/denied.h"
#include "datadir/fs_kind.h"
#include "datadir/mount.h"
#include "datadir/ownership.h"
#include "os/addresses.h"
#include "node/migration/backend.h"
#include "node/migration/migration.h"
#include "node/node.h"
#include "node/start_wait.h"
#include "tools/check_recovery.h"
#include "tools/running_node.h"

static bool has_been_used(const struct settings *s)
{
    char path[PATH_MAX];

    snprintf(path, sizeof(path), "%s/FORMAT", s->node.data_dir);
    return !s->dev && access(path, F_OK) == 0;
}

/* A node with --dev takes no lock. */
static bool may_be_running(const struct settings *s)
{
    return s->dev || datadir_is_locked(s->node.data_dir);
}

/* In a directory that has been used, datadir_identify only reads. */
static int check_data(struct conf *conf, struct identity *identity, struct dkv_error *err)
{
    const struct settings *s = conf_settings(conf);
    struct backend backend = {0};
    struct buf report = {0};
    struct fs *fs;
    int status = fs_posix_open(s->node.data_dir, &fs, err);

    if (status != DKV_OK)
        return status;
    /* Loading the plugin would report the same mistakes again. */
    if (!conf_failed(conf))
        (void)backend_describe(conf, s->storage.plugin, &backend, &(struct dkv_error){0});
    status = datadir_identify(fs, s->node.data_dir, &identity->dir, err);
    if (status == DKV_OK)
        status = check_recovery_data(fs, s->node.data_dir, &identity->dir, &backend, &report, err);
    buf_fini(&report);
    fs->ops->free(fs);
    return status;
}

static void check_data_dir(struct conf *conf, struct identity *identity)
{
    const struct settings *s = conf_settings(conf);
    const struct conf_origin *origin = conf_origin(conf, "node.data_dir");
    struct dkv_error err = {0};
    int status = datadir_check(s->node.data_dir, s->node.allow_any_filesystem, &err);

    if (status == DKV_OK && fs_kind_check_local(s->node.data_dir, &err) != DKV_OK)
        conf_warning(conf, origin, "node.data_dir: %s", err.text);
    if (status == DKV_OK) {
        status = has_been_used(s) ? check_data(conf, identity, &err)
                                  : ownership_check_data(s->node.data_dir, &err);
        ownership_explain(s->node.data_dir, &err);
    }
    if (status == DKV_OK && ownership_check_snapshots(s->node.data_dir, &err) != DKV_OK)
        conf_warning(conf, origin, "node.data_dir: %s", err.text);
    if (status == DKV_OK && !conf_failed(conf))
        status = identity_adopt_members(identity, s->node.data_dir, &err);
    if (status != DKV_OK)
        conf_error(conf, origin, "node.data_dir: %s", err.text);
    if (!conf_failed(conf) && identity->dir.has_log)
        migration_check(conf, identity);
}

/* A name that does not resolve has been reported. Only the wait for data needs an operator. */
static void check_wait(struct conf *conf)
{
    struct start_wait wait = {0};

    if (conf_failed(conf) || !start_must_wait(&wait, conf) || wait.cause.status == DKV_ENOENT)
        return;
    if (has_been_used(conf_settings(conf)))
        conf_warning(conf, conf_origin(conf, "node.data_dir"), "a start would wait: %s",
                     wait.cause.text);
    else
        conf_error(conf, conf_origin(conf, "node.data_dir"), "a start would wait: %s",
                   wait.cause.text);
}

static void check_log_file(struct conf *conf)
{
    const struct settings *s = conf_settings(conf);
    const char *path = s->log.file;
    int error = path == NULL || path[0] == '\0' ? 0 : ownership_probe(path, W_OK);

    if (error == ENOENT && mount_place_will_be_made(s->node.data_dir, mount_parent_of(path).text))
        return;
    if (error != 0)
        conf_error(conf, conf_origin(conf, "log.file"), "log.file: open %s: %s", path,
                   denied_explain(path, W_OK, error).text);
}

/* The start creates node.data_dir and its directory store before it opens the storage. */
static bool has_parent_at_start(const struct settings *s, const char *path)
{
    size_t len = strlen(s->node.data_dir);
    char *copy = xstrdup(path);
    const char *parent = dirname(copy);
    bool has_parent;

    while (len > 1 && s->node.data_dir[len - 1] == '/')
        len--;
    has_parent = !s->dev && strncmp(parent, s->node.data_dir, len) == 0 &&
                 (parent[len] == '\0' || strcmp(parent + len, "/store") == 0);
    free(copy);
    return has_parent;
}

static void check_folders(struct conf *conf)
{
    const struct settings *s = conf_settings(conf);
    const struct conf_folder *folder;

    for (size_t i = 0; (folder = conf_folder_at(conf, i)) != NULL; i++) {
        const struct conf_item *item = &folder->entry->items[0];
        int error = ownership_probe(item->text, R_OK | W_OK | X_OK);

        if (error == 0 || (error == ENOENT && has_parent_at_start(s, item->text)) ||
            mount_place_will_be_made(s->node.data_dir, item->text))
            continue;
        conf_file_error(conf, &item->origin, DKV_EINVAL, "%s \"%s\": %s: %s: %s%s",
                        folder->section->kind, folder->section->name, folder->entry->key,
                        item->text, denied_explain(item->text, R_OK | W_OK | X_OK, error).text,
                        error == ENOENT ? "; create its parent first" : "");
    }
}

/* The text begins with the key that it is about. */
static const struct conf_origin *origin_of(const struct conf *conf, const char *text)
{
    char key[32];

    snprintf(key, sizeof(key), "%.*s", (int)strcspn(text, ":"), text);
    return conf_origin(conf, key);
}

static void warn(void *conf, int status, const char *text)
{
    (void)status;
    conf_warning(conf, origin_of(conf, text), "%s", text);
}

/* A restart frees the ports of the node that it replaces, also if that has another data directory. */
static void report_port_in_use(struct conf *conf, const struct conf_address *at, const char *text)
{
    const struct settings *s = conf_settings(conf);
    enum port_owner_match owner = s->dev ? PORT_OWNER_NONE : running_node_holds(s, at);

    if (owner != PORT_OWNER_OTHER && may_be_running(s))
        return;
    if (owner == PORT_OWNER_WANTED)
        conf_warning(conf, origin_of(conf, text), "%s; that must stop before this node starts",
                     text);
    else
        conf_error(conf, origin_of(conf, text), "%s", text);
}

/* A start waits for a name, of which addresses_check warns. */
static void report_address(void *conf, const struct conf_address *at,
                           const struct dkv_error *failure)
{
    if (failure->status == DKV_EUNAVAIL)
        report_port_in_use(conf, at, failure->text);
    else if (failure->status != DKV_ENOENT)
        conf_error(conf, origin_of(conf, failure->text), "%s", failure->text);
}

static void check_backups(struct conf *conf)
{
    const struct settings_backup *backup = &conf_settings(conf)->backup;
    int error = backup->dir[0] == '\0' ? 0 : ownership_probe(backup->dir, R_OK | W_OK | X_OK);

    if (error != 0 && !(error == ENOENT && has_parent_at_start(conf_settings(conf), backup->dir)))
        conf_warning(conf, conf_origin(conf, "backup.dir"),
                     "backup.dir %s: %s; the node starts, but cannot save backups", backup->dir,
                     denied_explain(backup->dir, R_OK | W_OK | X_OK, error).text);
    if (backup->restore_from[0] != '\0' && access(backup->restore_from, R_OK) != 0)
        conf_warning(conf, conf_origin(conf, "backup.restore_from"),
                     "backup.restore_from %s: %s; a new cluster serves nothing without it",
                     backup->restore_from, denied_explain(backup->restore_from, R_OK, errno).text);
}

void check_config_places(struct conf *conf, FILE *to)
{
    const struct settings *s = conf_settings(conf);
    struct identity *identity = xcalloc(1, sizeof(*identity));
    struct dkv_error err = {0};

    if (identity_init(identity, s, 1, &err) != DKV_OK)
        conf_error(conf, conf_origin(conf, "cluster.peers"), "%s", err.text);
    if (!s->dev)
        check_data_dir(conf, identity);
    if (node_raise_file_limit(conf, identity->members_count, 0, &(uint64_t){0}, &err) != DKV_OK)
        conf_error(conf, conf_origin(conf, "threads.workers"), "%s", err.text);
    free(identity);
    check_log_file(conf);
    check_folders(conf);
    check_backups(conf);
    check_wait(conf);
    addresses_probe_each(conf, report_address, conf);
    addresses_check(s, warn, conf, NULL);
    if (conf_failed(conf))
        return;
    (void)fputs("dkvd: the configuration is good\ndkvd: not checked: " CHECK_OMISSIONS "\n", to);
    if (may_be_running(s))
        (void)fprintf(
            to, "dkvd: not checked: ports in use%s\n",
            s->dev ? "" : " by dkvd, log and snapshots, because a dkvd uses the data directory");
}
