/* Warns of the variables of an etcd server, which a unit or a chart may still set.
 *
 * Only the server's settings count: Kubernetes sets ETCD_SERVICE_HOST and the like for a service of
 * that name, and clients have ETCD_ENDPOINTS.  Values are never shown. */
#include <fnmatch.h>
#include <string.h>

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

void conf__warn_of_etcd_variable(struct conf *conf, const struct conf_origin *origin)
{
    static const char prefix[] = "ETCD_";

    if (strncmp(origin->name, prefix, strlen(prefix)) != 0)
        return;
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
