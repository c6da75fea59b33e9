/* Defaults that depend on other keys. */
#include <string.h>
#include <unistd.h>

#include "base/address.h"
#include "conf/internal.h"

#define LONE_PEER_ADDRESS "127.0.0.1:8300"
#define PEER_PORT         8300u
#define NAME_SIZE         64u

static bool is_set(const struct conf *conf, const char *section, const char *name)
{
    return conf__value(conf, section, name)->count != 0;
}

/* `why` stands behind "default" in --dump-config. */
static void set(struct conf *conf, const char *section, const char *name, const char *text,
                const char *why)
{
    const struct conf_key *key = conf_schema_find(section, name);
    struct conf_entry *entry = conf__value(conf, section, name);

    entry->key = name;
    entry->origin = (struct conf_origin){.layer = CONF_DEFAULT, .name = why};
    entry->items = conf__alloc(conf, sizeof(*entry->items));
    entry->items->text = text;
    entry->items->origin = entry->origin;
    entry->count = 1;
    conf__convert(conf, key);
}

/* A container that is made anew with the volume of the one before has another host name, and is the same
 * node. */
static bool derive_name_from_data(struct conf *conf)
{
    const char *data_dir = conf->settings.node.data_dir;
    char name[NAME_SIZE];

    if (conf->input->find_name == NULL || data_dir == NULL || data_dir[0] == '\0' ||
        !conf->input->find_name(data_dir, name, sizeof(name)))
        return false;
    set(conf, "node", "name", conf__strdup(conf, name), "the name in node.data_dir");
    return true;
}

static void derive_name(struct conf *conf)
{
    char host[256] = "";
    const char *name = conf->input->host_name;

    if (is_set(conf, "node", "name") || derive_name_from_data(conf))
        return;
    if (name == NULL) {
        if (gethostname(host, sizeof(host) - 1) != 0)
            host[0] = '\0';
        name = host;
    }
    name = conf__strndup(conf, name, strcspn(name, "."));
    set(conf, "node", "name", name, "the host name");
}

/* This node's entry in cluster.peers; NULL if there is none, or only a wrong one. */
static const struct conf_peer *find_self(const struct conf *conf)
{
    const struct conf_peer_list *peers = &conf->settings.cluster.peers;
    const char *name = conf->settings.node.name;

    for (size_t i = 0; i < peers->count && name != NULL; i++) {
        if (peers->items[i].address.host != NULL && strcmp(peers->items[i].name, name) == 0)
            return &peers->items[i];
    }
    return NULL;
}

/* A node that joins advertises its host name, which other machines often know, and containers always do. */
static void derive_peer_advertise(struct conf *conf)
{
    const struct conf_peer *self = find_self(conf);
    const struct conf_address *listen = &conf->settings.peer.listen;
    unsigned port = listen->host == NULL ? PEER_PORT : listen->port;
    char host[256] = "";

    if (is_set(conf, "peer", "advertise"))
        return;
    if (self != NULL)
        set(conf, "peer", "advertise", self->address.text, "from cluster.peers");
    else if (listen->host != NULL && !address_is_any(listen->host))
        set(conf, "peer", "advertise", listen->text, "from peer.listen");
    else if (gethostname(host, sizeof(host) - 1) == 0 && host[0] != '\0')
        set(conf, "peer", "advertise", conf__printf(conf, "%s:%u", host, port), "the host name");
}

/* A node that goes on without TLS and without peer.insecure must not open its port any wider. */
static bool stays_on_own_address(const struct conf *conf)
{
    const struct settings_peer *peer = &conf->settings.peer;

    return peer->history.exposure != EXPOSURE_NONE && peer->transport != NULL &&
           strcmp(peer->transport, "tcp") == 0;
}

/* Release 0.1 opened no peer port on a single node, and an upgrade must not open one either. */
static bool stays_closed(const struct conf *conf)
{
    const struct conf_peer *self = find_self(conf);

    return conf->settings.peer.history.exposure == EXPOSURE_NO_PORT && stays_on_own_address(conf) &&
           self != NULL && !address_is_local_text(self->address.host);
}

/* All addresses: the others may know this node by a name that means another address here, or by one that
 * a translation or a later interface leads to.  But nodes that talk on loopback are kept there. */
