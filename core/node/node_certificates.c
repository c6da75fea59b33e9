/* Certificates and keys of the transports are read again after SIGHUP, and when their files have changed.  That
 * happens beside the loop, because a disk may hang.  What is wrong leaves the old ones at work. */
#include <stdio.h>
#include <string.h>

#include "base/log.h"
#include "base/refusals.h"
#include "node/node_private.h"
#include "plugin/transport.h"

enum { LOOK_EVERY_S = 10 };

/* Certificate and key may be exchanged one after the other, so who looks by himself complains only about what is
 * still wrong at the next look, and once. */
static void tell(struct node_keys_trouble *trouble, const struct dkv_error *err, bool is_asked)
{
    bool is_old = strcmp(trouble->text, err->text) == 0;

    if ((is_asked || (is_old && !trouble->is_reported)) && err->text[0] != '\0') {
        if (!is_asked) /* else the whole configuration is refused, and counted */
            refusals_add(REFUSED_FILE);
        log_error("net", "net.reload_failed",
                  "what a transport was to take over is wrong; the old certificate and options "
                  "stay in use",
                  LOG_STR("err", err->text), LOG_END);
        trouble->is_reported = true;
    }
    if (!is_old)
        trouble->is_reported = is_asked;
    snprintf(trouble->text, sizeof(trouble->text), "%s", err->text);
}

void node__read_keys(struct node *n, struct conf *conf)
{
    struct transport *const transports[] = {n->life->plugins.http, n->life->plugins.peer,
                                            n->life->plugins.etcd};

    for (size_t i = 0; i < NODE_TRANSPORTS; i++) {
        struct dkv_error err = {0};

        if (transports[i] == NULL)
            continue;
        (void)transport_reload(transports[i], conf, &err);
        tell(&n->life->keys_trouble[i], &err, conf != NULL);
        if (conf != NULL && conf_failed(conf))
            return;
    }
}

static void look(struct node *n)
{
    node__read_keys(n, NULL);
}

static void on_time(evutil_socket_t fd, short what, void *arg)
{
    struct node *n = arg;

    (void)fd;
    (void)what;
    if (!n->keys_job.is_busy && n->stop == NODE_RUNNING)
        node__submit(n, ENV_QUEUE_NAMES, &n->keys_job, look, NULL);
}

void node__watch_keys(struct node *n)
{
    if (!transport_reloads(n->life->plugins.http) && !transport_reloads(n->life->plugins.peer) &&
        !transport_reloads(n->life->plugins.etcd))
        return;
    (void)event_add(node__new_event(n, -1, EV_PERSIST, on_time),
                    &(struct timeval){.tv_sec = LOOK_EVERY_S});
    if (!n->life->is_first) /* each life may be shorter than that time */
        on_time(-1, EV_TIMEOUT, n);
}
