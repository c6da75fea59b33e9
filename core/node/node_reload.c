/* SIGHUP: the configuration is read again, beside the loop.  What can change without a restart does;
 * the log says what did, what waits for a restart, and, if nothing changed, what is wrong. */
#include <stdlib.h>
#include <string.h>

#include "api/access_log.h"
#include "base/assert.h"
#include "base/log.h"
#include "os/notify.h"
#include "base/shown_conf.h"
#include "base/refusals.h"
#include "os/core_dumps.h"
#include "os/first_token.h"
#include "node/access_mode.h"
#include "node/node_private.h"
#include "plugin/transport.h"

enum { ERRORS_SHOWN_MAX = 8, NAMES_MAX = 400 };

/* --- what is wrong with it --- */

static char *report_of(struct conf *conf)
{
    char *text = NULL;
    size_t len = 0;
    FILE *to = open_memstream(&text, &len);

    dkv_assert(to != NULL);
    conf_report(conf, to);
    (void)fclose(to);
    return text;
}

/* As --check-config prints it, which shows all of it if this is too much for a log. */
static void tell_errors(struct conf *conf)
{
    char *report = report_of(conf), *rest = report, *line;

    refusals_add(REFUSED_FILE);
    for (int i = 0; i < ERRORS_SHOWN_MAX && (line = strsep(&rest, "\n")) != NULL; i++) {
        if (*line != '\0')
            log_error("conf", "conf.error", "configuration", LOG_STR("err", line), LOG_END);
    }
    log_error("conf", "conf.rejected",
              "the configuration that was read again is wrong, the one in force stays; dkvd "
              "--check-config shows all that is wrong",
              LOG_END);
    free(report);
}

/* --- what is different --- */

struct names {
    const struct node *node;
    char text[NAMES_MAX];
    bool wants_reloadable;
};

static bool is_option_of(const char *key, const char *transport)
{
    static const char prefix[] = "transport.";
    const char *name = key + sizeof(prefix) - 1;
    size_t len = strlen(transport);

    return strncmp(key, prefix, sizeof(prefix) - 1) == 0 && strncmp(name, transport, len) == 0 &&
           name[len] == '.';
}

/* A transport that reads its files again takes all its options.  If it could not, nothing is adopted. */
static bool is_taken_over(const struct node *n, const char *key)
{
    const struct settings *s = n->settings;

    return (transport_reloads(n->life->plugins.http) && is_option_of(key, s->http.transport)) ||
           (transport_reloads(n->life->plugins.peer) && is_option_of(key, s->peer.transport)) ||
           (transport_reloads(n->life->plugins.etcd) && is_option_of(key, s->etcd.transport));
}

static void add_name(void *ctx, const char *key, bool is_reloadable)
{
    static const char MORE[] = ", ...";
    struct names *names = ctx;
    size_t used = strlen(names->text), room = sizeof(names->text) - used;

    if ((is_reloadable || is_taken_over(names->node, key)) != names->wants_reloadable)
        return;
    if (strlen(key) + 2 + sizeof(MORE) <= room)
        snprintf(names->text + used, room, "%s%s", used == 0 ? "" : ", ", key);
    else if (used < sizeof(MORE) || strcmp(names->text + used - strlen(MORE), MORE) != 0)
        snprintf(names->text + used, room, "%s", MORE);
}

static void tell_changes(const struct names *applied, const struct names *waiting)
{
    const char *done = applied->text[0] == '\0' ? NULL : applied->text;

    if (waiting->text[0] != '\0')
        log_warn("conf", "conf.reloaded",
                 "the configuration was read again; some of it needs a restart",
                 LOG_STR("applied", done), LOG_STR("needs_restart", waiting->text), LOG_END);
    else
        log_info("conf", "conf.reloaded", "the configuration was read again",
                 LOG_STR("applied", done), LOG_END);
}

void node__set_log_levels(const struct conf_log_levels *levels)
{
    (void)log_set_level(NULL, levels->others);
    for (size_t i = 0; i < levels->count; i++) {
        if (levels->items[i].component != NULL)
            (void)log_set_level(levels->items[i].component, levels->items[i].level);
    }
}

/* Only a plugin can say which of its options are secret, so none of them leaves the node. */
void node__show_conf(struct conf *conf)
{
    char *text = NULL;
    size_t len;
    FILE *to = open_memstream(&text, &len);

    if (to == NULL)
        return;
    conf_dump(conf, CONF_INI, NULL, NULL, to);
    (void)fclose(to);
    shown_conf_set(text);
}

/* What needs a restart is logged at each reload until the node restarts. */
static void adopt(struct node *n, struct conf *conf)
{
    struct conf *old = n->life->conf;
    struct names applied = {.node = n, .wants_reloadable = true}, waiting = {.node = n};

    conf_diff(old, conf, add_name, &applied);
    conf_diff(n->conf, conf, add_name, &waiting);
    n->life->conf = conf;
    node__set_access(n, n->reload.has_first ? &n->reload.first : NULL);
    node__reload_token(n);
    conf_inherit_tables(conf, n->conf);
    node__show_conf(conf);
    node__adopt_limits(n);
    core_dumps_allow(conf_settings(conf)->node.core_dumps);
    access_log_enable(conf_settings(conf)->log.requests);
    (void)log_set_level("conf", LOG_INFO); /* who asked gets an answer */
    tell_changes(&applied, &waiting);
    node__set_log_levels(&conf_settings(conf)->log.level);
    if (old != n->conf)
        conf_free(&old);
}

void node__apply_latest_conf(struct node *n)
{
    if (n->life->conf == n->conf)
        return;
    node__adopt_limits(n);
    node__set_log_levels(&conf_settings(n->life->conf)->log.level);
    access_log_enable(conf_settings(n->life->conf)->log.requests);
}

/* --- reading it: a disk that hangs must not stop the loop --- */

static void reload_work(struct node *n)
{
    n->reload.conf = n->life->source->load(n->life->source->ctx);
    n->reload.has_first = first_token_read(n->reload.conf, &n->reload.first);
    access_mode_check(n->reload.conf);
    if (!conf_failed(n->reload.conf)) /* all of it is taken over, or nothing */
        node__read_keys(n, n->reload.conf);
}

static void reload_done(struct node *n)
{
    struct conf *conf = n->reload.conf;

    n->reload.conf = NULL;
    if (conf_failed(conf)) {
        tell_errors(conf);
        conf_free(&conf);
    } else {
        adopt(n, conf);
        node__tell_access(n);
    }
    if (n->stop == NODE_RUNNING)
        notify_ready();
    if (n->life->wants_reload)
        node__reload(n);
}

void node__reload(struct node *n)
{
    n->life->wants_reload = n->reload.job.is_busy || n->stop != NODE_RUNNING;
    if (n->life->wants_reload)
        return; /* after this one, or in the next life */
    notify_reloading();
    node__submit(n, ENV_QUEUE_NAMES, &n->reload.job, reload_work, reload_done);
}
