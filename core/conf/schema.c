#include "conf/schema.h"

#include <string.h>

#include "conf/settings.h"

#define MS(n)  ((n)*UINT64_C(1000))
#define SEC(n) ((n)*UINT64_C(1000000))
#define MIN(n) SEC((n)*UINT64_C(60))
#define KIB(n) ((n)*UINT64_C(1024))
#define MIB(n) KIB((n)*UINT64_C(1024))
#define GIB(n) MIB((n)*UINT64_C(1024))

#define LIVE       CONF_KEY_LIVE
#define RELOADABLE CONF_KEY_RELOADABLE

/* clang-format off */
#define FIELD(member) .offset = offsetof(struct settings, member)
#define KEY(section_, name_, type_) \
    .section = section_, .name = name_, .type = CONF_TYPE_##type_
/* clang-format on */

/* In the order of the enum in conf/settings.h. */
static const char *const BOOTSTRAP_MODES[] = {"no", "yes", "all", NULL};
static const char *const ACCESS_MODES[] = {"off", "token", NULL};
static const char *const RESTORE_MODES[] = {"no", "if-present", "required", NULL};
/* In the order of the enum in base/log.h. */
static const char *const LOG_FORMATS[] = {"auto", "text", "json", NULL};

const struct conf_section_help conf_schema_sections[] = {
    {"node", "This node."},
    {"cluster", "The cluster.  The same on every node."},
    {"http", "The REST interface, for clients."},
    {"etcd", "etcd's v3 API: gRPC and the JSON gateway.  The limits of [http] hold here too."},
    {"access", "Authentication of clients.  The same on every node."},
    {"peer", "Traffic between the nodes."},
    {"storage", "Where the data lives.  A plugin's own options stand in [storage \"NAME\"];\n"
                "dkvd --plugin-help NAME lists them.  A cache over another storage:\n"
                "plugin = cache here, and wraps = lmdb and size = 256M in [storage \"cache\"]."},
    {"transport", "TCP or TLS.  A plugin's own options stand in [transport \"NAME\"]."},
    {"raft", "Consensus.  The same on every node."},
    {"history", "Past changes, for watches and reads at a revision."},
    {"snapshot", "Snapshots and log compaction."},
    {"backup", "Scheduled backups."},
    {"archive", "The continuous archive, in S3 or a directory.  The same on every node."},
    {"wal", "The log on disk."},
    {"threads", "Threads."},
    {"metrics", "Prometheus metrics, which http.listen serves too."},
    {"log", "Messages of the daemon."},
    {NULL, NULL},
};