static void derive_peer_listen(struct conf *conf)
{
    const struct conf_peer *self = find_self(conf);
    const struct conf_address *own = self != NULL ? &self->address : &conf->settings.peer.advertise;

    if (is_set(conf, "peer", "listen"))
        return;
    if (stays_closed(conf))
        conf_warning(conf, conf_origin(conf, "cluster.peers"),
                     "this single node opens no port for peers, as in release 0.1; before other "
                     "nodes can join, set peer.transport = tls or peer.insecure = yes");
    else if (own->host == NULL)
        set(conf, "peer", "listen", conf__printf(conf, "%u", PEER_PORT), "the usual port");
    else if (address_is_local_text(own->host) || stays_on_own_address(conf))
        set(conf, "peer", "listen", own->text,
            self != NULL ? "from cluster.peers" : "from peer.advertise");
    else
        set(conf, "peer", "listen", conf__printf(conf, "%u", (unsigned)own->port),
            self != NULL ? "the port in cluster.peers" : "the port in peer.advertise");
}

/* peer.insecure vouches for the network of the members, and not for the machine's other ones. */
static void narrow_peer_listen(struct conf *conf)
{
    const struct settings_peer *peer = &conf->settings.peer;
    const struct conf_peer *self = find_self(conf);
    const struct conf_address *own = self != NULL ? &self->address : &peer->advertise;
    const char *host;

    if (!peer->insecure || peer->transport == NULL || strcmp(peer->transport, "tls") == 0 ||
        conf->input->find_peer_host == NULL || own->host == NULL || peer->listen.host == NULL ||
        conf_origin(conf, "peer.listen")->layer != CONF_DEFAULT ||
        !address_is_any(peer->listen.host))
        return;
    host = conf->input->find_peer_host(&conf->settings, own);
    if (host != NULL)
        set(conf, "peer", "listen",
            conf__printf(conf, strchr(host, ':') == NULL ? "%s:%u" : "[%s]:%u", host,
                         (unsigned)peer->listen.port),
            "the node's own address");
    else
        conf_warning(conf, conf_origin(conf, "peer.insecure"),
                     "%s is no address of this machine that peers can reach, so the peer port is "
                     "open on all addresses; set peer.listen to the one at which they arrive",
                     own->host);
}

static void derive_peers(struct conf *conf)
{
    struct conf_entry *peers = conf__value(conf, "cluster", "peers");

    if (conf->settings.node.name == NULL)
        return;
    if (peers->count == 0 && is_set(conf, "cluster", "join")) {
        *peers = *conf__value(conf, "cluster", "join");
        peers->key = "peers";
        peers->origin = (struct conf_origin){.layer = CONF_DEFAULT, .name = "from cluster.join"};
        conf__convert(conf, conf_schema_find("cluster", "peers"));
    }
    if (peers->count == 0) {
        set(conf, "cluster", "peers",
            conf__printf(conf, "%s=%s", conf->settings.node.name, LONE_PEER_ADDRESS),
            "this node alone");
    } else {
        derive_peer_listen(conf);
        derive_peer_advertise(conf);
        narrow_peer_listen(conf);
    }
}

/* Nobody can connect to 0.0.0.0, so the host that others use is advertised instead. */
static void derive_advertise(struct conf *conf, const char *section,
                             const struct conf_address_list *listen)
{
    const char *http_host = conf->settings.http.advertise.host;
    const struct conf_peer *self = find_self(conf);
    const char *host =
        self != NULL ? self->address.host : conf->settings.peer.advertise.host; /* who joins */
    const char *source = self != NULL ? "cluster.peers" : "peer.advertise";

    if (is_set(conf, section, "advertise") || listen->count == 0 || listen->items[0].host == NULL)
        return;
    if (http_host != NULL && !address_is_any(http_host) && !address_is_local_text(http_host)) {
        host = http_host;
        source = "http.advertise";
    }
    if (!address_is_any(listen->items[0].host))
        set(conf, section, "advertise", listen->items[0].text,
            conf__printf(conf, "from %s.listen", section));
    else if (host != NULL)
        set(conf, section, "advertise",
            conf__printf(conf, strchr(host, ':') == NULL ? "%s:%u" : "[%s]:%u", host,
                         (unsigned)listen->items[0].port),
            conf__printf(conf, "from %s and %s.listen", source, section));
}

