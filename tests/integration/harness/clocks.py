"""A wrong wall clock for the programs that a test starts.

faketime is no alternative: a killed process leaves files in /dev/shm, which fail the next one with its id.
"""
import os
import subprocess

from nodes import SRCDIR, WORK

HOUR_S, DAY_S, YEAR_S = 3600, 86400, 365 * 86400


def shifted_clock(seconds):
    """Returns an environment in which the clock is ahead by so much."""
    library = WORK + "/wrong_clock.so"
    if not os.path.exists(library):
        subprocess.run(["cc", "-shared", "-fPIC", "-o", library, SRCDIR + "/tests/integration/harness/wrong_clock.c"],
                       check=True)
    return dict(os.environ, LD_PRELOAD=library, WRONG_CLOCK_S=str(seconds),
                ASAN_OPTIONS=os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0")
