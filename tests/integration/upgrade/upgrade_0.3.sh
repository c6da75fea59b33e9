#!/bin/bash
# The checks of upgrade_0.2.sh on data directories of format 2, with a cluster identity, commands of
# version 3, leases, receipts and version 2 of the state machine's state.
#
# Under sanitizers it would repeat upgrade_0.2.sh on another sample.
# stages: gcc
exec "$(dirname "$0")/upgrade_0.2.sh" 0.3
