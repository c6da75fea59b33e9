#!/bin/sh
# A check that cannot fail proves nothing: each is shown a small tree that is right, then the same
# tree with one rule broken.
. "$(dirname "$0")/lib.sh"

tree=$scratch/tree
build=$scratch/build

fresh_tree()
{
    rm -rf "$tree" "$build"
    mkdir -p "$tree/core/base" "$tree/core/raft" "$tree/core/kv" "$tree/include/dkv" "$tree/cli" \
        "$tree/plugins/storage/toy" "$tree/scripts" "$build/core/raft" "$build/plugins/storage/toy"
    cp "$srcdir/.clang-format" "$tree/" 2>"$scratch/err"
    printf '#ifndef RAFT_GOOD_H\n#define RAFT_GOOD_H\n\nint good(int n);\n\n#endif\n' >"$tree/core/raft/good.h"
    printf '#include "raft/good.h"\n\nint good(int n)\n{\n    return n + 1;\n}\n' >"$tree/core/raft/good.c"
    printf 'int main(void)\n{\n    return good(0);\n}\n' >"$tree/cli/main.c"
    printf '#include "dkv/storage.h"\n' >"$tree/plugins/storage/toy/toy.c"
    printf '#!/bin/sh\necho good\n' >"$tree/scripts/good"
}

# run CHECK [FOLDER]: its output, with CI off so that a missing tool shows as a skip
run()
{
    CI='' DKV_SRCDIR=$tree DKV_BUILDDIR=$build sh "${2:-$lint_dir}/$1" >"$scratch/out" 2>&1
}

# passes CHECK
passes()
{
    run "$1"
    if grep -q '^not ok' "$scratch/out"; then
        cat "$scratch/out" >>"$findings"
    fi
    grep -q '^ok\|# SKIP' "$scratch/out" || echo "$1 says nothing" >>"$findings"
    lint_result "$1 accepts what is right"
}

# catches CHECK WHAT [FOLDER]: the folder has an edited copy of the check
catches()
{
    run "$1" "${3-}"
    if grep -q '# SKIP' "$scratch/out"; then
        if [ "${CI-}" = true ]; then
            cat "$scratch/out" >>"$findings"
        else
            tests_count=$((tests_count + 1))
            echo "ok $tests_count - $1 catches $2 # SKIP $(sed 's/.*# SKIP //' "$scratch/out")"
            fresh_tree
            return
        fi
    fi
    grep -q '^not ok' "$scratch/out" || echo "$1 did not see $2" >>"$findings"
    lint_result "$1 catches $2"
    fresh_tree
}

fresh_tree
passes check_includes.sh
echo '#include "wal/wal.h"' >>"$tree/core/raft/good.c"
catches check_includes.sh "raft including wal"
echo '#include <event2/event.h>' >>"$tree/core/raft/good.c"
catches check_includes.sh "raft including libevent"
mkdir "$tree/core/new" && echo '#include "base/mem.h"' >"$tree/core/new/new.c"
catches check_includes.sh "a folder that the table does not know"
echo '#include "base/mem.h"' >>"$tree/plugins/storage/toy/toy.c"
catches check_includes.sh "a plugin including core"
for place in merge.c format/view.h; do
    mkdir -p "$tree/plugins/storage/lmdb/format" && : >"$tree/plugins/storage/lmdb/format/page.h"
    echo '#include "storage/lmdb/format/page.h"' >"$tree/plugins/storage/lmdb/$place"
    catches check_includes.sh "the layout of LMDB's pages in $place"
done
mkdir "$tree/cli/ctl" && echo '#include "cli/commands/commands.h"' >"$tree/cli/ctl/ctl.c"
catches check_includes.sh "a circle through the commands of cli"
mkdir "$tree/cli/etcd" && echo '#include "cli/etcd/file/bolt.h"' >"$tree/cli/etcd/copy.c"
catches check_includes.sh "a circle through a subfolder of cli"
echo '#include "cli/term/term.h"' >"$tree/cli/fields.c"
catches check_includes.sh "a circle through the files in cli itself"
mkdir "$scratch/edited" && cp "$lint_dir/lib.sh" "$scratch/edited"
for row in cli cli/term cli/term/term.c; do
    sed "\\|^cli  |d; s|^TABLE\$|$row cli/ctl/\\n&|" "$lint_dir/check_includes.sh" >"$scratch/edited/check_includes.sh"
    catches check_includes.sh "a last row for $row that closes a circle" "$scratch/edited"
done
mkdir "$tree/core/service" "$tree/core/access"
echo '#include "access/guard.h"' >"$tree/core/service/service.c"
echo '#include "access/table.h"' >"$tree/core/access/guard.h"
echo '#include <jansson.h>' >"$tree/core/access/table.h"
catches check_includes.sh "JSON reaching the service through two headers"

