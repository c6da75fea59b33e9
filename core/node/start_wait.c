#include "node/start_wait.h"

#include <signal.h>
#include <string.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/log.h"
#include "datadir/mount.h"
#include "datadir/ownership.h"
#include "node/node_private.h"
#include "os/addresses.h"
#include "os/notify.h"

enum { NEW_CAUSE_US = 5 * 1000 * 1000, SAME_CAUSE_US = 60 * 1000 * 1000 };

static bool has_lost_log(const struct settings *s, struct dkv_error *why)
{
    return s->log.file != NULL && s->node.data_dir != NULL &&
           mount_file_is_lost(s->node.data_dir, s->log.file, why);
}

static bool awaits_mount(struct start_wait *wait, const struct conf *conf, bool has_data)
{
    const char *data_dir = conf_settings(conf)->node.data_dir;
    const struct conf_folder *folder;

    /* Other files do not count, because a mount point may hold a marker. */
    if (!has_data && mount_is_awaited(data_dir, &wait->was_missing[0], &wait->cause))
        return true;
    if (has_data && has_lost_log(conf_settings(conf), &wait->cause))
        return true;
    for (size_t i = 0; (folder = conf_folder_at(conf, i)) != NULL; i++) {
        const char *path = folder->entry->items[0].text;

        if (has_data && mount_place_is_lost(data_dir, path, &wait->cause))
            return true;
        /* The start creates the data directory, which may be the parent. */
        if (mount_contains(data_dir, path) || mount_has_files(path))
            continue;
        if (mount_place_has_volume(data_dir, path)
                ? mount_is_in_fstab_only(path, &wait->cause)
                : mount_is_awaited(path, &wait->was_missing[1 + i], &wait->cause))
            return true;
    }
    return false;
}

bool start_must_wait(struct start_wait *wait, const struct conf *conf)
{
    const struct settings *s = conf_settings(conf);
    bool has_dir = !s->dev && s->node.data_dir != NULL && s->node.data_dir[0] == '/';
    char name[DATADIR_NAME_MAX];
    bool has_data = has_dir && datadir_find_name(s->node.data_dir, name, sizeof(name));

    /* The data directory gives defaults, so errors in the configuration may follow from its absence. */
    if (has_dir && awaits_mount(wait, conf, has_data))
        return true;
    if (conf_failed(conf))
        return conf_may_recover(conf, has_data, &wait->cause);
    if (has_dir && !has_data && s->cluster.bootstrap == SETTINGS_BOOTSTRAP_NO &&
        s->peer.listen.host == NULL) {
        (void)dkv_error_set(&wait->cause, DKV_EUNAVAIL,
                            "data directory %s has no data, and cluster.bootstrap = no forbids a "
                            "new cluster: mount it, set cluster.join, or allow the bootstrap",
                            s->node.data_dir);
        return true;
    }
    if (has_data && removal_is_recent(s->node.data_dir, (uint64_t)clock_wall_s())) {
        (void)dkv_error_set(
            &wait->cause, DKV_EUNAVAIL,
            "this node was just removed, and joins again %d s after that unless it is stopped",
            REMOVAL_DELAY_S);
        return true;
    }
    return addresses_probe(conf, &wait->cause) == DKV_ENOENT;
}

static void log_cause(struct start_wait *wait, struct conf *conf)
{
    bool is_same = strcmp(wait->cause.text, wait->logged.text) == 0;
    struct settings settings = *conf_settings(conf);
    struct dkv_error ignored = {0};

    if (wait->logged_us == 0)
        conf_report(conf, stderr);
    else if (clock_now_us() < wait->logged_us + (is_same ? SAME_CAUSE_US : NEW_CAUSE_US))
        return;
    wait->logged = wait->cause;
    wait->logged_us = clock_now_us();
    /* Without its file, the log goes to standard error. */
    if (has_lost_log(&settings, &ignored))
        settings.log.file = NULL;
    (void)node__start_log(&settings, &ignored);
    log_warn("node", "node.waiting", "the node cannot start yet, and tries again every second",
             LOG_STR("err", wait->cause.text), LOG_END);
    log_stop(1000);
}

static sigset_t stop_signals(void)
{
    sigset_t signals;

    (void)sigemptyset(&signals);
    (void)sigaddset(&signals, SIGTERM);
    (void)sigaddset(&signals, SIGINT);
    return signals;
}

bool start_wait_pause(struct start_wait *wait, struct conf *conf)
{
    const sigset_t signals = stop_signals();

    /* A log rotation or a reload would end a process that has no handlers yet. */
    (void)signal(SIGUSR1, SIG_IGN);
    if (conf_has_file(conf))
        (void)signal(SIGHUP, SIG_IGN);
    (void)pthread_sigmask(SIG_BLOCK, &signals, NULL);
    log_cause(wait, conf);
    notify_extend_begin();
    notify_status("waiting: %s", wait->cause.text);
    return sigtimedwait(&signals, NULL, &(struct timespec){.tv_sec = 1}) < 0;
}

static void make_places(const struct conf *conf)
{
    const struct settings *s = conf_settings(conf);
    const struct conf_folder *folder;
    struct stat facts;

    /* The service's user could not enter what a mistaken start as root creates. */
    if (conf_failed(conf) || s->dev || stat(s->node.data_dir, &facts) != 0 ||
        !ownership_allows(s->node.data_dir, &facts, &(struct dkv_error){0}))
        return;
    mount_make_place(s->node.data_dir, mount_parent_of(s->log.file).text);
    for (size_t i = 0; (folder = conf_folder_at(conf, i)) != NULL; i++)
        mount_make_place(s->node.data_dir, folder->entry->items[0].text);
}

void start_wait_end(const struct conf *conf)
{
    const sigset_t signals = stop_signals();

    make_places(conf);
    (void)pthread_sigmask(SIG_UNBLOCK, &signals, NULL);
}
