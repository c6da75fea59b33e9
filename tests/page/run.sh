#!/usr/bin/env bash
# The web page in a real Chromium, against real nodes. Arguments select the tests whose names contain them.
# With PAGE_SCREENSHOTS=DIRECTORY, each view is saved there at both widths and in both themes.
# shellcheck source=tests/integration/nodes.sh
. "$(dirname "$0")/../integration/nodes.sh"

need_tool chromium chromedriver openssl
need_module selenium
run_python "$lib_srcdir/tests/page/main.py" "$@"
