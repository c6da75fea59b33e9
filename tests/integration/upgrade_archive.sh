#!/usr/bin/env bash
# This version lists, extracts and continues the sample of each version of the archive's format.
# `upgrade_archive.sh make FILE` writes a new sample.
# shellcheck source=tests/integration/nodes.sh
. "$(dirname "$0")/nodes.sh"

run_python "$lib_srcdir/tests/integration/upgrade_archive.py" "$@"
