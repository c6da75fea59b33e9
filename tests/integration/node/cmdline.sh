#!/bin/sh
# The command line of dkvd: texts, exit codes, origins.  No daemon is started.
#
# It gives ThreadSanitizer no concurrent requests to look at.
# stages: gcc full:asan distcheck
set -u

dkvd="${DKV_BUILDDIR:?}/dkvd"
# A data directory is refused on tmpfs, which /tmp often is.
dir=$(mktemp -d "${TEST_TMP:-/var/tmp}/dkv-cmdline.XXXXXX") || exit 99
trap 'rm -rf "$dir"' EXIT
cd "$dir" || exit 99
n=0
# Another program may have the default port, which --check-config reports.
export DKV_HTTP_LISTEN=127.0.0.1:0

# ok NAME STATUS: one line of TAP
ok() {
    n=$((n + 1))
    if [ "$2" -eq 0 ]; then
        echo "ok $n - $1"
    else
        echo "not ok $n - $1"
        sed 's/^/# /' out err
    fi
}

# run CODE ARGUMENT...: output in out and err; fails if the exit code differs
run() {
    want=$1
    shift
    "$dkvd" "$@" >out 2>err
    got=$?
    [ "$got" -eq "$want" ] && return 0
    echo "exit code $got, not $want" >>err
    return 1
}

has() { # has FILE TEXT
    grep -qF -e "$2" "$1"
}

built=${DKV_PLUGIN_PATH:-/usr/lib/dkv}
mkdir plugins && cp "$built/lmdb.so" "$built/memory.so" "$built/tcp.so" plugins && chmod 755 plugins/*
DKV_PLUGIN_PATH=$dir/plugins
export DKV_PLUGIN_PATH

run 0 --help && has out 'Usage: dkvd' && [ ! -s err ]
ok "--help goes to standard output" $?

run 0 --version && grep -q '^dkvd [0-9]' out
ok "--version names the version" $?
version=$(sed -n 's/^dkvd \([^ ]*\).*/\1/p' out)
run 0 --plugin-help memory && has out "memory $version:" && run 0 --plugin-help lmdb && has out "lmdb $version:" &&
    run 0 --plugin-help tcp && has out "tcp $version:"
ok "the plugins that come with it have its version" $?

run 64 --chek-config && has err "did you mean '--check-config'?" && [ ! -s out ]
ok "a mistyped option is a usage error with a suggestion" $?

run 64 --set && has err '--set needs SECTION.KEY=VALUE'
ok "an option without its argument is a usage error" $?

run 64 start && has err "'start' is not an option"
ok "an argument that is no option is a usage error" $?

run 0 --print-sample-config && cp out dkv.conf && cmp -s out "${DKV_SRCDIR:?}/conf/dkv.conf"
ok "conf/dkv.conf is what --print-sample-config prints" $?

DKV_NODE_DATA_DIR=$PWD/data run 0 --check-config --config dkv.conf && [ ! -s err ]
ok "the sample passes --check-config" $?

printf '[node]\nname = n1\ndata_dir = /proc/nowhere/x\n[cluster]\npeers = n1=no.such.invalid:1\n[peer]\ninsecure = yes\n' >places.conf
DKV_LOG_FILE=/nowhere/x.log run 78 --check-config --config places.conf &&
    has err 'places.conf:3:12: error: node.data_dir: create data directory /proc/nowhere/x: No such file or directory; create its' &&
    has err 'environment variable DKV_LOG_FILE: error: log.file: open /nowhere/x.log: No such file or directory' &&
    has err 'warning: cluster.peers: no.such.invalid cannot be resolved: '
ok "--check-config looks whether what is named is there" $?

# The data directory keeps the list, which has to fit.
label=$(printf '%060d' 0 | tr 0 a)
peers=$(seq 64 | sed "s/.*/n&=$label.$label.example:&/" | paste -sd ,)
printf '[node]\nname = n1\ndata_dir = %s/data\n[peer]\ninsecure = yes\n[cluster]\npeers = %s\n' "$PWD" "$peers" >long.conf
run 78 --check-config --config long.conf &&
    has err 'cluster.peers: the names and addresses of all nodes have more than 8191 bytes together'
ok "--check-config refuses a list of members that is too long" $?

mkdir conf.d
printf '[node]\ndata_dir = ~/dkv\n' >home.conf
HOME=/home/me run 78 --check-config --config home.conf &&
    has err "home.conf:2:12: error: node.data_dir: \"~/dkv\" does not begin with /" &&
    has err "(did you mean '/home/me/dkv'?)"
ok "a path that is not a whole one is an error" $?

cat >dkv.conf <<END
[raft]
hartbeat_interval = 100ms
election_timeout = 200ms
END
cat >conf.d/20-site.conf <<END
[storage]
plugin = lmbd
END
cat >expected <<END
dkv.conf:2:1: error: unknown key 'hartbeat_interval' in [raft] (did you mean 'heartbeat_interval'?)
dkv.conf:3:20: error: raft.election_timeout = 200ms must be at least 5 x raft.heartbeat_interval (100ms, default)
conf.d/20-site.conf:2:10: error: storage.plugin 'lmbd': no such storage plugin in $dir/plugins (have: lmdb, memory) (did you mean 'lmdb'?)
dkvd: 3 errors, 0 warnings in 2 files
END
run 78 --check-config --config dkv.conf && cmp -s err expected
ok "--check-config reports all errors of all files at once" $?

