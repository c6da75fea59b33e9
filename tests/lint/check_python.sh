#!/bin/sh
# Python files pass flake8, except those in legacy_files.
. "$(dirname "$0")/lib.sh"

command -v flake8 >"$scratch/which" || lint_skip "flake8 is not installed"
find tests scripts -name '*.py' -type f | sort | without_legacy_files |
    xargs -r flake8 --jobs 1 --max-line-length 120 >>"$findings" 2>&1
lint_result "flake8 finds nothing"
lint_done
