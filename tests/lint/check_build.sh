#!/bin/sh
# What the build promises: configure does not remove the folder core, names what is missing for
# Debian and Fedora, and the tarball has every file that git knows.
#
# It is slow, and would find the same in the tarball.
# stages: lint
# uses: git
. "$(dirname "$0")/lib.sh"

[ -f configure ] || lint_skip "no configure: run autogen.sh"
grep -n 'rm -f core' configure | sed 's/^/configure:/' >>"$findings"
lint_result "configure removes no core"

# configure ends with an error, as it should; what it says is looked at.
mkdir "$scratch/build"
(cd "$scratch/build" && "$srcdir/configure" --disable-dependency-tracking PKG_CONFIG=/bin/false CC="${CC:-cc}" >out 2>&1 && echo "it is done" >>out)
! grep -qx "it is done" "$scratch/build/out" || echo "configure succeeds with nothing installed" >>"$findings"
for package in libevent-dev libevent-devel libjansson-dev jansson-devel liblmdb-dev lmdb-devel \
    libxxhash-dev xxhash-devel libssl-dev openssl-devel libcurl4-openssl-dev libcurl-devel; do
    grep -q -w -e "$package" "$scratch/build/out" || echo "configure does not name $package" >>"$findings"
done
lint_result "configure names what is missing, for Debian and Fedora"

# pkg-config finds all of these, but the linker takes the broken files first.
mkdir "$scratch/broken"
for name in crypt event_openssl lmdb zstd; do echo broken >"$scratch/broken/lib$name.so"; done
(cd "$scratch/build" && ! "$srcdir/configure" --disable-dependency-tracking LDFLAGS="-L$scratch/broken" >out 2>&1) ||
    echo "configure succeeds with libraries that do not link" >>"$findings"
grep -q 'apt-get install libcrypt-dev libevent-dev liblmdb-dev libssl-dev libzstd-dev$' "$scratch/build/out" ||
    tail -n 12 "$scratch/build/out" >>"$findings"
lint_result "configure names all libraries that do not link at once"

printf 'Name: lmdb\nDescription: too new\nVersion: 1.0.1\n' >"$scratch/broken/lmdb.pc"
(cd "$scratch/build" && "$srcdir/configure" --disable-dependency-tracking PKG_CONFIG_PATH="$scratch/broken" >out 2>&1) || true
grep -q 'error: dkv needs LMDB 0.9, but found 1.0.1' "$scratch/build/out" || tail -n 12 "$scratch/build/out" >>"$findings"
lint_result "configure says which LMDB it needs"

(cd "$scratch/build" && "$srcdir/configure" --with-sanitizer=nonsense >out 2>&1 && echo "it is done" >>out)
if grep -qx "it is done" "$scratch/build/out" || ! grep -q nonsense "$scratch/build/out"; then
    tail -n 3 "$scratch/build/out" >>"$findings"
fi
lint_result "an unknown sanitizer is refused by name"

# The cache variable stands in for a 32-bit toolchain, which few machines have.
if (cd "$scratch/build" && "$srcdir/configure" ac_cv_sizeof_void_p=4 >out 2>&1) ||
    ! grep -q 'error: dkv needs a 64-bit target' "$scratch/build/out"; then
    tail -n 3 "$scratch/build/out" >>"$findings"
fi
lint_result "a 32-bit target is refused with the reason"

# make dist copies a folder with all that is in it.
# shellcheck disable=SC2016
MAKEFLAGS='' make -s -C "$builddir" -o Makefile --eval 'dkv-print: ; @:$(info $(DISTFILES:$(srcdir)/%=%))' dkv-print |
    tr ' ' '\n' | sed -n 's/^./:(exclude)&/p' >"$scratch/distributed"
# shellcheck disable=SC2046
[ ! -e .git ] || git ls-files -- . $(cat "$scratch/distributed") 2>>"$findings" |
    grep -v -E '(^|/)\.(gitignore|editorconfig)$' | sed 's/$/ is in no list of a Makefile.inc/' >>"$findings"
lint_result "every file is distributed"
lint_done