const struct conf_key conf_schema[] = {
    {KEY("node", "name", NAME), .flags = LIVE, .sample = "n1", FIELD(node.name),
     .help =
         "Name of this node, unique in the cluster. Default: as in data_dir, else the host name."},
    {KEY("node", "data_dir", TEXT), .flags = LIVE, .fallback = "/var/lib/dkv", FIELD(node.data_dir),
     .help = "Directory for everything this node keeps: an absolute path whose parent exists. For "
             "one dkvd only."},
    {KEY("node", "allow_any_filesystem", BOOL), .fallback = "no", FIELD(node.allow_any_filesystem),
     .help = "Accept a data_dir on tmpfs, overlayfs, nfs and the like, which can lose data."},
    {KEY("node", "core_dumps", BOOL), .fallback = "no", .flags = RELOADABLE, FIELD(node.core_dumps),
     .help = "A crash leaves a core dump, to find its cause. Tokens, keys and data are in it."},

    {KEY("cluster", "name", NAME), .fallback = "dkv", FIELD(cluster.name),
     .help = "Name of the cluster; nodes of another name are refused."},
    {KEY("cluster", "peers", PEER_LIST),
     .sample = "n1=10.0.0.1:8300, n2=10.0.0.2:8300, n3=10.0.0.3:8300", FIELD(cluster.peers),
     .help =
         "The first nodes, name=host:port each, the same line everywhere. Who is not among them "
         "joins. Default: this node alone."},
    {KEY("cluster", "join", PEER_LIST), .sample = "n1=10.0.0.1:8300, n2=10.0.0.2:8300",
     FIELD(cluster.join),
     .help = "Nodes to ask, by one that joins their cluster and never begins one. Default: none."},
    {KEY("cluster", "bootstrap", CHOICE), .fallback = "yes", .choices = BOOTSTRAP_MODES,
     FIELD(cluster.bootstrap),
     .help = "Empty nodes bootstrap a cluster: all (if all of peers are empty), yes (a majority) "
             "or no."},
    {KEY("cluster", "auto_join", BOOL), .fallback = "no", .flags = RELOADABLE,
     FIELD(cluster.auto_join),
     .help =
         "Admit nodes without an operator, and join again after a removal. Peers must be trusted."},
    {KEY("cluster", "key_max", SIZE), .fallback = "4KiB", .min = 1, .max = KIB(4),
     FIELD(cluster.key_max),
     .help = "Longest key. The default is 500B until every member can hold more."},
    {KEY("cluster", "value_max", SIZE), .fallback = "2MiB", .min = 1, .max = MIB(8),
     FIELD(cluster.value_max),
     .help = "Longest value. The default is 1MiB until every member can hold more."},
    {KEY("cluster", "max_txn_ops", INT), .fallback = "128", .min = 128, .max = 10000,
     .flags = RELOADABLE, FIELD(cluster.max_txn_ops),
     .help = "Most conditions, or operations of one branch, in a transaction."},
    {KEY("cluster", "max_deadlines", INT), .fallback = "4000000", .min = 1, .max = 100000000,
     .flags = RELOADABLE, FIELD(cluster.max_deadlines),
     .help = "Most leases and idempotency keys together; the leader refuses more."},
    {KEY("cluster", "idempotency_ttl", DURATION), .fallback = "5m", .min = MS(1000),
     .max = MIN(1440), FIELD(cluster.idempotency_ttl_us),
     .help = "How long the result of a write with an Idempotency-Key is kept."},

    {KEY("http", "listen", ADDRESS_LIST), .flags = LIVE, .fallback = "127.0.0.1:8500",
     FIELD(http.listen),
     .help = "Addresses to serve clients on; a port alone: all of this machine."},
    {KEY("http", "advertise", ADDRESS), .sample = "10.0.0.1:8500", FIELD(http.advertise),
     .help = "The address that others get. Default: http.listen, with the host of cluster.peers "
             "for all."},
    {KEY("http", "allowed_hosts", TEXT_LIST), .sample = "kv.example.org, kv1.example.org",
     FIELD(http.allowed_hosts),
     .help = "Host names besides IP addresses and this node's; * for any. Default: any, but in "
             "browsers."},
    {KEY("http", "allowed_origins", TEXT_LIST), .sample = "https://console.example.org",
     FIELD(http.allowed_origins),
     .help = "Other sites' pages that may use this node (Origin); * for any. Default: none."},
    {KEY("http", "transport", NAME), .sample = "tcp", FIELD(http.transport),
     .help = "Transport plugin for clients. Default: transport.plugin."},
    {KEY("http", "max_connections", INT), .fallback = "4096", .min = 1, .max = 1000000,
     FIELD(http.max_connections),
     .help = "Client connections; for one more, the oldest idle one is closed."},
    {KEY("http", "max_connections_per_ip", INT), .fallback = "1024", .max = 1000000,
     FIELD(http.max_connections_per_ip),
     .help = "Client connections from one address; 0 = no limit, for a proxy in front."},
    {KEY("http", "max_waiting", INT), .fallback = "0", .max = 1000000, FIELD(http.max_waiting),
     .help = "Watches, long polls and requests that wait for a lock; 0 = 3/4 of max_connections."},
    {KEY("http", "header_timeout", DURATION), .fallback = "5s", .min = MS(10), .max = MIN(10),
     .flags = RELOADABLE, FIELD(http.header_timeout_us),
     .help = "From the first byte of a request to the end of its headers."},
    {KEY("http", "body_timeout", DURATION), .fallback = "10s", .min = MS(10), .max = MIN(60),
     .flags = RELOADABLE, FIELD(http.body_timeout_us),
     .help = "Longest time without a byte of a request's body."},
    {KEY("http", "idle_timeout", DURATION), .fallback = "620s", .min = MS(10), .max = MIN(1440),
     .flags = RELOADABLE, FIELD(http.idle_timeout_us),
     .help =
         "Between two requests. Longer than load balancers keep idle connections: 60s to 600s."},
    {KEY("http", "write_timeout", DURATION), .fallback = "10s", .min = MS(10), .max = MIN(60),
     .flags = RELOADABLE, FIELD(http.write_timeout_us),
     .help = "A client that reads less than 1 KiB/s of its answer for so long is cut off."},
    {KEY("http", "request_timeout", DURATION), .fallback = "5s", .min = MS(10), .max = MIN(10),
     .flags = RELOADABLE, FIELD(http.request_timeout_us),
     .help = "An answer takes no longer; then 503 or 504 says so."},
    {KEY("http", "max_requests_in_flight", INT), .fallback = "1024", .min = 1, .max = 1000000,
     .flags = RELOADABLE, FIELD(http.max_requests_in_flight),
     .help = "Requests being worked on; more get 429, except probes."},
    {KEY("http", "max_bytes_in_flight", SIZE), .fallback = "64MiB", .min = MIB(1), .max = GIB(64),
     .flags = RELOADABLE, FIELD(http.max_bytes_in_flight),
     .help = "Memory for bodies of those requests, and as much for unread answers; more get 429."},
    {KEY("http", "max_pipelined", INT), .fallback = "16", .min = 1, .max = 1024,
     .flags = RELOADABLE, FIELD(http.max_pipelined),
     .help = "Requests of one connection that wait for an answer."},

    {KEY("etcd", "listen", ADDRESS_LIST), .sample = "127.0.0.1:2379", .flags = CONF_KEY_CLEARABLE,
     FIELD(etcd.listen),
     .help =
         "Addresses to serve etcd's clients on; a port alone: all of this machine. Default: none."},
    {KEY("etcd", "advertise", ADDRESS), .sample = "10.0.0.1:2379", FIELD(etcd.advertise),
     .help =
         "The address in the member list. Default: etcd.listen, with this node's host for all."},
    {KEY("etcd", "transport", NAME), .sample = "tcp", FIELD(etcd.transport),
     .help = "Transport plugin for etcd's clients. Default: http.transport."},
    {KEY("etcd", "max_watches", INT), .fallback = "250000", .min = 1, .max = 100000000,
     .flags = RELOADABLE, FIELD(etcd.max_watches), .help = "Open watches; more are refused."},
    {KEY("etcd", "max_response_bytes", SIZE), .fallback = "512MiB", .min = MIB(1), .max = GIB(64),
     .flags = RELOADABLE, FIELD(etcd.max_response_bytes),
     .help =
         "Memory for answers that are being built or sent; a range that needs more is refused."},
    {KEY("etcd", "progress_interval", DURATION), .fallback = "5s", .min = MS(100), .max = MIN(60),
     .flags = RELOADABLE, FIELD(etcd.progress_interval_us),
     .help = "Time between the notices of a watch with progress_notify."},

    {KEY("access", "mode", CHOICE), .fallback = "off", .choices = ACCESS_MODES, .flags = RELOADABLE,
     FIELD(access.mode),
     .help =
         "off: everybody who reaches http.listen may do everything; token: who has one, what it "
         "allows."},
    {KEY("access", "token_file", TEXT), .fallback = "\"\"", .flags = RELOADABLE,
     FIELD(access.token_file),
     .help = "A file with the root token; dkvd --make-token FILE makes it."},
    {KEY("access", "jwt_key_file", TEXT), .fallback = "\"\"", FIELD(access.jwt_key_file),
     .help = "A PEM public key or certificate; JWTs signed with its key stand for users."},

    {KEY("peer", "listen", ADDRESS), .sample = "10.0.0.1:8300", FIELD(peer.listen),
     .help = "Address for the other nodes. Default: all, at this node's port in cluster.peers or "
             "advertise."},
    {KEY("peer", "advertise", ADDRESS), .sample = "10.0.0.4:8300", FIELD(peer.advertise),
     .help =
         "Where the others reach a node that joins. Default: as in cluster.peers, else the host "
         "name."},
    {KEY("peer", "transport", NAME), .sample = "tcp", FIELD(peer.transport),
     .help = "Transport plugin between nodes. Default: transport.plugin."},
    {KEY("peer", "queue_max", SIZE), .fallback = "16MiB", .min = MIB(1), .max = GIB(4),
     FIELD(peer.queue_max), .help = "Bytes that may wait to be sent to one node."},
    {KEY("peer", "connect_timeout", DURATION), .fallback = "2s", .min = MS(10), .max = MIN(1),
     FIELD(peer.connect_timeout_us),
     .help = "For a connection to another node, handshake included."},
    {KEY("peer", "insecure", BOOL), .fallback = "no", FIELD(peer.insecure),
     .help = "Start without TLS between machines: nobody but the nodes can reach peer.listen."},

    {KEY("storage", "plugin", NAME), .flags = LIVE, .fallback = "lmdb", FIELD(storage.plugin),
     .help = "Storage plugin: memory, trie, lmdb, rocksdb, redis, or cache around one of these."},

    {KEY("transport", "plugin", NAME), .fallback = "tcp", FIELD(transport.plugin),
     .help = "Transport plugin, for clients and nodes alike: tcp, or tls."},

    {KEY("raft", "heartbeat_interval", DURATION), .fallback = "100ms", .min = MS(1), .max = SEC(10),
     FIELD(raft.heartbeat_interval_us), .help = "Time between the heartbeats of the leader."},
    {KEY("raft", "election_timeout", DURATION), .fallback = "500ms", .min = MS(5), .max = MIN(1),
     FIELD(raft.election_timeout_us),
     .help = "Time without a heartbeat before an election: 1 to 2 times this, more after delays."},
    {KEY("raft", "disk_stall_timeout", DURATION), .fallback = "2s", .min = MS(100), .max = MIN(10),
     FIELD(raft.disk_stall_timeout_us),
     .help = "A leader whose disk was stalled or full for so long yields to a better node."},
    {KEY("raft", "lease_reads", BOOL), .fallback = "no", FIELD(raft.lease_reads),
     .help = "Faster linearizable reads that rely on clocks; a dead leader is replaced later."},

    {KEY("history", "max_size", SIZE), .fallback = "64MiB", .min = KIB(64), .max = GIB(16),
     .flags = RELOADABLE, FIELD(history.max_size),
     .help = "Memory for the newest; up to twice as much while a read needs the oldest."},
    {KEY("history", "disk_size", SIZE), .fallback = "2GiB", .max = GIB(256), .flags = RELOADABLE,
     FIELD(history.disk_size),
     .help = "Disk space for them, up to a quarter of what is free; 0 = memory only."},
    {KEY("history", "retain", DURATION), .fallback = "0s", .max = MIN(60 * 24 * 3650),
     .flags = RELOADABLE, FIELD(history.retain_us),
     .help = "Older changes are dropped, such as 24h; 0 = no limit by age."},
    {KEY("history", "undo", DURATION), .fallback = "0s", .max = MIN(60 * 24 * 3650),
     .flags = RELOADABLE, FIELD(history.undo_us),
     .help = "Changes stay so long for undo, although etcd's clients have compacted them."},

    {KEY("snapshot", "log_size", SIZE), .fallback = "64MiB", .min = KIB(4), .max = GIB(256),
     .flags = RELOADABLE, FIELD(snapshot.log_size),
     .help = "The log is compacted when it has grown by this much."},
    {KEY("snapshot", "keep_size", SIZE), .fallback = "16MiB", .max = GIB(256), .flags = RELOADABLE,
     FIELD(snapshot.keep_size),
     .help = "Log kept behind a snapshot, so that a slow node need not load all of it."},
    {KEY("snapshot", "catch_up_size", SIZE), .fallback = "4GiB", .max = GIB(256),
     .flags = RELOADABLE, FIELD(snapshot.catch_up_size),
     .help = "Log kept, at most, while a node that was down catches up; less on a full disk."},
    {KEY("snapshot", "schedule", DURATION), .fallback = "0s", .max = MIN(60 * 24 * 365),
     .flags = RELOADABLE, FIELD(snapshot.schedule_us),
     .help =
         "A full snapshot is written at least so often, such as 24h; 0 = when the log needs it."},
    {KEY("snapshot", "chunk_size", SIZE), .fallback = "256KiB", .min = KIB(4), .max = MIB(8),
     FIELD(snapshot.chunk_size), .help = "Size of the chunks in which a snapshot is sent."},

    {KEY("backup", "dir", TEXT), .fallback = "\"\"", FIELD(backup.dir),
     .help = "Directory for backups, best on another disk. Default: backup in node.data_dir."},
    {KEY("backup", "interval", DURATION), .fallback = "0s", .max = MIN(60 * 24 * 365),
     .flags = RELOADABLE, FIELD(backup.interval_us),
     .help = "This node saves a backup so often, such as 6h; 0 = never."},
    {KEY("backup", "keep", INT), .fallback = "7", .min = 1, .max = 10000, .flags = RELOADABLE,
     FIELD(backup.keep), .help = "Scheduled backups of this node that are kept."},
    {KEY("backup", "restore_from", TEXT), .fallback = "\"\"", FIELD(backup.restore_from),
     .help = "A new cluster bootstraps from this backup file. Ignored once the cluster exists."},

    {KEY("archive", "url", TEXT), .fallback = "\"\"", FIELD(archive.url),
     .help = "s3://BUCKET/PREFIX, or file:///DIRECTORY that all nodes share; empty = no archive."},
    {KEY("archive", "endpoint", TEXT), .fallback = "\"\"", FIELD(archive.endpoint),
     .help =
         "The S3 server, such as https://s3.example.org:9000; empty = AWS_ENDPOINT_URL, or AWS."},
    {KEY("archive", "region", NAME), .fallback = "us-east-1", FIELD(archive.region),
     .help = "The region of the bucket. AWS_REGION replaces the default."},
    {KEY("archive", "ca_file", TEXT), .fallback = "\"\"", FIELD(archive.ca_file),
     .help = "Certificates that verify the S3 server, in PEM; empty = those of the system."},
    {KEY("archive", "credentials_file", TEXT), .fallback = "\"\"", FIELD(archive.credentials_file),
     .help = "Credentials in AWS's ini format; empty = the keys or the role in AWS's variables."},
    {KEY("archive", "key_file", TEXT), .fallback = "\"\"", FIELD(archive.key_file),
     .help = "Keys of 64 hexadecimal digits, one a line. The first encrypts, and all decrypt."},
    {KEY("archive", "encrypt", BOOL), .fallback = "yes", FIELD(archive.encrypt),
     .help = "Encrypt objects, and refuse unencrypted ones. It needs key_file."},
    {KEY("archive", "interval", DURATION), .fallback = "10s", .min = MS(100), .max = MIN(60),
     FIELD(archive.interval_us),
     .help = "New writes are uploaded so often. The loss of all nodes loses about so much."},
    {KEY("archive", "base_interval", DURATION), .fallback = "24h", .min = SEC(1),
     .max = MIN(60 * 24 * 365), FIELD(archive.base_interval_us),
     .help = "A full copy of changed data is uploaded so often, and sooner after many writes."},
    {KEY("archive", "retain", DURATION), .fallback = "7d", .max = MIN(60 * 24 * 3650),
     FIELD(archive.retain_us),
     .help = "Every revision of this period can be extracted; 0 = nothing is deleted."},
    {KEY("archive", "backlog_max", SIZE), .fallback = "1GiB", .min = KIB(64), .max = GIB(256),
     FIELD(archive.backlog_max),
     .help = "Log that each node keeps while uploads fail. Beyond it, the archive gets a gap."},
    {KEY("archive", "restore", CHOICE), .fallback = "no", .choices = RESTORE_MODES,
     FIELD(archive.restore),
     .help = "Whether empty nodes bootstrap their cluster from the archive: no, if-present or "
             "required."},
    {KEY("archive", "restore_from", TEXT), .fallback = "\"\"", FIELD(archive.restore_from),
     .help = "The archive that they read, optionally with /TIMELINE at its end; empty = url."},

    {KEY("wal", "segment_size", SIZE), .fallback = "16MiB", .min = KIB(64), .max = GIB(2),
     FIELD(wal.segment_size),
     .help = "Size of one log file; there are four at least. Unless it is set, they grow to it "
             "from 4MiB."},

    {KEY("threads", "workers", INT), .fallback = "0", .max = 64, FIELD(threads.workers),
     .help =
         "Threads for clients, for many lists over lmdb; 0 = they are served on the Raft thread."},
    {KEY("threads", "apply", BOOL), .fallback = "off", FIELD(threads.apply),
     .help = "A thread of its own for the storage: for writes that block, and more cores."},

    {KEY("metrics", "listen", ADDRESS), .sample = "127.0.0.1:9500", FIELD(metrics.listen),
     .help = "A port that serves /metrics, /livez and /readyz, in plain HTTP and without a token. "
             "Default: none."},
    {KEY("metrics", "etcd", BOOL), .fallback = "off", FIELD(metrics.etcd),
     .help = "Adds etcd's series on metrics.listen; etcd.listen always has them."},

    {KEY("log", "level", LOG_LEVELS), .fallback = "info", .flags = RELOADABLE, FIELD(log.level),
     .help = "debug, info, warn, error or fatal; some parts otherwise: info, net=error."},
    {KEY("log", "format", CHOICE), .fallback = "auto", .choices = LOG_FORMATS, FIELD(log.format),
     .help = "text, json, or auto: text on a terminal, JSON lines elsewhere."},
    {KEY("log", "file", TEXT), .fallback = "\"\"", FIELD(log.file),
     .help = "File to append to; empty = standard error."},
    {KEY("log", "slow_request", DURATION), .fallback = "100ms", .max = MIN(10), .flags = RELOADABLE,
     FIELD(log.slow_request_us),
     .help = "A request that is answered later than this gets a line; 0 = none does."},

    {.section = NULL},
};