# replica_tree: adds a core/replica with one module to the tree
replica_tree()
{
    mkdir -p "$tree/core/replica/client" "$tree/core/replica/backup" "$tree/core/node"
    printf 'struct replica {\n    int a, b; /* c, d; */\n};\n' >"$tree/core/replica/internal.h"
    printf 'void replica_turn(struct replica *r)\n{\n}\n' >"$tree/core/replica/replica.c"
    printf 'static void batch_applied(void)\n{\n    r->state = s;\n}\n' >"$tree/core/replica/apply.c"
    printf 'void replica_turn(struct replica *r);\n' >"$tree/core/replica/replica.h"
    printf 'const struct replica_addon backup__addon = {0};\n' >"$tree/core/replica/backup/state.c"
    printf '/* replica_turn(r) */\nconst char *s = "replica_turn";\n' >"$tree/core/replica/core.c"
    : >"$tree/core/replica/client/state.h"
    printf '#include "replica/client/state.h"\nint is_new = r->state.index == 0;\n' >"$tree/core/replica/client/a.c"
}

# catches_in_replica CHECK FILE TEXT WHAT: TEXT is appended to FILE, a path below core
catches_in_replica()
{
    replica_tree
    printf '%b\n' "$3" >>"$tree/core/$2"
    catches "$1" "$4"
}

replica_tree
passes check_includes.sh
passes check_replica.sh
catches_in_replica check_includes.sh node/a.c '#include "replica/client/state.h"' "a state.h outside its module"
catches_in_replica check_includes.sh replica/client/api.h '#include "replica/client/state.h"' "a state.h in a header"
catches_in_replica check_includes.sh node/a.c '#include <replica/client/state.h>' "a state.h in angle brackets"
catches_in_replica check_includes.sh replica/client/a.c '#include "base/../http/http.h"' "a path through .."
catches_in_replica check_includes.sh node/a.c '#include "replica/client/api.h"' "an api.h outside core/replica"
catches_in_replica check_replica.sh replica/client/a.c 'r->state = s;' "a module that sets the applied state"
catches_in_replica check_replica.sh replica/client/a.c 's->replica->state.keys++;' "a module that changes a part of it"
catches_in_replica check_replica.sh replica/client/a.c 'restore(&r->state);' "a pointer to the applied state"
catches_in_replica check_replica.sh replica/apply.c 'void third(void)\n{\n    r->state = s;\n}' "a third setter"
catches_in_replica check_includes.sh replica/client/a.c '#include "replica/status/api.h"' "a header of a higher floor"
catches_in_replica check_includes.sh replica/client/a.c 'void f(void)\n{\n    replica_turn(r);\n}' \
    "a call upwards to what a shared header declares"
catches_in_replica check_includes.sh replica/replica.h 'static inline void f(void)\n{\n    replica_turn(r);\n}' \
    "a call upwards in a function of a shared header"
catches_in_replica check_includes.sh replica/replica.h '#define TURN \\\n    replica_turn' \
    "a call upwards in a macro of a shared header"
catches_in_replica check_includes.sh replica/apply.c 'extern const struct replica_addon backup__addon;' \
    "the table of an add-on below its floor"
replica_tree
printf 'struct replica {\n    int %s;\n};\n' "$(seq -s , -f 'f%g' 61)" >"$tree/core/replica/internal.h"
catches check_replica.sh "61 fields in struct replica"

passes check_versions.sh
catches_in_replica check_versions.sh node/a.c 'int v = KV_COMMAND_VERSION_8;' "a numbered version"
catches_in_replica check_versions.sh node/a.c 'int v = peer->entry_version >= 8;' "a bare number as a version"

for file in node/node_limits.c node/serve/rest.c http/server.c; do
    cp -R "$srcdir/core" "$tree/" && chmod -R u+w "$tree"
    sed -i '/pipelined\?_max = /d' "$tree/core/$file"
    catches check_reload.sh "a forgotten copy in $file"
done
cp -R "$srcdir/core" "$tree/" && chmod -R u+w "$tree"
sed -i 's/s->max_pipelined/n->settings->http.max_pipelined/' "$tree/core/node/node_limits.c"
catches check_reload.sh "a limit from the settings of the start"

