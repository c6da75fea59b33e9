/* Warns of or refuses the variables of an etcd server, which a unit or a chart may still set.
 *
 * Only the server's settings count: Kubernetes sets ETCD_SERVICE_HOST and the like for a service of
 * that name, and clients have ETCD_ENDPOINTS.  Values are never shown. */
#include "conf/etcd_variables.h"

#include <fnmatch.h>
#include <string.h>

#include "base/slice.h"
#include "conf/internal.h"

/* The first match counts.  NULL: dkv has no such setting. */
static const struct {
    const char *pattern, *equivalent;
} variables[] = {
    {"NAME", "node.name"},
    {"DATA_DIR", "node.data_dir"},
    {"CONFIG_FILE", "--config"},
    {"LISTEN_CLIENT_*", "etcd.listen"},
    {"ADVERTISE_CLIENT_URLS", "etcd.advertise"},
    {"LISTEN_PEER_URLS", "peer.listen"},
    {"INITIAL_ADVERTISE_PEER_URLS", "peer.advertise"},
    {"LISTEN_METRICS_URLS", "metrics.listen"},
    {"INITIAL_CLUSTER", "cluster.peers"},
    {"INITIAL_CLUSTER_STATE", "cluster.peers or cluster.join"},
    {"INITIAL_CLUSTER_TOKEN", "cluster.name"},
    {"DISCOVERY*", "cluster.peers"},
    {"FORCE_NEW_CLUSTER", "--recover-alone"},
    {"HEARTBEAT_INTERVAL", "raft.heartbeat_interval"},
    {"ELECTION_TIMEOUT", "raft.election_timeout"},
    {"SNAPSHOT_COUNT", "snapshot.log_size"},
    {"SNAPSHOT_CATCHUP_ENTRIES", "snapshot.keep_size"},
    {"QUOTA_BACKEND_BYTES", "map_size of the storage lmdb"},
    {"MAX_REQUEST_BYTES", "cluster.value_max"},
    {"MAX_TXN_OPS", "cluster.max_txn_ops"},
    {"AUTO_COMPACTION_*", "the section [history]"},
    {"*WATCH_PROGRESS_*", "etcd.progress_interval"},
    {"CERT_FILE", "cert of the transport tls"},
    {"KEY_FILE", "key of the transport tls"},
    {"TRUSTED_CA_FILE", "client_ca and client_certs of the transport tls"},
    {"CLIENT_CERT_AUTH", "client_certs of the transport tls"},
    {"*AUTO_TLS", "dkv-make-certs"},
    {"PEER_*_FILE", "the transport tls"},
    {"PEER_*CERT_*", "the transport tls"},
    {"CLIENT_C[ER]*", "the transport tls"},
    {"TLS_M??_VERSION", "the transport tls"},
    {"CIPHER_SUITES", "ciphers of the transport tls"},
    {"CORS", "http.allowed_origins"},
    {"HOST_WHITELIST", "http.allowed_hosts"},
    {"LOG_LEVEL", "log.level"},
    {"LOG_FORMAT", "log.format"},
    {"LOG_OUTPUTS", "log.file"},
    {"WARNING_*", "log.slow_request"},
    {"ROOT_PASSWORD*", "etcdctl user add root, and auth enable"},
    {"AUTH_TOKEN*", NULL},
    {"BACKEND_B*", NULL},
    {"BCRYPT_COST", NULL},
    {"BOOTSTRAP_*", NULL},
    {"COMPACT*", NULL},
    {"CORRUPT_*", NULL},
    {"DISTRIBUTED_TRACING_*", NULL},
    {"DOWNGRADE_*", NULL},
    {"ENABLE_*", NULL},
    {"EXPERIMENTAL_*", NULL},
    {"FEATURE_GATES", NULL},
    {"GRPC_KEEPALIVE_*", NULL},
    {"INITIAL_*", NULL},
    {"LOG*", NULL},
    {"MAX_*", NULL},
    {"MEMORY_MLOCK", NULL},
    {"METRICS", NULL},
    {"PEER_SKIP_*", NULL},
    {"PRE_VOTE", NULL},
    {"RAFT_*", NULL},
    {"SELF_SIGNED_*", NULL},
    {"SOCKET_REUSE_*", NULL},
    {"STRICT_RECONFIG_CHECK", NULL},
    {"UNSAFE_NO_FSYNC", NULL},
    {"WAL_DIR", NULL},
};

enum topic { MEMBERS, DATA_DIR, CLIENT_TLS, CLIENT_CERTS, PEER_TLS, LOGIN, TOPIC_COUNT };

#define ANY "?*"
#define YES "[1tT]*"

