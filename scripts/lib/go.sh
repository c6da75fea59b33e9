# shellcheck shell=bash
# Provides the Go that the project requires, which Debian lacks. Sourced.

# This release is downloaded. Any other of its series, or a later one, serves too.
GO_RELEASE=1.27.5

has_required_go() {
    local found
    # Inside a module, Go would refuse to answer or download another toolchain.
    found=$(cd / && GOTOOLCHAIN=local go version 2>/dev/null | sed -n 's/.* go\([0-9][0-9.]*\).*/\1/p')
    printf '%s\n' "${GO_RELEASE%.*}" "$found" | sort -C -V
}

# download_go DIRECTORY: a toolchain is a module, so an older Go can fetch it and verify its checksum.
download_go() (
    set -o pipefail
    cd / || exit 1
    module=golang.org/toolchain@v0.0.1-go$GO_RELEASE.linux-$(go env GOHOSTARCH)
    GO111MODULE=on GOTOOLCHAIN=local go mod download "$module" || exit 1
    rm -rf "${1:?}.new" && cp -r --no-preserve=mode "$(go env GOMODCACHE)/$module" "$1.new" && cd "$1.new" || exit 1
    # A module holds neither modes nor another go.mod.
    chmod -R +x bin pkg/tool && find . -name _go.mod -execdir cp _go.mod go.mod ';' && mv "$1.new" "$1"
)

# need_go DIRECTORY: if the Go in PATH is too old, puts one below that directory in front of it.
need_go() {
    local root=$1/go$GO_RELEASE
    ! has_required_go || return 0
    if [ ! -d "$root" ] && command -v go >/dev/null; then
        echo "$(command -v go) is older than Go ${GO_RELEASE%.*}: downloading Go $GO_RELEASE into $root"
        download_go "$root"
    fi
    if [ ! -d "$root" ]; then
        echo "missing: Go ${GO_RELEASE%.*}; install it as https://go.dev/doc/install describes, and put it into PATH" >&2
        return 1
    fi
    unset GOROOT
    PATH=$root/bin:$PATH
}