static void derive_transport(struct conf *conf, const char *section)
{
    if (!is_set(conf, section, "transport"))
        set(conf, section, "transport", conf->settings.transport.plugin, "from transport.plugin");
}

/* Nobody has asked for the etcd.listen of --dev, so it must not keep the node from starting. */
static void drop_unusable_dev_etcd(struct conf *conf)
{
    if (conf_origin(conf, "etcd.listen")->layer != CONF_PRESET ||
        conf->input->can_serve_dev_etcd == NULL || conf->input->can_serve_dev_etcd(&conf->settings))
        return;
    conf__value(conf, "etcd", "listen")->count = 0;
    conf->settings.etcd.listen = (struct conf_address_list){0};
}

/* A node whose clients need TLS must not get an open port beside that one. */
static void derive_etcd(struct conf *conf)
{
    const struct settings *s = &conf->settings;

    if (s->etcd.listen.count == 0)
        return;
    if (!is_set(conf, "etcd", "transport") && s->http.transport != NULL)
        set(conf, "etcd", "transport", s->http.transport, "from http.transport");
    derive_advertise(conf, "etcd", &s->etcd.listen);
}

static void find_history(struct conf *conf)
{
    struct settings *s = &conf->settings;

    if (conf->input->find_history != NULL && !s->dev && !s->peer.insecure &&
        s->node.data_dir != NULL && s->node.data_dir[0] == '/')
        conf->input->find_history(s->node.data_dir, &s->peer.history);
}

static bool is_default(const struct conf *conf, const char *name)
{
    return conf__value(conf, "cluster", name)->origin.layer == CONF_DEFAULT;
}

/* A configuration that was valid with the defaults of release 0.3 stays so. */
static void derive_sizes(struct conf *conf)
{
    struct settings_cluster *cluster = &conf->settings.cluster;

    cluster->base_key_max = is_default(conf, "key_max") ? 500 : cluster->key_max;
    cluster->base_value_max = is_default(conf, "value_max") ? 1 << 20 : cluster->value_max;
    if (is_default(conf, "value_max") && !conf__holds_value_max(conf))
        set(conf, "cluster", "value_max", "1MiB", "other sizes are too small for more");
    if (is_default(conf, "key_max") && conf->settings.wal.segment_size < conf__segment_min(conf))
        set(conf, "cluster", "key_max", "500B", "wal.segment_size is too small for more");
}

void conf__derive(struct conf *conf)
{
    if (conf->settings.transport.plugin != NULL) {
        derive_transport(conf, "http");
        derive_transport(conf, "peer");
    }
    find_history(conf);
    derive_name(conf);
    derive_peers(conf);
    derive_advertise(conf, "http", &conf->settings.http.listen);
    drop_unusable_dev_etcd(conf);
    derive_etcd(conf);
    derive_sizes(conf);
    conf__derive_memory(conf);
}

static void set_port(struct conf *conf, struct conf_address *address, uint16_t port)
{
    const char *colon = strrchr(address->text, ':');
    int len = colon == NULL ? 0 : (int)(colon + 1 - address->text);

    address->text = conf__printf(conf, "%.*s%u", len, address->text, (unsigned)port);
    address->port = port;
}

static void replace_port_zero(struct conf *conf, struct conf_address_list *listen,
                              struct conf_address *advertise, uint16_t (*choose)(const char *host))
{
    struct conf_address *items = conf__alloc(conf, (listen->count + 1) * sizeof(*items));

    for (size_t i = 0; i < listen->count; i++) {
        items[i] = listen->items[i];
        if (items[i].port == 0)
            set_port(conf, &items[i], choose(items[i].host));
    }
    listen->items = items;
    if (listen->count > 0 && advertise->host != NULL && advertise->port == 0)
        set_port(conf, advertise, items[0].port);
}

void conf_replace_port_zero(struct conf *conf, uint16_t (*choose)(const char *host))
{
    struct settings *s = &conf->settings;

    replace_port_zero(conf, &s->http.listen, &s->http.advertise, choose);
    replace_port_zero(conf, &s->etcd.listen, &s->etcd.advertise, choose);
    if (s->metrics.listen.host != NULL && s->metrics.listen.port == 0)
        set_port(conf, &s->metrics.listen, choose(s->metrics.listen.host));
}
