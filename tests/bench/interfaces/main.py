"""Prints a Markdown table of the CPU time that REST, dkvctl, the Python package and the web UI need, beside baselines
that do the same work with bare requests. Arguments choose some of its parts.

usage: tests/python.sh tests/bench/interfaces/main.py [node] [dkvctl] [python] [operations] [page]
"""
# needs: curl redis-server chromium chromedriver module:h11 module:selenium plugin:lmdb plugin:redis
import importlib
import resource
import sys

from meters import Table
from nodes import SRCDIR

PARTS = ["node", "dkvctl", "python", "operations", "page"]


def main() -> None:
    if not set(sys.argv[1:]) <= set(PARTS):
        sys.exit(__doc__)
    sys.path.insert(0, SRCDIR + "/contrib/python")
    # Some rows need a thousand connections.
    _, descriptors = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (descriptors, descriptors))
    print("| work | baseline | sizes | ratios | CPU time, ms |\n|---|---|---|---|---|")
    for part in sys.argv[1:] or PARTS:
        importlib.import_module("rows_" + part).measure(Table())


main()
