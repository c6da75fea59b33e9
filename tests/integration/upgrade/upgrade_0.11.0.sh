#!/bin/bash
# The checks of upgrade_0.2.sh on data directories that release 0.11.0 itself has left.
#
# Under sanitizers it would repeat upgrade_0.2.sh on another sample.
# stages: gcc
exec "$(dirname "$0")/upgrade_0.2.sh" 0.11.0
