#!/bin/sh
# Code asks for a feature by its name, and not by a number (decision 0081). All files agree on the version of the
# release.
# stages: main lint distcheck
. "$(dirname "$0")/lib.sh"

# The second column is how many lines may have a number. The first two files mean whole releases, and the others are
# legacy files.
cat >"$scratch/allowed" <<'TABLE'
core/admission/join_request.c 3
core/replica/backup/propose.c 3
core/node/storage/node_storage.c 1
core/replica/client/forward.c 2
core/replica/client/revocation.c 1
core/replica/members/change.c 1
core/replica/members/change_forward.c 1
core/replica/members/versions.c 10
core/replica/status/view.c 1
TABLE
c_files | grep -v -e '^core/kv/' -e '^tests/' |
    xargs -r grep -c -E -e KV_COMMAND_VERSION_ -e '(entry_version|common_version\([^)]*\)) [<>=!]+ [1-9]' \
        -e '(require|admits)_version\([^,]*, [0-9]+u?\)' /dev/null |
    awk -F '[ :]' 'NR == FNR { allowed[$1] = $2; next }
        $2 > allowed[$1] + 0 { print $1 " has a new numbered version: use a name of core/kv/versions.h" }' \
        "$scratch/allowed" - >>"$findings"
lint_result "versions outside core/kv have the names of their features"

version=$(scripts/release --working-tree --print-version 2>>"$findings")
lint_result "all files have the version of configure.ac"

# In this copy, each file but configure.ac has another version in the first line that states it.
set -- NEWS.md debian/changelog contrib/helm/dkv/Chart.yaml contrib/kubernetes/dkv.yaml contrib/python/pyproject.toml \
    contrib/rpm/dkv.spec
mkdir "$scratch/copy"
tar -c --mode=u+w configure.ac scripts "$@" | tar -x -C "$scratch/copy"
(cd "$scratch/copy" && sed -i -E "0,/^(## |dkv .|.*([Vv]ersion|image).*)$version/{//s/$version/99.0.0/}" "$@")
"$scratch/copy/scripts/release" --working-tree chart >"$scratch/said" 2>&1 && echo "it builds" >>"$findings"
for file; do
    grep -q "^release: $file has the version .*99" "$scratch/said" || echo "it does not name $file"
done >>"$findings"
lint_result "scripts/release refuses files that disagree"
lint_done
