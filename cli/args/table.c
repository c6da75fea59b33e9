#include "cli/args/table.h"

#include "cli/commands/commands.h"
#include "cli/init/commands.h"

#define FLAGS(...) ((const enum flag_id[]){__VA_ARGS__, FLAG_COUNT})

const char *const exit_meanings[CTL_EXIT_COUNT] = {
    [CTL_OK] = "Done.",
    [CTL_FAILED] = "Failed for another reason.",
    [CTL_USAGE] = "The command line is wrong.",
    [CTL_NOT_FOUND] = "There is no such key, lease, member, token, user or role.",
    [CTL_CONDITION] = "A condition, add or touch failed, the lock is taken, or diff found changes.",
    [CTL_UNHEALTHY] = "The cluster is unhealthy.",
    [CTL_UNREACHABLE] = "No endpoint of the cluster can be reached, or TLS failed.",
    [CTL_UNKNOWN] = "The write may or may not have taken effect.",
    [CTL_DENIED] = "The token is missing or wrong, or lacks a permission.",
    [CTL_LIMIT] = "A limit is exceeded, or a disk is full.",
};

/* clang-format off */
const struct command commands[] = {
    {.group = "Keys",
     .name = "get", .operands = "KEY", .run = run_get,
     .flags = FLAGS(FLAG_STALE, FLAG_REVISION, FLAG_TIME),
     .summary = "Print the value of a key",
     .details = "A pipe or a file gets the exact bytes. On a terminal, control characters are "
                "escaped. -o json adds the revision, and for a key that expires its lease and "
                "expires_in_ms.",
     .example = "dkvctl get config/logo > new.png && mv new.png logo.png"},
    {.name = "put", .operands = "KEY [VALUE]", .run = run_put,
     .flags = FLAGS(FLAG_IF_REVISION, FLAG_IF_ABSENT, FLAG_PUT_TTL, FLAG_LEASE),
     .summary = "Set a key",
     .details = "Without VALUE it reads standard input, which must not be empty. Write -- before "
                "a key or value that begins with a dash. -o raw prints the new revision.",
     .example = "dkvctl put --ttl 30s services/web 192.0.2.7:80"},
    {.name = "append", .operands = "PREFIX [VALUE]", .run = run_append,
     .flags = FLAGS(FLAG_PUT_TTL),
     .summary = "Store a value under a new key, and print that key",
     .details = "The key is PREFIX and a suffix that sorts after those of all earlier appends. The "
                "append happens once even if it is retried. Without VALUE it reads standard input, "
                "which must not be empty. -o json adds the revision.",
     .example = "dkvctl append events/ 'order 7 paid'"},
    {.name = "add", .operands = "KEY [N]", .run = run_add,
     .flags = FLAGS(FLAG_MIN, FLAG_MAX, FLAG_ADD_TTL),
     .summary = "Add to the number in a key, and print the result",
     .details = "N is 1 unless it is given, and may be negative. A missing key counts as 0. The add "
                "is atomic, and happens once even if it is retried. If the result would pass a "
                "bound or 64 bits, or the value is no number, nothing changes, and the exit code "
                "is 4.",
     .example = "dkvctl add --min 0 stock/42 -1"},
    {.name = "touch", .operands = "KEY", .run = run_touch, .flags = FLAGS(FLAG_TOUCH_TTL),
     .summary = "Start the TTL of a key again, or set it",
     .details = "It renews the key's lease, and only a new TTL makes a revision. The exit code is 3 "
                "if the key does not exist, and 4 if it is a lock, or has no lease and gets no "
                "--ttl.",
     .example = "dkvctl touch sessions/abc"},
    {.name = "del", .operands = "[KEY]", .run = run_del,
     .flags = FLAGS(FLAG_PREFIX, FLAG_FROM, FLAG_TO, FLAG_ALL, FLAG_END_LOCKS, FLAG_IF_REVISION),
     .summary = "Delete a key, or all keys of a prefix or range",
     .details = "With --prefix, --from or --to, KEY is a prefix, and it deletes what list shows. "
                "It counts those keys and asks first. It leaves held locks, and says how many. "
                "Deleting more than 10,000 keys or 32 MiB takes several revisions.",
     .example = "dkvctl del --prefix cache/"},
    {.name = "list", .operands = "[PREFIX]", .run = run_list,
     .flags = FLAGS(FLAG_VALUES, FLAG_SEPARATOR, FLAG_FROM, FLAG_TO, FLAG_REVERSE, FLAG_LIMIT,
                    FLAG_STALE, FLAG_REVISION, FLAG_TIME),
     .summary = "List keys in byte order",
     .details = "The list shows one revision, however long it is. With --separator, -o json "
                "has \"prefix\" instead of \"key\" for each group of keys.",
     .example = "dkvctl list --values services/"},
    {.name = "count", .operands = "[PREFIX]", .run = run_count,
     .flags = FLAGS(FLAG_FROM, FLAG_TO, FLAG_STALE),
     .summary = "Count keys"},

    {.group = "Settings",
     .name = "diff", .operands = "FILE|DIR...", .run = run_diff,
     .flags = FLAGS(FLAG_FORMAT, FLAG_ENCODING, FLAG_ADD_PREFIX, FLAG_PRUNE, FLAG_EXCLUDE,
                    FLAG_EXCLUDE_OPTIONAL, FLAG_MAX_DELETES, FLAG_REPLACE_ALL, FLAG_COPY_LEASED,
                    FLAG_SHOW_VALUES),
     .summary = "List the keys that apply would create, change and delete",
     .details = "It writes nothing. The exit code is 4 if something differs. -o json prints one "
                "object for each key.",
     .example = "dkvctl diff --prefix prod/shop/ shop.env"},
    {.name = "apply", .operands = "FILE|DIR...", .run = run_apply,
     .flags = FLAGS(FLAG_FORMAT, FLAG_ENCODING, FLAG_ADD_PREFIX, FLAG_PRUNE, FLAG_EXCLUDE,
                    FLAG_EXCLUDE_OPTIONAL, FLAG_MAX_DELETES, FLAG_REPLACE_ALL, FLAG_COPY_LEASED,
                    FLAG_SHOW_VALUES, FLAG_IGNORE_ROOM),
     .summary = "Write what differs from files or directories",
     .details = "FILE, or - for standard input, has any format of import. In DIR each file is one "
                "key with its exact bytes, unless its name begins with a dot. A later input wins. "
                "It shows the changes and asks. Then it writes them as one revision, or says that "
                "it takes several, and prints the command that undoes them. The exit code is 4 if "
                "it would make a key with a lease permanent, or if a key changes meanwhile.",
     .example = "dkvctl apply --prefix prod/shop/ --prune --exclude secrets/ base.env prod.env"},
    {.name = "run", .operands = "PREFIX... -- COMMAND...", .run = run_run, .is_patient = true,
     .flags = FLAGS(FLAG_STALE),
     .summary = "Run a command with keys as environment variables",
     .details = "It reads the prefixes at one revision, and replaces itself with the command. A "
                "name such as db/host becomes DB_HOST. Keys win over inherited variables, and a "
                "later prefix over an earlier one. It waits up to --timeout for nodes that do not "
                "listen yet. The exit code is 3 if a prefix has no keys. After any error the "
                "command does not run. --stale applies only after 5s without a quorum.",
     .example = "dkvctl run common/ prod/shop/ -- ./server"},

    {.group = "History",
     .name = "history", .operands = "KEY", .run = run_history,
     .flags = FLAGS(FLAG_PREFIX, FLAG_DELETED, FLAG_LIMIT, FLAG_STALE, FLAG_REVISION, FLAG_TIME,
                    FLAG_BY),
     .summary = "List the changes of a key, the newest first",
     .details = "With --revision or --time it begins there. -o json prints one object for each "
                "change, with the value that it replaced.",
     .example = "dkvctl history --prefix --limit 20 app/"},
    {.name = "revert", .operands = "KEY", .run = run_revert,
     .flags = FLAGS(FLAG_PREFIX, FLAG_FROM, FLAG_TO, FLAG_ALL, FLAG_EXCLUDE, FLAG_EXCLUDE_OPTIONAL,
                    FLAG_REVISION, FLAG_TIME, FLAG_BY, FLAG_ONLY, FLAG_LEASED, FLAG_PLAN_ONLY),
     .summary = "Take keys back to a revision or a time",
     .details = "It shows what it would create, change and delete, and asks. Then it writes in one "
                "transaction, or says that it takes several. It skips locks, and leased keys that "
                "may be locks. A key that changes meanwhile, or that somebody else has changed after "
                "the writer of --by or the revisions of --only, stays as it is, and the exit code "
                "is 4.",
     .example = "dkvctl revert --prefix app/ --time 10m"},
    {.name = "compact", .operands = "", .run = run_compact,
     .flags = FLAGS(FLAG_REVISION, FLAG_TIME),
     .summary = "Delete the history before a revision or a time",
     .details = "It asks first. The present keys stay. The history is bounded without it.",
     .example = "dkvctl compact --time 7d"},
    {.name = "purge", .operands = "", .run = run_purge,
     .summary = "Remove all old values from the files of all members",
     .details = "It asks first, and deletes the whole history. The present keys stay.\n"
                "It deletes no backup or archive object. It lists those that may still hold old "
                "values, and exits with 1 while there are any.",
     .example = "dkvctl del db/password && dkvctl purge"},
    {.name = "purge status", .operands = "", .run = run_purge_status,
     .summary = "Wait for the last purge, and show what is left",
     .example = "dkvctl purge status"},

    {.group = "Watches, transactions and leases",
     .name = "watch", .operands = "KEY [-- COMMAND...]", .run = run_watch,
     .flags = FLAGS(FLAG_PREFIX, FLAG_INITIAL, FLAG_SINCE, FLAG_EVENTS, FLAG_BATCH),
     .summary = "Print changes as they happen, or run a command for each",
     .details = "If the node fails, the watch resumes on the next endpoint, and no change is lost "
                "or repeated. Without --initial, it fails if no node has the missed changes any "
                "more. -o json "
                "prints one object for each change, and -o raw only the new values. COMMAND "
                "gets the value on standard input, and DKVCTL_WATCH_KEY, DKVCTL_WATCH_KEY_B64, "
                "DKVCTL_WATCH_TYPE (put or delete) and DKVCTL_WATCH_REVISION. "
                "DKVCTL_WATCH_EXPIRED is 1 if a TTL or lease has run out. If COMMAND fails, the "
                "watch ends with its exit code.",
     .example = "dkvctl watch --prefix services/"},
    {.name = "txn", .operands = "[FILE]", .run = run_txn,
     .summary = "Run a transaction",
     .details = "It reads the JSON of POST /txn from FILE or standard input. The exit code is 4 "
                "if the conditions failed, and the else branch ran. It is also 4 if an add would "
                "pass a bound, or a value is no number, and then nothing is written.",
     .example = "echo '{\"then\":[{\"delete\":{\"key\":\"a\"}}]}' | dkvctl txn"},
    {.name = "lease grant", .operands = "TTL", .run = run_lease_grant,
     .summary = "Create a lease, and print its id",
     .example = "lease=$(dkvctl lease grant 30s)"},
    {.name = "lease renew", .operands = "ID", .run = run_lease_renew,
     .summary = "Start the TTL of a lease again"},
    {.name = "lease revoke", .operands = "ID", .run = run_lease_revoke,
     .summary = "End a lease, and delete its keys",
     .details = "It asks first if the lease has keys."},
    {.name = "lease show", .operands = "ID", .run = run_lease_show,
     .summary = "Show a lease with its owner and keys",
     .details = "-o raw prints only the keys."},
    {.name = "lease list", .operands = "", .run = run_lease_list,
     .summary = "List leases"},
    {.name = "lock", .operands = "NAME -- COMMAND...", .run = run_lock,
     .flags = FLAGS(FLAG_LOCK_TTL, FLAG_WAIT),
     .summary = "Run a command while holding a lock",
     .details = "The lock is the key NAME. The command gets the fencing token in DKVCTL_FENCE, "
                "the lease in DKVCTL_LEASE and the name in DKVCTL_LOCK, and its exit code becomes "
                "that of dkvctl. The lock is held until the command's whole process group is "
                "gone. If the lease cannot be renewed, that group "
                "gets SIGTERM after 75% of the TTL and SIGKILL after 90%. Whenever the lock was "
                "lost, the exit code is 1.",
     .example = "dkvctl lock --wait 0 locks/report -- make report"},

    {.group = "Import and export",
     .name = "export", .operands = "[PREFIX] [-- CHECK...]", .run = run_export,
     .flags = FLAGS(FLAG_EXPORT_FORMAT, FLAG_EXPORT_DIR, FLAG_TYPED, FLAG_STALE, FLAG_REVISION,
                    FLAG_TIME, FLAG_COPY_LEASED),
     .summary = "Write keys and values as JSON Lines, .env, JSON or files",
     .details = "The export shows one revision. It leaves out tokens, locks and keys with a "
                "lease; a snapshot has them. With --leased, JSON Lines have the time that is left "
                "to a key with its own TTL as ttl. The exit code is 3 if PREFIX has no keys. "
                "The formats env and json and --dir leave out PREFIX. If they cannot hold a key, "
                "the error names it and nothing is written. DIR must be new, empty or from an "
                "export. CHECK runs with the new files in place. If it fails, the old ones come "
                "back, and its exit code is the result.",
     .example = "dkvctl export config/ > new.jsonl && mv new.jsonl config.jsonl"},
    {.name = "import", .operands = "FILE", .run = run_import,
     .flags = FLAGS(FLAG_FORMAT, FLAG_ENCODING, FLAG_DRY_RUN, FLAG_IGNORE_ROOM, FLAG_ADD_PREFIX,
                    FLAG_COPY_LEASED),
     .summary = "Set the keys of a file",
     .details = "FILE, or - for standard input, is an export of dkv, CSV or TSV with the columns "
                "key and value, the JSON of consul kv export or etcdctl get -w json, a .env or "
                ".properties file, or one JSON object, whose nested names are joined with /. "
                "A suffix such as .env decides the format. In .env, $NAME and ${NAME} stand for "
                "the value of an earlier line, and any other variable is an error. "
                "The whole file is checked before the first write. "
                "Keys of the same name are overwritten, and other keys stay. A record with the "
                "member or column ttl, such as 30m, gets that TTL.",
     .example = "etcdctl get --prefix '' -w json | dkvctl import -"},

    {.group = "Setup",
     .name = "init", .operands = "[NAME=HOST...]", .run = run_init, .is_offline = true,
     .flags = FLAGS(FLAG_DIR, FLAG_TARGET, FLAG_CLUSTER, FLAG_DAYS, FLAG_HTTP_PORT, FLAG_ETCD_PORT,
                    FLAG_PEER_PORT, FLAG_STORAGE, FLAG_ARCHIVE, FLAG_ARCHIVE_ENDPOINT,
                    FLAG_ARCHIVE_REGION, FLAG_ARCHIVE_CREDENTIALS, FLAG_NAMESPACE,
                    FLAG_CLUSTER_DOMAIN),
     .summary = "Make the files of a new cluster with TLS and tokens",
     .details = "It writes a CA, the root token, admin.conf, and for each node a bundle for dkvd "
                "--setup. It contacts nobody. HOST is a name or an address; extra ones after "
                "commas go into the certificate too. With --target kubernetes, the operand - "
                "makes the directory of an existing release from its Secrets on standard input.",
     .example = "dkvctl init --dir prod n1=10.0.0.1 n2=10.0.0.2 n3=10.0.0.3"},
    {.name = "bundle add", .operands = "NAME=HOST", .run = run_bundle_add, .is_offline = true,
     .flags = FLAGS(FLAG_DIR),
     .summary = "Make the bundle of an additional node",
     .example = "dkvctl bundle add --dir prod n4=10.0.0.4"},
    {.name = "bundle replace", .operands = "NAME[=HOST]", .run = run_bundle_replace,
     .is_offline = true, .flags = FLAGS(FLAG_DIR, FLAG_FORCE),
     .summary = "Make the bundle of a machine that replaces a node",
     .details = "It revokes the node's old certificates, and makes a new root token, so install "
                "the bundles on all nodes. "
                "No later bundle bootstraps a cluster."},
    {.name = "bundle move", .operands = "NAME=HOST", .run = run_bundle_move, .is_offline = true,
     .flags = FLAGS(FLAG_DIR),
     .summary = "Give a node another host, to which it moves with its data",
     .details = "The node stays a member, and its old certificates stay valid. To correct a "
"host before any node has run, repeat init in a new directory instead.",
     .example = "dkvctl bundle move --dir prod n3=10.0.0.13"},
    {.name = "bundle renew", .operands = "", .run = run_bundle_renew, .is_offline = true,
     .flags = FLAGS(FLAG_DIR, FLAG_DAYS, FLAG_NAMESPACE, FLAG_CLUSTER_DOMAIN, FLAG_ARCHIVE,
                    FLAG_ARCHIVE_ENDPOINT, FLAG_ARCHIVE_REGION, FLAG_ARCHIVE_CREDENTIALS),
     .summary = "Renew the certificates of all nodes and clients",
     .details = "The old ones stay valid, and running nodes take the new ones without a restart."},
    {.name = "bundle revoke", .operands = "NAME", .run = run_bundle_revoke, .is_offline = true,
     .flags = FLAGS(FLAG_DIR, FLAG_FORCE, FLAG_KEEP),
     .summary = "Revoke the certificates of a node or a client",
     .details = "The cluster of DIR refuses them at once. If the exit code is 6, it was not reached, "
                "and dkvd --setup with the new bundles carries the revocation. For a node it is "
                "4, with the steps to take, until the root token and the archive's key that the "
                "node has are replaced, and each token and user that may come from that root "
                "token is revoked or confirmed with --keep. The latter holds for a client that is "
                "an admin too."},
    {.name = "bundle rotate-ca", .operands = "[FILE...]", .run = run_bundle_rotate_ca,
     .is_offline = true, .flags = FLAGS(FLAG_DIR, FLAG_TARGET, FLAG_UNCHECKED),
     .summary = "Replace the CA step by step, also if its key is lost",
     .details = "Each call checks the last step on the cluster of DIR, and prints the next. The "
                "exit code is 4 while a node or a client is behind. If DIR is lost, name a copy of "
                "each node's /etc/dkv/installed.bundle, and the --target of init.",
     .example = "dkvctl bundle rotate-ca --dir prod"},
    {.name = "bundle rotate-token", .operands = "", .run = run_bundle_rotate_token,
     .is_offline = true, .flags = FLAGS(FLAG_DIR), .summary = "Replace the root token",
     .details = "All nodes refuse the old one as soon as one of them has its new bundle."},
    {.name = "bundle rotate-archive-key", .operands = "", .run = run_bundle_rotate_archive_key,
     .is_offline = true, .flags = FLAGS(FLAG_DIR), .summary = "Encrypt the archive with a new key",
     .details = "The old keys stay in the bundles, and decrypt older objects."},
    {.name = "bundle sync", .operands = "FILE...", .run = run_bundle_sync, .is_offline = true,
     .flags = FLAGS(FLAG_DIR), .summary = "Take the nodes' newer secrets into the directory",
     .details = "Each FILE is a node's /etc/dkv/installed.bundle, followed by its archive.key if "
                "it has one. For Kubernetes it has the release's Secrets in JSON.",
     .example = "ssh root@10.0.0.1 'cd /etc/dkv; cat installed.bundle;\n"
                "    ! test -e archive.key || cat archive.key' |\n"
                "    dkvctl bundle sync --dir prod -"},
    {.name = "bundle client", .operands = "NAME [RULE...]", .run = run_bundle_client,
     .is_offline = true, .flags = FLAGS(FLAG_DIR, FLAG_FOR, FLAG_ALL),
     .summary = "Issue a client's files, and print its settings",
     .details = "It gives the certificate its permissions in the cluster of DIR, which must run. "
                "A new client needs rules, or --all to read, write and list all keys. Without "
                "them Patroni gets the keys below /service/, a known client keeps its rules, and "
                "a user its roles.",
     .example = "dkvctl bundle client --dir prod --all kube-apiserver"},

    {.group = "Cluster",
     .name = "status", .operands = "", .run = run_status, .flags = FLAGS(FLAG_WATCH),
     .summary = "Show who leads, who is behind, and what to do",
     .details = "It asks every member, and needs no leader. After the first answer it waits one "
                "second and a few round trips for the others. The exit code is 5 unless the "
                "cluster is healthy."},
    {.name = "health", .operands = "", .run = run_health,
     .summary = "Check that each endpoint is ready",
     .details = "It needs no token. The exit code is 5 if one is not ready, and 6 if none "
                "answers."},
    {.name = "certificates", .operands = "", .run = run_certificates,
     .summary = "List certificates, and when they expire",
     .details = "It lists the CAs, the nodes, and the clients that have connected. It asks every "
                "member, and needs no leader."},
    {.name = "members list", .alias = "members", .operands = "", .run = run_members_list,
     .summary = "List members, and nodes that ask to join"},
    {.name = "members add", .operands = "NAME", .run = run_members_add,
     .flags = FLAGS(FLAG_PEER, FLAG_LEARNER, FLAG_FORCE),
     .summary = "Add a node that asks to join, or change an address",
     .example = "dkvctl members add n4"},
    {.name = "members remove", .operands = "NAME", .run = run_members_remove,
     .flags = FLAGS(FLAG_FORCE),
     .summary = "Remove a member"},
    {.name = "members promote", .operands = "NAME", .run = run_members_promote,
     .summary = "Make a learner a voter"},
    {.name = "members demote", .operands = "NAME", .run = run_members_demote,
     .flags = FLAGS(FLAG_FORCE),
     .summary = "Make a voter a learner"},
    {.name = "members replace", .operands = "OLD [NEW]", .run = run_members_replace,
     .flags = FLAGS(FLAG_FORCE),
     .summary = "Replace a member with a node that asks to join",
     .details = "Without NEW, a member that has lost its data joins again under its own name."},
    {.name = "leader", .operands = "", .run = run_leader,
     .summary = "Print the name of the leader"},
    {.name = "leader transfer", .operands = "[NAME]", .run = run_leader_transfer,
     .summary = "Transfer leadership",
     .details = "Without NAME, the most up-to-date voter takes over."},
    {.name = "writers", .operands = "", .run = run_writers,
     .summary = "Show which clients write most",
     .details = "It adds up the 100 busiest clients of each member. Rates cover about five "
                "seconds, and totals begin at each node's start. LIMIT holds for each node."},
    {.name = "slowlog", .operands = "", .run = run_slowlog,
     .summary = "Show the newest slow requests of all members"},

    {.group = "Backup",
     .name = "snapshot save", .operands = "FILE", .run = run_snapshot_save,
     .flags = FLAGS(FLAG_STALE, FLAG_OVERWRITE),
     .summary = "Save a backup of the running cluster",
     .details = "It replaces an earlier backup only when the new one is verified and on disk. It "
                "keeps another cluster's backup as FILE.kept-N, and fails once seven are kept. "
                "With - it writes to standard output, and the exit code says whether the backup "
                "is complete.",
     .example = "dkvctl snapshot save /var/backups/dkv.snap"},
    {.name = "snapshot list", .operands = "", .run = run_snapshot_list,
     .summary = "List the backups that the members have saved",
     .details = "It shows each member's files in its backup.dir, the newest first, and needs no "
                "leader."},
    {.name = "snapshot verify", .operands = "FILE", .run = run_snapshot_verify, .is_offline = true,
     .summary = "Check a backup, and describe it",
     .details = "It needs no node."},
    {.name = "snapshot export", .operands = "FILE [PREFIX]", .run = run_snapshot_export,
     .flags = FLAGS(FLAG_EXPORT_FORMAT, FLAG_TYPED, FLAG_COPY_LEASED), .is_offline = true,
     .summary = "Print the keys of a backup, as export does",
     .details = "It needs no node, and prints nothing unless the whole backup is intact. With - it "
                "reads standard input.",
     .example = "dkvctl snapshot export dkv.backup config/ | dkvctl apply --yes -"},
    {.name = "snapshot restore", .operands = "FILE", .run = run_snapshot_restore,
     .flags = FLAGS(FLAG_WITH_TOKENS, FLAG_WITHOUT_TOKENS, FLAG_END_LOCKS),
     .summary = "Replace all keys and leases with those of a backup",
     .details = "The cluster keeps running, and keeps its members, tokens and users. It "
                "keeps the lock that it runs under, and refuses while any other is held. The "
                "leader first saves the data that is replaced. With - it reads standard input, "
                "and needs --yes.",
     .example = "dkvctl lock refresh -- dkvctl snapshot restore --yes prod.backup"},
    {.name = "snapshot from-etcd", .operands = "FILE|URL FILE", .run = run_snapshot_from_etcd,
     .is_offline = true,
     .flags = FLAGS(FLAG_KEY_MAX, FLAG_VALUE_MAX, FLAG_SKIP_UNSUPPORTED, FLAG_OVERWRITE),
     .summary = "Turn etcd's snapshot into a backup, to restore into dkv",
     .details = "It reads the file of etcdctl snapshot save, k3s's zip of it, or a stopped "
                "member's db, of etcd 3.4 to 3.7. It copies all keys with their revisions, and all "
                "leases, roles, users and passwords. With a URL it reads a running etcd, which "
                "reveals no passwords; --cacert, --cert, --key and --user are then those for etcd. "
                "Stop the programs that write first. The exit code is 4 if the copy would miss "
                "writes, and 9 if keys do not fit dkv.",
     .example = "dkvctl snapshot from-etcd etcd.db etcd.backup"},
    {.name = "snapshot to-etcd", .operands = "FILE URL", .run = run_snapshot_to_etcd,
     .is_offline = true,
     .summary = "Write a backup into an empty running etcd",
     .details = "It copies all keys, leases, users and roles, but no revisions, history or tokens, "
                "and names the users that need a new password. "
                "--cacert, --cert and --key are those for etcd. The exit code is 4 if etcd is not "
                "empty, and 9 if the keys do not fit. docs/migrate-from-etcd.md has the steps that "
                "keep revisions from falling. It asks first if they would, or if etcd lacks the "
                "login that dkv required.",
     .example = "dkvctl snapshot to-etcd dkv.backup http://127.0.0.1:2379"},
    {.name = "archive flush", .operands = "", .run = run_archive_flush,
     .summary = "Wait until a recovery would give all acknowledged writes",
     .details = "It waits a minute for a slow upload, or as long as --timeout says."},
    {.name = "archive takeover", .operands = "", .run = run_archive_takeover,
     .summary = "Make this cluster the one that the archive recovers",
     .details = "Any other cluster with the same archive.url stops archiving. Nothing is deleted. "
                "It then waits as archive flush does."},

    {.group = "Access",
     .name = "token create", .operands = "NAME [RULE...]", .run = run_token_create,
     .flags = FLAGS(FLAG_TOKEN_TTL, FLAG_EXPIRES, FLAG_CERTIFICATE, FLAG_KEEP_SECRET,
                    FLAG_MAX_WRITES),
     .summary = "Create a token, and print its secret",
     .details = "The secret is shown only once. It asks before it replaces a token of that name, "
                "whose expiry stays unless --ttl or --expires names another. A new token "
                "gets your own expiry by default. None may outlive yours, or reach keys that you "
                "are denied.",
     .example = "dkvctl token create --ttl 90d shop 'allow read shop/' 'allow write shop/'"},
    {.name = "token list", .operands = "", .run = run_token_list,
     .summary = "List tokens, their makers and their rules"},
    {.name = "token limit", .operands = "NAME N", .run = run_token_limit,
     .summary = "Limit a token to N writes a second on each node",
     .details = "Its secret, rules and expiry stay. The word none instead of N lifts the limit. "
                "Renewals and unlocks always pass.",
     .example = "dkvctl token limit shop 100"},
    {.name = "token revoke", .operands = "NAME", .run = run_token_revoke,
     .summary = "Revoke a token"},
    {.name = "user add", .operands = "NAME", .run = run_user_add,
     .flags = FLAGS(FLAG_NO_PASSWORD, FLAG_MAX_WRITES),
     .summary = "Add a user",
     .details = "It asks for the password on a terminal, and otherwise reads standard input.",
     .example = "dkvctl user add shop < password.txt"},
    {.name = "user passwd", .operands = "NAME", .run = run_user_passwd,
     .summary = "Set a user's password, and end its logins",
     .details = "It asks for the password on a terminal, and otherwise reads standard input."},
    {.name = "user list", .operands = "[NAME]", .run = run_user_list,
     .summary = "List users and their roles"},
    {.name = "user grant", .operands = "NAME ROLE", .run = run_user_grant,
     .summary = "Give a role to a user",
     .details = "The role root has all permissions, and need not be added."},
    {.name = "user revoke", .operands = "NAME ROLE", .run = run_user_revoke,
     .summary = "Take a role from a user"},
    {.name = "user limit", .operands = "NAME N", .run = run_user_limit,
     .summary = "Limit a user to N writes a second on each node",
     .details = "Its logins stay valid. The word none instead of N lifts the limit."},
    {.name = "user delete", .operands = "NAME", .run = run_user_delete,
     .summary = "Delete a user"},
    {.name = "role add", .operands = "NAME", .run = run_role_add,
     .summary = "Add a role"},
    {.name = "role list", .operands = "[NAME]", .run = run_role_list,
     .summary = "List roles and their permissions"},
    {.name = "role grant", .operands = "NAME TYPE KEY [END]", .run = run_role_grant,
     .flags = FLAGS(FLAG_PREFIX, FLAG_FROM_KEY, FLAG_ALL),
     .summary = "Give a permission to a role",
     .details = "TYPE is read, write or readwrite. With END it covers the keys from KEY up to, but "
                "not including, END.",
     .example = "dkvctl role grant --prefix shop readwrite shop/"},
    {.name = "role revoke", .operands = "NAME KEY [END]", .run = run_role_revoke,
     .flags = FLAGS(FLAG_PREFIX, FLAG_FROM_KEY),
     .summary = "Take a permission from a role"},
    {.name = "role delete", .operands = "NAME", .run = run_role_delete,
     .summary = "Delete a role, and take it from its users"},
    {.name = "auth enable", .operands = "", .run = run_auth_enable,
     .summary = "Require authentication on all nodes",
     .details = "The user root must exist, and have the role root."},
    {.name = "auth disable", .operands = "", .run = run_auth_disable,
     .summary = "Leave authentication to each node's access.mode"},
    {.name = "auth status", .operands = "", .run = run_auth_status,
     .summary = "Show whether authentication is enabled"},
    {.name = "auth login", .operands = "", .run = run_auth_login,
     .summary = "Print a bearer token for the user of --user",
     .details = "It is valid until the user's password is set again.",
     .example = "export DKVCTL_TOKEN=$(dkvctl auth login --user root)"},

    {.group = "Other",
     .name = "bench", .operands = "", .run = run_bench,
     .flags = FLAGS(FLAG_DURATION, FLAG_CONNECTIONS, FLAG_SIZE),
     .summary = "Measure writes and reads",
     .details = "It uses a new prefix below dkvctl-bench/, and deletes its keys at the end."},
    {.name = "debug bundle", .operands = "[FILE]", .run = run_debug_bundle,
     .summary = "Collect what a bug report needs in a tar archive",
     .details = "It has the status, and each member's configuration without secrets, metrics and "
                "slow log."},
    {.name = "completion", .operands = "SHELL", .run = run_completion, .is_offline = true,
     .summary = "Print the completion script for bash, zsh or fish",
     .example = "source <(dkvctl completion bash)"},
    {.name = "version", .operands = "", .run = run_version, .is_offline = true,
     .summary = "Print the version of dkvctl"},
    {0},
};
/* clang-format on */
