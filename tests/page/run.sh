#!/usr/bin/env bash
# The web page in a real Chromium, against real nodes. Arguments select the tests whose names contain them.
# With PAGE_SCREENSHOTS=DIRECTORY, each view is saved there at both widths and in both themes.

# Chromium aborts its requests when any network interface changes, as it does when a container starts.
if [ -z "${PAGE_HAS_OWN_NETWORK:-}" ] && unshare --net ip link set lo up 2>/dev/null; then
    PAGE_HAS_OWN_NETWORK=1 exec unshare --net sh -c 'ip link set lo up && exec "$@"' sh "$0" "$@"
fi
# shellcheck source=tests/integration/nodes.sh
. "$(dirname "$0")/../integration/nodes.sh"

need_tool chromium chromedriver openssl
need_module selenium
run_python "$lib_srcdir/tests/page/main.py" "$@"
