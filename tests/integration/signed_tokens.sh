#!/usr/bin/env bash
# JWTs that others have signed.
# shellcheck source=tests/integration/nodes.sh
. "$(dirname "$0")/nodes.sh"

run_python "$lib_srcdir/tests/integration/signed_tokens.py" "$@"
