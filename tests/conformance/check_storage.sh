#!/bin/sh
# Runs dkv-plugin-check. The cases that measure space depend on the machine's load, and need TEST_FULL.
[ -n "${TEST_FULL:-}" ] || set -- --skip 43,44,62 "$@"
exec "${DKV_BUILDDIR:?}/dkv-plugin-check" "$@"
