#include "node/access_mode.h"

#include "base/address.h"
#include "base/slice.h"
#include "conf/etcd_variables.h"
#include "datadir/auth_mark.h"

enum { WRAPPERS_MAX = 8 };

#define REMEDIES                                                                                   \
    "Under [access], write \"mode = token\" (docs/security.md), or \"mode = off\" to serve "       \
    "everybody; as a variable, that is DKV_ACCESS_MODE"

bool access_mode_is_set(const struct conf *conf)
{
    return conf_origin(conf, "access.mode")->layer != CONF_DEFAULT;
}

/* A wrapper passes its clients on, so the transport that it wraps may be the one that asks. */
static bool requires_certificates(struct conf *conf, const char *transport)
{
    for (int depth = 0; transport != NULL && depth < WRAPPERS_MAX; depth++) {
        const struct conf_section *section = conf_section(conf, "transport", transport);
        const struct conf_item *certs = conf_section_get(section, "client_certs");
        const struct conf_item *inner = conf_section_get(section, "wraps");

        if (certs != NULL && text_is(certs->text, "required"))
            return true;
        transport = inner == NULL ? NULL : inner->text;
    }
    return false;
}

/* The first address at which other machines get in without a certificate, or NULL. */
static const char *find_exposed(struct conf *conf, const struct conf_address_list *listen,
                                const char *transport)
{
    for (size_t i = 0; i < listen->count; i++) {
        if (listen->items[i].host != NULL && !address_is_local_text(listen->items[i].host))
            return requires_certificates(conf, transport) ? NULL : listen->items[i].text;
    }
    return NULL;
}

/* Whoever has made a root token expects a closed node, also on loopback behind a proxy. */
static bool has_unenforced_token(struct conf *conf, const struct settings *ports)
{
    const char *path = conf_settings(conf)->access.token_file;
    const char *etcd = settings_etcd_transport(ports);

    return path != NULL && path[0] != '\0' &&
           (!requires_certificates(conf, ports->http.transport) ||
            (etcd != NULL && !requires_certificates(conf, etcd)));
}

bool access_mode_is_needed(struct conf *conf, const struct settings *ports)
{
    return !access_mode_is_set(conf) &&
           (has_unenforced_token(conf, ports) ||
            find_exposed(conf, &ports->http.listen, ports->http.transport) != NULL ||
            find_exposed(conf, &ports->etcd.listen, ports->etcd.transport) != NULL);
}

static bool is_auth_enabled(const struct settings *s)
{
    struct auth_mark mark;
    struct fs *fs;

    if (s->dev || s->node.data_dir == NULL || fs_posix_open(s->node.data_dir, &fs, NULL) != DKV_OK)
        return false;
    auth_mark_read(&mark, &STATE_AUTH, fs);
    fs->ops->free(fs);
    return mark.is_set;
}

static void refuse_unset_mode(struct conf *conf)
{
    const struct settings *s = conf_settings(conf);
    const char *http = find_exposed(conf, &s->http.listen, s->http.transport);
    const char *etcd = find_exposed(conf, &s->etcd.listen, s->etcd.transport);
    const char *key = http != NULL ? "http.listen" : "etcd.listen";

    if (http != NULL || etcd != NULL)
        conf_error(conf, conf_origin(conf, key),
                   "%s = %s is open to other machines, and access.mode is not set. " REMEDIES, key,
                   http != NULL ? http : etcd);
    else
        conf_error(conf, conf_origin(conf, "access.token_file"),
                   "access.token_file is set, and access.mode is not, so no client would need a "
                   "token. " REMEDIES);
}

/* In etcd, a trusted CA alone makes clients show a certificate. */
static void check_client_ca(struct conf *conf, const char *transport, bool serves_clients)
{
    const struct conf_section *section = conf_section(conf, "transport", transport);
    const struct conf_item *ca = conf_section_get(section, "client_ca");

    if (ca != NULL && conf_section_get(section, "client_certs") == NULL)
        conf_error(conf, &ca->origin,
                   "transport \"%s\": client_ca is set, and client_certs is not, so no client "
                   "would need a certificate. Write \"client_certs = required\"%s, or "
                   "\"client_certs = off\" to ask for none",
                   transport, serves_clients ? "" : " and name this section in http.transport");
    else if (ca != NULL && !serves_clients)
        conf_warning(conf, &ca->origin,
                     "transport \"%s\": client_ca has no effect, because only peers use this "
                     "section; name it in http.transport, or remove client_ca",
                     transport);
}

void access_mode_check(struct conf *conf)
{
    const struct settings *s = conf_settings(conf);
    const char *http = s->http.transport, *etcd = settings_etcd_transport(s);
    const char *peer = s->peer.transport;
    bool has_auth = !access_mode_is_set(conf) && is_auth_enabled(s);

    conf_check_etcd_variables(conf, has_auth);
    if (access_mode_is_needed(conf, s) && !has_auth)
        refuse_unset_mode(conf);
    if (http != NULL)
        check_client_ca(conf, http, true);
    if (etcd != NULL && !text_is(http, etcd))
        check_client_ca(conf, etcd, true);
    if (peer != NULL && !text_is(http, peer) && !text_is(etcd, peer))
        check_client_ca(conf, peer, false);
}
