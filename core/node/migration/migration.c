/* Decides whether the backend has changed, and keeps the file STORAGE. */
#include "node/migration/state.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/error.h"
#include "base/mem.h"
#include "conf/conf.h"
#include "datadir/removal.h"

/* --- before the start --- */

static const struct backend *find_owner(const struct migration *m)
{
    for (size_t i = 0; i < m->known.count; i++) {
        if (m->known.at[i].has_data)
            return &m->known.at[i];
    }
    return NULL;
}

static bool is_target(const struct migration *m, const struct backend *backend)
{
    return backend_is_same(m->data_dir, backend, &m->target);
}

static bool has_changed(const struct migration *m)
{
    const struct backend *owner = find_owner(m);

    if (owner != NULL)
        return !is_target(m, owner);
    return m->known.count > 1 || (m->known.count == 1 && !is_target(m, &m->known.at[0]));
}

/* The replica reports a log that cannot be read. */
static bool read_log(struct migration *m, const struct identity *who)
{
    struct wal_identity identity = {.incarnation = who->dir.incarnation, .node_id = who->self};
    struct replica_member members[MEMBERS_MAX];
    struct snapshot_found found = {0};
    struct dkv_error err = {0};
    struct buf report = {0};
    size_t count = 0;
    int status;

    memcpy(identity.cluster_id, who->dir.cluster_id, sizeof(identity.cluster_id));
    status = wal_check(m->fs, &identity,
                       who->members_count < 2 && !who->dir.has_company && who->dir.alone_term == 0,
                       &report, &m->log);
    buf_fini(&report);
    if (status == DKV_OK)
        status = replica_members_in_log(who->members, who->members_count, &m->log, members, &count,
                                        &err);
    if (status == DKV_OK)
        status = snapshot__find(m->fs, &m->log, &found, &err);
    m->snapshot = found.newest;
    m->begins_alone =
        status == DKV_OK && who->dir.alone_term > wal_recovery_term(&m->log, m->log.last_index);
    m->has_peers = count > 1 && !m->begins_alone;
    return status == DKV_OK;
}

static void load_source(struct migration *m, struct conf *conf, size_t i)
{
    const struct backend *backend = &m->known.at[i];
    struct migration_source *source = &m->sources[i];
    char path[PATH_MAX];

    if (!backend->is_durable || is_target(m, backend))
        return;
    /* A plugin would create what is missing, perhaps under a mount point. */
    if (backend_is_gone(m->data_dir, backend)) {
        (void)dkv_error_set(&source->err, DKV_ENOENT, "its files are missing");
    } else if (backend_has_folder(backend) &&
               access(backend_folder(m->data_dir, backend, path), R_OK | W_OK | X_OK) != 0) {
        (void)dkv_error_set(&source->err, DKV_EPERM, "%s", strerror(errno));
    } else {
        source->conf = backend_configure(conf, backend);
        if (storage_load(source->conf, backend->name, &source->storage, &source->err) == DKV_ENOENT)
            (void)dkv_error_set(&source->err, DKV_ENOENT, "its plugin is not installed");
    }
}

int migration_open(struct conf *conf, const struct identity *identity,
                   struct migration **migration_out, struct dkv_error *err)
{
    struct migration *m = xcalloc(1, sizeof(*m));
    int status = backend_describe(conf, conf_settings(conf)->storage.plugin, &m->target, err);

    m->needed[0] = m->data_dir = conf_settings(conf)->node.data_dir;
    m->needed[1] = backend_folder(m->data_dir, &m->target, m->target_folder);
    m->needed[2] = conf_settings(conf)->backup.dir;
    if (strncmp(conf_settings(conf)->archive.url, "file://", strlen("file://")) == 0)
        m->needed[3] = conf_settings(conf)->archive.url + strlen("file://");
    m->home.directory = identity->dir.incarnation;
    memcpy(m->home.cluster_id, identity->dir.cluster_id, sizeof(m->home.cluster_id));
    if (status == DKV_OK)
        status = fs_posix_open(m->data_dir, &m->fs, err);
    if (status != DKV_OK) {
        migration_close(&m);
        return status;
    }
    storage_file_read(m->fs, &m->known);
    m->recorded_count = m->known.count;
    if (identity->dir.has_log && (find_owner(m) == NULL || has_changed(m)))
        backend_discover(conf, m->fs, &m->known);
    /* The path of an unused section must first prove to have this node's data. */
    for (size_t i = m->recorded_count; i < m->known.count; i++)
        m->sources[i].is_foreign = m->known.at[i].location[0] == '/';
    m->is_needed = identity->dir.has_log && has_changed(m) && read_log(m, identity);
    for (size_t i = 0; m->is_needed && i < m->known.count; i++)
        load_source(m, conf, i);
    *migration_out = m;
    return DKV_OK;
}

