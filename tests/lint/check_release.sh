#!/bin/sh
# All files agree on the version of the release, and scripts/release refuses those that do not. It also
# gives the release its notes, and the chart its licence.
# stages: main lint distcheck
. "$(dirname "$0")/lib.sh"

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

# This copy is a release that is ready, with the short NEWS.md below.
tar -c --mode=u+w LICENSE contrib/helm "$@" | tar -x -C "$scratch/copy"
cd "$scratch/copy" || exit 1
printf '%s\n' '# News' '' "## $version (today)" '' 'New.' '### Fixed' '## 0.0.1' 'Old.' >NEWS.md
scripts/release --working-tree --print-notes 2>&1 | paste -s -d '|' | grep -v -x 'New.|### Fixed' >>"$findings"
sed -i '1a ## Unreleased' NEWS.md
scripts/release --working-tree --print-notes >"$scratch/said" 2>&1 && echo "it ignores Unreleased" >>"$findings"
lint_result "the notes are the version's section of NEWS.md"

{ scripts/release --working-tree chart >"$scratch/said" 2>&1 || cat "$scratch/said"; } >>"$findings"
tar -x -O -f build-release/dkv-*.tgz dkv/LICENSE | cmp - LICENSE >>"$findings" 2>&1
lint_result "the chart has the licence"
lint_done
