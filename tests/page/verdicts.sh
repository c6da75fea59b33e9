#!/usr/bin/env bash
# dkvctl status and the page judge a cluster alike.
# shellcheck source=tests/integration/nodes.sh
. "$(dirname "$0")/../integration/nodes.sh"

need_tool node
run_python "$lib_srcdir/tests/page/verdicts.py" "$@"