void migration_close(struct migration **migration)
{
    struct migration *m = *migration;

    if (m == NULL)
        return;
    *migration = NULL;
    for (size_t i = 0; i < BACKENDS_MAX; i++) {
        storage_close(&m->sources[i].storage);
        conf_free(&m->sources[i].conf);
    }
    wal_recovery_fini(&m->log);
    buf_fini(&m->old_copies);
    if (m->fs != NULL)
        m->fs->ops->free(m->fs);
    free(m);
}

bool migration_is_needed(const struct migration *migration)
{
    return migration != NULL && migration->is_needed;
}

bool migration__explain(const struct migration *m, struct dkv_error *err)
{
    const struct backend *old = find_owner(m);
    char label[BACKEND_LABEL_SIZE];

    for (size_t i = 0; old == NULL && i < m->known.count; i++) {
        if (m->sources[i].err.status != DKV_OK && !m->sources[i].is_foreign)
            old = &m->known.at[i];
    }
    if (old == NULL || (!old->is_durable && old->location[0] == '\0'))
        return false;
    (void)backend_label(m->data_dir, old, label);
    if (old->is_durable)
        (void)dkv_error_set(err, DKV_ECORRUPT,
                            "the data is in %s; put that back, and restart to copy it: %s", label,
                            m->sources[old - m->known.at].err.text);
    else
        (void)dkv_error_set(err, DKV_ECORRUPT,
                            "the data is in %s, and in no intact snapshot; run with that again "
                            "(storage.plugin = %s) until snapshot.made is logged",
                            label, old->name);
    return true;
}

/* --- --check-config, which opens no backend because the node may be running --- */

static const struct backend *find_likely_source(const struct migration *m)
{
    const struct backend *owner = find_owner(m);

    if (owner != NULL && (m->snapshot.index != 0 || m->log.base_index == 0))
        return owner;
    for (size_t i = 0; i < m->known.count; i++) {
        if (m->sources[i].storage != NULL && (owner == NULL || m->known.at[i].has_data))
            return &m->known.at[i];
    }
    return NULL;
}

/* The operator may have moved the data there. */
static bool may_target_have_data(struct migration *m)
{
    const struct backend *owner = find_owner(m);

    if (m->target.location[0] == '\0' || backend_is_gone(m->data_dir, &m->target))
        return false;
    return owner == NULL || strcmp(owner->plugin, m->target.plugin) == 0;
}

static void report(struct migration *m, struct conf *conf)
{
    const struct conf_origin *origin = conf_origin(conf, "storage.plugin");
    const struct backend *source = find_likely_source(m);
    char label[BACKEND_LABEL_SIZE];
    struct dkv_error why = {0};

    if (source != NULL) {
        conf_warning(conf, origin,
                     "storage.plugin: this node has data in %s; the next start copies what the "
                     "configured backend lacks",
                     backend_label(m->data_dir, source, label));
        return;
    }
    if (m->snapshot.index != 0 || m->log.base_index == 0 || !migration__explain(m, &why))
        return;
    if (may_target_have_data(m))
        conf_warning(conf, origin, "storage.plugin: unless you have moved it, %s", why.text);
    else if (m->has_peers)
        conf_warning(conf, origin, "storage.plugin: unless a peer sends it, %s", why.text);
    else
        conf_error(conf, origin, "storage.plugin: %s", why.text);
}

static bool lacks_any_source(struct migration *m, const struct identity *who)
{
    return find_owner(m) == NULL && !has_changed(m) && !may_target_have_data(m) &&
           read_log(m, who) && !m->has_peers && m->log.base_index > m->snapshot.index;
}

void migration_check(struct conf *conf, const struct identity *identity)
{
    struct migration *m = NULL;

    (void)migration_open(conf, identity, &m, &(struct dkv_error){0});
    if (migration_is_needed(m))
        report(m, conf);
    else if (m != NULL && lacks_any_source(m, identity))
        conf_warning(conf, conf_origin(conf, "storage.plugin"),
                     "storage.plugin: this backend is empty, and no intact file STORAGE says which "
                     "has the data; start once with the former storage settings");
    migration_close(&m);
}

/* --- once the target is open --- */

static int write_file(struct state_file *file, struct fs *fs)
{
    return storage_file_write(fs, &container_of(file, struct migration, file)->known);
}

static void on_written(struct state_file *file)
{
    const struct migration *m = container_of(file, struct migration, file);
    const char *old = (const char *)m->old_copies.data;
    char label[BACKEND_LABEL_SIZE];

    if (m->is_needed)
        log_info("storage", "storage.changed", "the configured backend has this node's data now",
                 LOG_STR("storage", backend_label(m->data_dir, &m->target, label)), LOG_END);
    for (size_t at = 0; at < m->old_copies.len; at += strlen(old + at) + 1)
        log_info("storage", "storage.old_copy",
                 "this node no longer needs its former backend; you can remove this node's files "
                 "or keys there",
                 LOG_STR("old", old + at), LOG_END);
}

