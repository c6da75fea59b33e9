#!/usr/bin/env bash
# /openapi.json agrees with the router, and with the answers of real nodes.
# shellcheck source=tests/integration/nodes.sh
. "$(dirname "$0")/nodes.sh"

need_module jsonschema
run_python "$lib_srcdir/tests/integration/openapi.py" "$@"
