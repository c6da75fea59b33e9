#!/bin/sh
# Runs dkv-plugin-check. The cases that measure space depend on the machine's load, and need TEST_FULL.
# So do most of the random kills, which take long, and the cases in COSTLY_CASES.
[ -n "${TEST_FULL:-}" ] || set -- --skip "43,44,62${COSTLY_CASES:+,$COSTLY_CASES}" --max-kills 25 "$@"
exec "${DKV_BUILDDIR:?}/dkv-plugin-check" "$@"