static void note_old_copy(struct migration *m, struct backend *old, struct backend_list *kept)
{
    char path[PATH_MAX], names[PATH_MAX];
    int status;

    old->has_data = false;
    if (old->location[0] == '\0' || backend_find(m->data_dir, kept, old) != NULL)
        return;
    if (!backend_has_folder(old)) {
        /* A server that had the data already may be the old one under another name. */
        if (m->was_empty || m->has_copied || strcmp(old->plugin, m->target.plugin) != 0)
            buf_addf(&m->old_copies, "%s at %s%c", old->plugin, old->location, 0);
        return;
    }
    (void)backend_folder(m->data_dir, old, path);
    status = backend_list_files(m->data_dir, old, m->needed, names);
    if (status == DKV_OK && backend_has_known_files(old))
        buf_addf(&m->old_copies, "%s at %s%c", old->plugin, names, 0);
    else if (backend_is_same_path(path, m->data_dir) ||
             backend_is_same_path(path, m->target_folder))
        return; /* Unknown files cannot be told from those that the node uses. */
    else if (status == DKV_OK)
        buf_addf(&m->old_copies, "the files of %s at %s%c", old->plugin, path, 0);
    /* A purge would wait for a directory in store/ that is no longer recorded. */
    if (status != DKV_ENOENT || (old->location[0] != '/' && access(path, F_OK) == 0))
        backend_add(m->data_dir, kept, old);
}

/* A node that has joined again has set its record aside, but not the copies outside store/. */
static void note_copies_before_removal(struct migration *m, struct backend_list *kept)
{
    char path[PATH_MAX];
    struct fs *fs;

    (void)snprintf(path, sizeof(path), "%s/" REMOVAL_FOLDER, m->data_dir);
    if (m->recorded_count > 0 || fs_posix_open(path, &fs, &(struct dkv_error){0}) != DKV_OK)
        return;
    storage_file_read(fs, &m->known);
    fs->ops->free(fs);
    for (size_t i = 0; i < m->known.count; i++)
        note_old_copy(m, &m->known.at[i], kept);
}

void migration_finish(struct migration *migration, const struct dkv_store *target)
{
    struct migration *m = migration;
    struct backend_list *kept = xcalloc(1, sizeof(*kept));

    m->target.is_durable = (target->caps & DKV_CAP_DURABLE) != 0;
    m->target.has_data = true;
    buf_reset(&m->old_copies);
    backend_add(m->data_dir, kept, &m->target);
    for (size_t i = 0; i < m->known.count; i++) {
        if (migration__is_own(m, i))
            note_old_copy(m, &m->known.at[i], kept);
    }
    note_copies_before_removal(m, kept);
    memcpy(m->known.at, kept->at, kept->count * sizeof(kept->at[0]));
    m->known.count = kept->count;
    free(kept);
    m->file = (struct state_file){
        .kind = &STATE_STORAGE, .write = write_file, .written = on_written, .is_dirty = true};
}

void migration_record(struct migration *migration, struct env *env)
{
    if (state_file_is_due(&migration->file, env))
        state_file_submit(&migration->file, env);
}

int migration_check_old_copies(const struct migration *migration, struct dkv_error *err)
{
    const struct migration *m = migration;
    char path[PATH_MAX], names[PATH_MAX];
    struct backend_list *all = xmalloc(sizeof(*all));
    int status = DKV_ENOENT;

    *all = m->known;
    backend_discover_above(m->data_dir, m->data_dir, all);
    for (size_t i = 0; status == DKV_ENOENT && i < all->count; i++) {
        const struct backend *b = &all->at[i];
        struct backend unknown;

        backend_discover_above(m->data_dir, backend_folder(m->data_dir, b, path), all);
        if (!is_target(m, b))
            status = backend_list_files(m->data_dir, b, m->needed, names);
        /* store/ belongs to the node, so any other file there may be a renamed copy. */
        if (status == DKV_ENOENT && strncmp(b->location, "store/", strlen("store/")) == 0 &&
            !backend_is_same_path(path, m->target_folder)) {
            unknown = *b;
            unknown.plugin[0] = '\0';
            b = &unknown;
            status = backend_list_files(m->data_dir, b, m->needed, names);
        }
        if (status == DKV_OK && !backend_has_known_files(b))
            (void)dkv_error_set(err, STATUS_EFOREIGN, "%s", names);
        else if (status == DKV_OK)
            (void)dkv_error_set(err, DKV_EINVAL,
                                "%s may hold old values; remove that, unless another node needs it",
                                names);
        else if (status != DKV_ENOENT)
            (void)dkv_error_set(err, status, "list %s: %s", path, status_text(status));
    }
    free(all);
    return status == DKV_ENOENT ? DKV_OK : err->status;
}

bool migration_knows_folder(const struct migration *migration, const char *folder)
{
    const struct migration *m = migration;
    char path[PATH_MAX];

    for (size_t i = 1; i < m->known.count; i++) {
        if (backend_is_same_path(folder, backend_folder(m->data_dir, &m->known.at[i], path)))
            return true;
    }
    return backend_folder_holds(folder, m->needed);
}
