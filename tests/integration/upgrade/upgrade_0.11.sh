#!/bin/bash
# The checks of upgrade_0.2.sh on data directories with commands of version 8, the state that follows
# them, and receipts that have a sum or a refusal.
#
# Under sanitizers it would repeat upgrade_0.2.sh on another sample.
# stages: gcc
exec "$(dirname "$0")/upgrade_0.2.sh" 0.11
