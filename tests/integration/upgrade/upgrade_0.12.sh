#!/bin/bash
# The checks of upgrade_0.2.sh on data directories with commands of version 9: the TTL clock, leases
# in the storage, appends, protected locks and users that expire.
#
# Under sanitizers it would repeat upgrade_0.2.sh on another sample.
# stages: gcc
exec "$(dirname "$0")/upgrade_0.2.sh" 0.12
