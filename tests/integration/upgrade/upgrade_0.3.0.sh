#!/bin/bash
# The checks of upgrade_0.2.sh on data directories of release 0.3.0, with leases, receipts and two restores.
# The entry of the second restore is still in the logs.
#
# It varies the files that a node finds, and shows ThreadSanitizer no more than upgrade.sh does.
# stages: gcc full:asan
exec "$(dirname "$0")/upgrade_0.2.sh" 0.3.0
