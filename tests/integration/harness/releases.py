"""An earlier release, which a test names in its arguments."""
import os
import subprocess
import sys

from nodes import SRCDIR


def release_of_arguments() -> tuple[str, str]:
    """Takes VERSION and PREFIX from the command line, and builds that release from git unless it is installed there."""
    if len(sys.argv) < 3:
        sys.exit(f"usage: {sys.argv[0]} VERSION PREFIX [WORD...]")
    version, prefix = sys.argv.pop(1), os.path.realpath(sys.argv.pop(1))
    built = subprocess.run([SRCDIR + "/tests/integration/upgrade/build_release.sh", version, prefix], text=True,
                           stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    if built.returncode == 77:
        print(f"1..0 # SKIP git's history lacks release {version}")
        sys.exit()
    assert built.returncode == 0, f"release {version} cannot be built:\n" + built.stdout[-2000:]
    return version, prefix
