#!/bin/bash
# The checks of upgrade_0.2.sh on data directories of format 2, whose logs have a cluster identity.
exec "$(dirname "$0")/upgrade_0.2.sh" 0.3