passes check_style.sh
yes 'int x;' | sed 601q >>"$tree/core/raft/good.c"
catches check_style.sh "a long file"
{
    printf 'void long_one(void)\n{\n'
    yes '    good(1);' | sed 70q
    printf '}\n'
} >>"$tree/core/raft/good.c"
catches check_style.sh "a long function"
printf '\tint x;\n' >>"$tree/core/raft/good.c"
catches check_style.sh "a tab"
rm "$tree/cli/main.c"
catches check_style.sh "a function without a caller"
printf 'int x; // why\n' >>"$tree/core/raft/good.c"
catches check_style.sh "a // comment"
printf 'int x; \n' >>"$tree/core/raft/good.c"
catches check_style.sh "a blank at the end of a line"
printf '/* %s: later */\n' "TO""DO" >>"$tree/core/raft/good.c"
catches check_style.sh "something left for later"
sed 's/RAFT_GOOD_H/GOOD_H/' "$tree/core/raft/good.h" >"$tree/core/raft/other.h"
catches check_style.sh "a wrong header guard"
mkdir -p "$tree/docs/internals/decisions"
echo '    docs/internals/decisions/0002-two.md docs/internals/decisions/0002-again.md' >"$tree/docs/Makefile.inc"
echo '# 0002: Two' >"$tree/docs/internals/decisions/0002-two.md"
echo '# 0002: Again' >"$tree/docs/internals/decisions/0002-again.md"
catches check_style.sh "two decisions with one number"

# A tree with one event and one link, for the checks of the documents.
# shellcheck disable=SC2016
add_documents()
{
    mkdir -p "$tree/docs/reference"
    printf 'log_warn(\n    "raft", "raft.slow", "slow", LOG_END);\n' >>"$tree/core/raft/good.c"
    printf '# Log events\n\n| `raft.slow` | warn | Slow. | |\n' >"$tree/docs/reference/log-events.md"
    echo '[events](docs/reference/log-events.md#log-events)' >"$tree/README.md"
}

add_documents
passes check_log_events.sh
passes check_links.sh
echo 'log_info("raft", "raft.new", "new", LOG_END);' >>"$tree/core/raft/good.c"
catches check_log_events.sh "an event that is not listed"
add_documents
# shellcheck disable=SC2016
echo '| `raft.gone` | warn | Gone. | |' >>"$tree/docs/reference/log-events.md"
catches check_log_events.sh "an event that is not logged"
add_documents
sed -i 's/log_warn/log_error/' "$tree/core/raft/good.c"
catches check_log_events.sh "a wrong level"
add_documents
echo 'log_info("raft", event, "new", LOG_END);' >>"$tree/core/raft/good.c"
catches check_log_events.sh "an event in a variable"
add_documents
echo '[gone](docs/gone.md)' >>"$tree/README.md"
catches check_links.sh "a link to a missing page"
add_documents
echo '[gone](docs/reference/log-events.md#gone)' >>"$tree/README.md"
catches check_links.sh "a link to a missing heading"
add_documents
echo '[gone](docs/#gone)' >>"$tree/README.md"
catches check_links.sh "a link to a heading of a folder"
add_documents
echo '/* See docs/gone.md. */' >>"$tree/core/raft/good.c"
catches check_links.sh "a comment that cites a missing page"

if [ -f "$tree/.clang-format" ]; then
    passes check_format.sh
    echo 'int  badly( int n );' >>"$tree/core/raft/good.c"
    catches check_format.sh "a badly formatted line"
fi

passes check_shell.sh
# shellcheck disable=SC2016
echo 'rm $1/*' >>"$tree/scripts/good"
catches check_shell.sh "an unquoted variable"

compiler=${CC:-cc}
# shellcheck disable=SC2086
if echo 'int x;' >"$scratch/x.c" && $compiler -c "$scratch/x.c" -o "$scratch/x.o" 2>"$scratch/err"; then
    cat >"$scratch/pure.c" <<'C'
#include <string.h>
unsigned long good(const char *s);
unsigned long good(const char *s)
{
    return strlen(s);
}
C
    cat >"$scratch/impure.c" <<'C'
#include <time.h>
long bad(void);
long bad(void)
{
    return (long)time(NULL);
}
C
    printf 'int dkv_plugin;\n' >"$scratch/plugin.c"
    printf 'int dkv_plugin;\nint another;\n' >"$scratch/leaky.c"
    $compiler -c "$scratch/pure.c" -o "$build/core/raft/good.o"
    passes check_purity.sh
    $compiler -c "$scratch/impure.c" -o "$build/core/raft/bad.o"
    catches check_purity.sh "a clock in core/raft"
    $compiler -shared -fPIC "$scratch/plugin.c" -o "$build/plugins/storage/toy/toy.so"
    passes check_symbols.sh
    $compiler -shared -fPIC "$scratch/leaky.c" -o "$build/plugins/storage/toy/toy.so"
    catches check_symbols.sh "a second exported symbol"
fi
lint_done
