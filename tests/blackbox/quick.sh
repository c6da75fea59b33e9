#!/bin/bash
# A few faults in a cluster of real daemons. `run` beside this does all of them.
#
# It leaves out some checks under a sanitizer.
# stages: gcc full:asan
# order: first
exec "$(dirname "$0")/run" --quick
