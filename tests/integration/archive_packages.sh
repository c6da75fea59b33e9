#!/usr/bin/env bash
# Debian's package index outlives all nodes, through an archive in S3.
# shellcheck source=tests/integration/nodes.sh
. "$(dirname "$0")/nodes.sh"

need_tool curl apt-cache
need_module swift
run_python "$lib_srcdir/tests/integration/archive_packages.py" "$@"
