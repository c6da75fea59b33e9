#!/bin/bash
# scripts/release builds the packages for Debian 13, and they work there as those for Debian 12 do in containers.sh.
# If TEST_DEBIAN13 names a directory, the packages stay there, and the next run does not build them again.
# shellcheck disable=SC2317
set -u
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/integration/harness/lib.sh
. "$here/../harness/lib.sh"
# shellcheck source=tests/integration/install/containers_lib.sh
. "$here/containers_lib.sh"
base=debian:trixie-slim
made_base=

timeout 20 docker info >/dev/null 2>&1 || skip_all "no container engine answers"
make_work

remove_all() {
    [ "$BASHPID" = "$lib_shell" ] || return 0
    [ -z "$made_base" ] || docker rmi -f "$base" >/dev/null 2>&1
    lib_cleanup
}
trap remove_all EXIT

need_base_image trixie
new=${TEST_DEBIAN13:-$work}/new old=${TEST_DEBIAN13:-$work}/old
[ -e "$new/SHA256SUMS" ] ||
    XZ_OPT=-0 "$lib_srcdir/scripts/release" --working-tree --output "$new" debian13 >"$work/release.log" 2>&1 ||
    give_up "scripts/release builds the packages"
packages=$new/debian13
is "the names of the four files say Debian 13" 4 "$(find "$packages" -name 'dkv*+debian13_*.deb' | wc -l)"
check "SHA256SUMS has the sum of each" diff "$new/SHA256SUMS" <(cd "$new" && sha256sum debian13/*)

run_part debian_install.sh "$base" "$packages"
run_part debian_cluster.sh "$base" "$packages"

"$here/build_old_debs.sh" debian13 "$old" >"$work/old.log" 2>&1
case $? in
0) run_part debian_rolling_upgrade.sh "$base" "$packages" "$old" ;;
77) ok "the packages of the last release are upgraded # SKIP git's history lacks them" ;;
*) give_up "the packages of the last release are built" ;;
esac
finish
