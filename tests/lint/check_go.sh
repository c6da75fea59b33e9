#!/bin/sh
# Go files pass gofmt, except those in legacy_files.  The example passes go vet, and with --vet so do
# the others.  Nothing is downloaded.
#
# It is slow, and would find the same in the tarball.
# stages: lint
. "$(dirname "$0")/lib.sh"

command -v gofmt >"$scratch/which" || lint_skip "gofmt is not installed"
find contrib tests -name '*.go' -type f | sort | without_legacy_files >"$scratch/go"
xargs -r gofmt -l <"$scratch/go" 2>&1 | sed 's/$/: run gofmt -w/' >>"$findings"
lint_result "gofmt changes nothing"

export GOPROXY=off GOTOOLCHAIN=local CGO_ENABLED=0
GO111MODULE=off go vet contrib/examples/example.go >>"$findings" 2>&1
lint_result "go vet finds nothing in the example"

# go vet compiles the dependencies, which takes minutes with an empty build cache.
if [ "${1:-}" = --vet ]; then
    sed -n '/^tests/s|/[^/]*$||p' "$scratch/go" | sort -u | while IFS= read -r dir; do
        if (cd "$dir" && go list -deps . >"$scratch/out" 2>&1); then
            (cd "$dir" && go vet . 2>&1) >>"$findings"
        else
            echo "# $dir is not vetted: $(tail -n 1 "$scratch/out")"
        fi
    done
    lint_result "go vet finds nothing"
fi
lint_done
