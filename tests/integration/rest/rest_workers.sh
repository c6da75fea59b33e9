#!/bin/sh
# All of the REST surface, served by worker threads.
# stages: full:gcc full:asan tsan
DKV_THREADS_WORKERS=2 exec "$(dirname "$0")/rest.sh"