const size_t conf_schema_count = sizeof(conf_schema) / sizeof(conf_schema[0]) - 1;

const struct conf_key conf_schema_removed[] = {
    {.section = "http", .name = "max_keys_scanned"},
    {.section = "raft", .name = "max_message"},
    {.section = "raft", .name = "max_in_flight"},
    {.section = "raft", .name = "max_uncommitted"},
    {.section = "raft", .name = "log_memory"},
    {.section = "raft", .name = "max_reads_pending"},
    {.section = "wal", .name = "spare_segments"},
    {.section = "log", .name = "queue_lines"},
    {.section = NULL},
};

static const struct conf_key *find_in(const struct conf_key *key, const char *section,
                                      const char *name)
{
    for (; key->section != NULL; key++) {
        if (strcmp(key->section, section) == 0 && strcmp(key->name, name) == 0)
            return key;
    }
    return NULL;
}

const struct conf_key *conf_schema_find(const char *section, const char *name)
{
    return find_in(conf_schema, section, name);
}

bool conf_schema_was_removed(const char *section, const char *name)
{
    return find_in(conf_schema_removed, section, name) != NULL;
}

bool conf_schema_has_section(const char *section)
{
    for (const struct conf_section_help *s = conf_schema_sections; s->section != NULL; s++) {
        if (strcmp(s->section, section) == 0)
            return true;
    }
    return false;
}
