#!/usr/bin/env bash
# usage: without_etcd.sh BUILD_DIRECTORY, of a build that was configured --without-etcd.
export DKV_BUILDDIR=${1:?the build directory is missing}
# shellcheck source=tests/integration/nodes.sh
. "$(dirname "$0")/nodes.sh"

need_tool readelf
run_python "$lib_srcdir/tests/integration/without_etcd.py" "${@:2}"
