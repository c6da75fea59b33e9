#!/usr/bin/env bash
# The S3 plugin and dkvd --archive-check against Swift, or against the program that VERSITYGW names.
# shellcheck source=tests/integration/nodes.sh
. "$(dirname "$0")/nodes.sh"

need_tool curl openssl
need_module swift
run_python "$lib_srcdir/tests/integration/archive_s3.py" "$@"
