#!/bin/bash
# Builds the Debian packages of the last release from git's history and with its own scripts/release, unless DIR exists.
# Exits with 77 if the history lacks that release.
set -eu -o pipefail
umask 022
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/integration/install/containers_lib.sh
. "$here/containers_lib.sh"
if [ $# != 2 ]; then
    echo "usage: build_old_debs.sh debs|debian12|debian13 DIR" >&2
    exit 64
fi
output=$(realpath -m "$2")
[ ! -d "$output" ] || exit 0
cd "$here/../../.."
git cat-file -e "$last_release^{commit}" || exit 77

tree=$(mktemp -d)
trap 'rm -rf "${tree:?}"' EXIT
git archive "$last_release" | tar -x -C "$tree"
DEB_CFLAGS_APPEND='-O0 -g0' XZ_OPT=-0 DPKG_DEB_COMPRESSOR_LEVEL=1 "$tree/scripts/release" --working-tree "$1"
# The directory gets its name last, because its presence says that the build is complete.
find "$tree/build-release" -name '*.deb' -exec install -D -m 644 -t "$output.partial" {} +
mv "$output.partial" "$output"