run 78 --config dkv.conf && has err "unknown key 'hartbeat_interval'"
ok "dkvd does not start with a wrong configuration" $?

run 78 --config absent.conf && has err 'absent.conf: error: cannot open the file: No such file'
ok "a configuration file that is not there is an error" $?

DKV_RAFT_HEARTBEET=1s run 78 --dev --check-config &&
    has err 'environment variable DKV_RAFT_HEARTBEET: error: '
ok "an unknown variable is an error" $?

rm -r conf.d
cat >plugins.conf <<END
[http]
x = 1
[storage "lmdb"]
map_sise = 1G
sync = x
[transport "tcp"]
nodelay = maybe
bla = 1
END
run 78 --check-config --config plugins.conf
for place in 2:1 4:1 5:8 7:11 8:1; do has err "plugins.conf:$place: error: " || break; done && has err 'dkvd: 5 errors, 0 warnings'
ok "and those in the options of all plugins with them" $?

printf '[storage]\nplugin = tcp\n[storage "lmdb"]\nmap_size = 1G\n' >kind.conf
echo "kind.conf:2:10: error: storage.plugin 'tcp': no such storage plugin in $dir/plugins (have: lmdb, memory)" >expected
echo 'dkvd: 1 error, 0 warnings in 1 file' >>expected
DKV_NODE_DATA_DIR=$dir/data DKV_NODE_ALLOW_ANY_FILESYSTEM=yes run 78 --check-config --config kind.conf && cmp -s err expected
ok "a plugin of the other kind is told once, with its place and those that fit" $?

cat >dkv.conf <<END
[node]
name = n1
data_dir = $dir/never
[storage "redis"]
password = hunter2
END
chmod 600 dkv.conf
DKV_LOG_LEVEL=warn run 0 --config dkv.conf --dump-config --set log.format=json &&
    grep -q '^name = n1 .*# dkv.conf:2:8$' out &&
    grep -q '^level = warn .*# environment variable DKV_LOG_LEVEL$' out &&
    grep -q '^format = json .*# --set log.format$' out &&
    grep -q '^heartbeat_interval = 100ms .*# default$' out
ok "--dump-config says where each value comes from" $?

grep -q '^password = (hidden)' out && ! grep -q hunter2 out
ok "--dump-config shows nothing of a plugin that cannot be asked" $?

cat >lmdb.conf <<END
[node]
name = n1
[storage "lmdb"]
map_size = 2G
map_siez = hunter2
[storage "slow"]
plugin = delay
wraps = lmdb
delay = 7ms
token = hunter2
END
mkdir more && cp "$built/lmdb.so" "$built/delay.so" more && chmod 755 more/*
DKV_PLUGIN_PATH=$dir/more run 0 --config lmdb.conf --dump-config && grep -q '^map_size = 2G .*# lmdb.conf:4:12$' out &&
    grep -q '^plugin = delay .*# lmdb.conf:7' out && grep -q '^delay = 7ms' out
ok "of one that can be asked, what it does not mark as secret" $?

grep -q '^token = (hidden)' out && grep -q '^map_siez = (hidden)' out && ! grep -q hunter2 out
ok "and nothing that it marks, or does not know" $?

run 0 --plugin-help lmdb && has out 'path = text (default: store/lmdb below node.data_dir; required with --dev)'
ok "--plugin-help says the default of a storage's path" $?

run 0 --plugin-help && grep -q '^lmdb: storage plugin, .' out && grep -q '^tcp: transport plugin, .' out &&
    has out "dkvd --plugin-help NAME"
ok "--plugin-help without a name says which plugins there are" $?

no_folder() { # COMMAND...: the message has the next step
    DKV_PLUGIN_PATH=$dir/none run 78 "$@" &&
        has err "$dir/none: No such file or directory; set DKV_PLUGIN_PATH to another directory (a build has tests/plugindir)"
}
no_folder --plugin-help && no_folder --plugin-help lmdb && no_folder --dev --check-config && no_folder --dev
ok "a plugin folder that is not there: what to do" $?

run 0 --config dkv.conf --dump-config && cp dkv.conf before && cp out dump.conf && sed -i '/redis/,$d' dump.conf &&
    run 0 --config dump.conf --check-config
ok "a dump is a configuration file" $?

run 0 --config dkv.conf --check-config && [ ! -e never ]
ok "--check-config touches no data" $?

if [ -n "${TEST_FULL:-}" ]; then
    # One of many is enough, because the machine may be busy with other tests.
    ms=9999
    for _ in $(seq 100); do
        start=$(date +%s%N)
        run 0 --config dump.conf --check-config || break
        ms=$((($(date +%s%N) - start) / 1000000))
        [ "$ms" -ge 1000 ] || break
    done
    [ "$ms" -lt 1000 ]
    ok "--check-config waits for nothing" $?
fi

if [ -c /dev/full ]; then
    "$dkvd" --print-sample-config >/dev/full 2>err
    [ $? -eq 74 ] && has err 'cannot write to standard output'
    ok "a full disk under standard output is an I/O error" $?
fi

echo "1..$n"
