#!/bin/bash
# Builds the Debian packages of an earlier release from git's history and with its own debian/, unless DIR exists.
# Exits with 77 if the history lacks that release.
set -eu -o pipefail
umask 022
declare -A commits=([0.8.0]=f4d95a7a [0.9.0]=bad71908)
if [ $# != 2 ] || [ -z "${commits[$1]:-}" ]; then
    echo "usage: build_old_debs.sh VERSION DIR    with one of the versions ${!commits[*]}" >&2
    exit 64
fi
commit=${commits[$1]}
output=$(realpath -m "$2")
[ ! -d "$output" ] || exit 0
cd "$(dirname "$0")/../../.."
git cat-file -e "$commit^{commit}" || exit 77

tree=$(mktemp -d)
trap 'rm -rf "${tree:?}"' EXIT
git archive --prefix=dkv/ "$commit" | tar -x -C "$tree"
DEB_BUILD_OPTIONS="noopt noautodbgsym parallel=$(nproc)" DEB_CFLAGS_MAINT_APPEND=-g0 DPKG_DEB_COMPRESSOR_LEVEL=1 \
    env -C "$tree/dkv" dpkg-buildpackage --build=binary --no-sign
# The directory gets its name last, because its presence says that the build is complete.
install -D -m 644 -t "$output.partial" "$tree"/*.deb
mv "$output.partial" "$output"
