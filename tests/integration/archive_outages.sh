#!/usr/bin/env bash
# Nodes whose archive is slow, full, gone, refusing or damaged.
# shellcheck source=tests/integration/nodes.sh
. "$(dirname "$0")/nodes.sh"

need_tool curl
need_module swift
run_python "$lib_srcdir/tests/integration/archive_outages.py" "$@"
