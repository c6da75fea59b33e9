#include "node/dev_etcd.h"

#include <errno.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "api/etcd/module.h"
#include "base/address.h"
#include "base/error.h"
#include "base/log.h"

enum { DEFAULT_HTTP_PORT = 8500 };

static bool is_decided;
static struct dkv_error failure;

/* Returns the setting of another listener of this node that has the port, or NULL. */
static const char *find_own_listener(const struct settings *s, unsigned port)
{
    for (size_t i = 0; i < s->http.listen.count; i++) {
        if (s->http.listen.items[i].port == port)
            return "http.listen";
    }
    if (s->metrics.listen.port == port)
        return "metrics.listen";
    return s->peer.listen.port == port ? "peer.listen" : NULL;
}

/* Two nodes that start together would both find the port free, and one would then fail to listen.  An
 * abstract socket is a lock with the scope of a port: it belongs to the network namespace, and ends with
 * the process.  Returns false only if another process holds it. */
static bool take_lock(const char *address)
{
    struct sockaddr_un name = {.sun_family = AF_UNIX};
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    bool is_held;

    if (fd < 0)
        return true;
    (void)snprintf(name.sun_path + 1, sizeof(name.sun_path) - 1, "dkvd --dev %s", address);
    if (bind(fd, (const struct sockaddr *)&name, sizeof(name)) == 0)
        return true;
    is_held = errno == EADDRINUSE;
    close(fd);
    return !is_held;
}

static int check_settings(const struct settings *settings, struct dkv_error *err)
{
    const struct conf_address *address = &settings->etcd.listen.items[0];
    const char *listener = find_own_listener(settings, address->port);

    if (etcd_module_get() == NULL)
        return dkv_error_set(err, DKV_ENOTSUP, "this dkvd was built with --without-etcd");
    if (listener != NULL)
        return dkv_error_set(err, DKV_EUNAVAIL, "%s has port %u", listener,
                             (unsigned)address->port);
    /* Such a node is meant to run beside others, which must still be able to restart. */
    if (find_own_listener(settings, DEFAULT_HTTP_PORT) == NULL)
        return dkv_error_set(err, DKV_EUNAVAIL,
                             "http.listen is not on its default port; set etcd.listen too");
    return DKV_OK;
}

static int claim(const struct settings *settings, struct dkv_error *err)
{
    const struct conf_address *address = &settings->etcd.listen.items[0];
    int status = check_settings(settings, err);

    if (status == DKV_OK)
        status = address_probe(address->text, err);
    if (status == DKV_OK && !take_lock(address->text))
        status = dkv_error_set(err, DKV_EUNAVAIL, "another dkvd --dev has %s", address->text);
    return status;
}

bool dev_etcd_claim(const struct settings *settings)
{
    if (!is_decided) {
        (void)claim(settings, &failure);
        is_decided = true;
    }
    return failure.status == DKV_OK;
}

bool dev_etcd_is_possible(const struct settings *settings)
{
    return check_settings(settings, &(struct dkv_error){0}) == DKV_OK;
}

void dev_etcd_log_failure(void)
{
    if (failure.status != DKV_OK)
        log_warn("node", "node.etcd_off", "starting without etcd's API",
                 LOG_STR("err", failure.text), LOG_END);
}
