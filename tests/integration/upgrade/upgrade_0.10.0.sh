#!/bin/bash
# The checks of upgrade_0.2.sh on data directories of release 0.10.0, with commands up to version 7.
#
# Under sanitizers it would repeat upgrade_0.2.sh on another sample.
# stages: gcc
exec "$(dirname "$0")/upgrade_0.2.sh" 0.10.0
