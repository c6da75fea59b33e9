/* Certificates and keys of the transports are read again after SIGHUP, and when their files have changed.  That
 * happens beside the loop, because a disk may hang.  What is wrong leaves the old ones at work. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "base/refusals.h"
#include "node/node_private.h"
#include "plugin/transport.h"

enum { LOOK_EVERY_S = 10 };
/* The long list of a company's CA must leave space for revocations by request. */
enum { FILE_REVOKED_MAX = REVOKED_MAX / 2 };

/* --- what the transports have --- */

struct listing {
    unsigned uses; /* of the transport that is being asked */
    struct trust_rows rows;
    struct revoked revoked;
};

static bool is_revoked(void *trust, const struct dkv_certificate_id *id)
{
    return trust_is_revoked(trust, id);
}

void node__attach_trust(struct life *life)
{
    struct transport *const transports[] = {life->plugins.http, life->plugins.peer,
                                            life->plugins.etcd};

    for (size_t i = 0; i < NODE_TRANSPORTS; i++) {
        if (transports[i] == NULL || transport_instance(transports[i])->ops->certificates == NULL)
            continue;
        if (life->trust == NULL)
            life->trust = trust_new();
        transport_set_revocations(transports[i], is_revoked, life->trust);
    }
}

static void add_certificate(void *ctx, int kind, const struct dkv_certificate *certificate)
{
    struct listing *listing = ctx;
    unsigned uses = listing->uses, of_clients = uses & (TRUST_USE_HTTP | TRUST_USE_ETCD);

    if (kind == DKV_CERTIFICATE_OWN)
        trust_rows_add(&listing->rows, TRUST_OWN, certificate, uses);
    else if (kind == DKV_CERTIFICATE_ISSUER)
        trust_rows_add(&listing->rows, TRUST_ISSUER, certificate, uses);
    else if (kind == DKV_CERTIFICATE_NODE_CA && uses != of_clients)
        trust_rows_add(&listing->rows, TRUST_CA, certificate, TRUST_USE_PEER);
    else if (kind == DKV_CERTIFICATE_CLIENT_CA && of_clients != 0)
        trust_rows_add(&listing->rows, TRUST_CA, certificate, of_clients);
    else if (kind == DKV_CERTIFICATE_REVOKED)
        (void)revoked_add(&listing->revoked, &certificate->id);
}

static void keep_revocations(struct life *life, const struct revoked *revoked)
{
    size_t added;
    bool is_long = trust_revoke(life->trust, revoked, FILE_REVOKED_MAX, &added) != DKV_OK;

    if (is_long && !life->has_long_crl)
        log_warn("net", "certificate.list_too_long",
                 "the cluster cannot keep so many revocations; install the crl file on each node",
                 LOG_U64("limit", FILE_REVOKED_MAX), LOG_END);
    life->has_long_crl = is_long;
}

void node__list_certificates(struct node *n)
{
    const struct plugins *p = &n->life->plugins;
    struct transport *const transports[] = {p->peer, p->http, p->etcd};
    struct listing listing = {0};

    if (n->life->trust == NULL)
        return;
    for (size_t i = 0; i < NODE_TRANSPORTS; i++) {
        struct dkv_transport *t = transports[i] == NULL ? NULL : transport_instance(transports[i]);

        if (t == NULL || t->ops->certificates == NULL)
            continue;
        listing.uses = (t == p->peer_transport ? TRUST_USE_PEER : 0U) |
                       (t == p->http_transport ? TRUST_USE_HTTP : 0U) |
                       (t == p->etcd_transport ? TRUST_USE_ETCD : 0U);
        t->ops->certificates(t, add_certificate, &listing);
    }
    keep_revocations(n->life, &listing.revoked);
    free(listing.revoked.ids);
    trust_set_own(n->life->trust, listing.rows);
}

/* --- reading the files again --- */

/* Certificate and key may be exchanged one after the other, so who looks by himself complains only about what is
 * still wrong at the next look, and once. */
static void tell(struct node_keys_trouble *trouble, const struct dkv_error *err, bool is_asked)
{
    bool is_old = strcmp(trouble->text, err->text) == 0;

    if ((is_asked || (is_old && !trouble->is_reported)) && err->text[0] != '\0') {
        if (!is_asked) /* else the whole configuration is refused, and counted */
            refusals_add(REFUSED_FILE);
        log_error("net", "net.reload_failed",
                  "the TLS reload failed; the old certificate and options stay in use",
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
            break;
    }
    node__list_certificates(n);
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
    if (n->stop != NODE_RUNNING)
        return;
    node__reload_token(n);
    if (!n->keys_job.is_busy &&
        (transport_reloads(n->life->plugins.http) || transport_reloads(n->life->plugins.peer) ||
         transport_reloads(n->life->plugins.etcd)))
        node__submit(n, ENV_QUEUE_NAMES, &n->keys_job, look, NULL);
}

void node__watch_keys(struct node *n)
{
    (void)event_add(node__new_event(n, -1, EV_PERSIST, on_time),
                    &(struct timeval){.tv_sec = LOOK_EVERY_S});
    if (!n->life->is_first) /* each life may be shorter than that time */
        on_time(-1, EV_TIMEOUT, n);
}