/* The names are exact, because a service "etcd-discovery" gives ETCD_DISCOVERY_PORT. */
static const struct {
    const char *name, *value_pattern;
    enum topic topic;
} essentials[] = {
    {"ETCD_INITIAL_CLUSTER", ANY, MEMBERS},
    {"ETCD_INITIAL_CLUSTER_STATE", "existing", MEMBERS},
    {"ETCD_DISCOVERY", ANY, MEMBERS},
    {"ETCD_DISCOVERY_ENDPOINTS", ANY, MEMBERS},
    {"ETCD_DISCOVERY_SRV", ANY, MEMBERS},
    {"ETCD_DATA_DIR", ANY, DATA_DIR},
    {"ETCD_CERT_FILE", ANY, CLIENT_TLS},
    {"ETCD_KEY_FILE", ANY, CLIENT_TLS},
    {"ETCD_AUTO_TLS", YES, CLIENT_TLS},
    {"ETCD_TRUSTED_CA_FILE", ANY, CLIENT_CERTS},
    {"ETCD_CLIENT_CERT_AUTH", YES, CLIENT_CERTS},
    {"ETCD_PEER_CERT_FILE", ANY, PEER_TLS},
    {"ETCD_PEER_KEY_FILE", ANY, PEER_TLS},
    {"ETCD_PEER_TRUSTED_CA_FILE", ANY, PEER_TLS},
    {"ETCD_PEER_CLIENT_CERT_AUTH", YES, PEER_TLS},
    {"ETCD_PEER_AUTO_TLS", YES, PEER_TLS},
    {"ETCD_ROOT_PASSWORD", ANY, LOGIN},
    {"ETCD_ROOT_PASSWORD_FILE", ANY, LOGIN},
};

enum { ESSENTIAL_COUNT = sizeof(essentials) / sizeof(essentials[0]) };
_Static_assert(ESSENTIAL_COUNT <= 32, "each has a bit in conf.etcd_variables");

static const char *const refusals[TOPIC_COUNT] = {
    [MEMBERS] = "this node would found a cluster of its own; set cluster.peers or cluster.join",
    [DATA_DIR] = "the data would be in another directory; set node.data_dir",
    [CLIENT_TLS] = "clients would have no TLS; set http.transport = tls (docs/certificates.md)",
    [CLIENT_CERTS] = "no client would need a certificate; use TLS with client_certs = required",
    [PEER_TLS] = "peers would have no TLS; set peer.transport = tls (docs/certificates.md)",
    [LOGIN] = "no client would need to log in; set access.mode = token (docs/security.md)",
};

static bool has_client_certs(const struct conf *conf)
{
    const char *etcd = settings_etcd_transport(&conf->settings);

    if (text_is(etcd != NULL ? etcd : conf->settings.http.transport, "tcp"))
        return false;
    for (size_t i = 0; i < conf->sections_count; i++) {
        if (conf_section_get(conf->sections[i], "client_certs") != NULL)
            return true;
    }
    return false;
}

void conf_check_etcd_variables(struct conf *conf, bool is_auth_enabled)
{
    bool has_transport = conf__is_typed(conf, "transport.plugin");
    const bool is_set[TOPIC_COUNT] = {
        [MEMBERS] = conf__is_typed(conf, "cluster.peers") || conf__is_typed(conf, "cluster.join"),
        [DATA_DIR] = conf__is_typed(conf, "node.data_dir"),
        [CLIENT_TLS] = has_transport || conf__is_typed(conf, "http.transport") ||
                       conf__is_typed(conf, "etcd.transport"),
        [CLIENT_CERTS] = has_client_certs(conf),
        [PEER_TLS] = has_transport || conf__is_typed(conf, "peer.transport"),
        [LOGIN] = is_auth_enabled || conf__is_typed(conf, "access.mode"),
    };

    for (size_t i = 0; i < ESSENTIAL_COUNT && !conf->settings.dev; i++) {
        const struct conf_origin origin = {.layer = CONF_ENVIRONMENT, .name = essentials[i].name};

        if ((conf->etcd_variables & 1u << i) != 0 && !is_set[essentials[i].topic])
            conf_error(conf, &origin, "dkv does not read it, so %s, or unset the variable",
                       refusals[essentials[i].topic]);
    }
}

/* The environment is gone when conf_check_etcd_variables() runs. */
static void note_if_essential(struct conf *conf, const char *name)
{
    for (size_t i = 0; i < ESSENTIAL_COUNT; i++) {
        if (strcmp(name, essentials[i].name) == 0 &&
            fnmatch(essentials[i].value_pattern, conf__getenv(conf, name), 0) == 0)
            conf->etcd_variables |= 1u << i;
    }
}

void conf__warn_of_etcd_variable(struct conf *conf, const struct conf_origin *origin)
{
    static const char prefix[] = "ETCD_";

    if (strncmp(origin->name, prefix, strlen(prefix)) != 0)
        return;
    note_if_essential(conf, origin->name);
    for (size_t i = 0; i < sizeof(variables) / sizeof(variables[0]); i++) {
        const char *equivalent = variables[i].equivalent;

        if (fnmatch(variables[i].pattern, origin->name + strlen(prefix), 0) == 0) {
            conf_warning(conf, origin,
                         "dkv ignores etcd's settings; %s%s (docs/reference/etcd-api.md)",
                         equivalent != NULL ? "use " : "it has no equivalent",
                         equivalent != NULL ? equivalent : "");
            return;
        }
    }
}
