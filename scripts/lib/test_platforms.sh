# shellcheck shell=bash disable=SC2030,SC2031,SC2154
# The builds for other platforms, each in the directory of its name below $work/platforms. Sourced.
#
# Their libraries are unpacked in trees/ there. Remove a tree and its build to get newer packages.

PLATFORM_LIBRARIES=(libc6-dev libcrypt-dev libcurl4-openssl-dev libevent-dev libexpat1-dev libjansson-dev liblmdb-dev
    libnghttp2-dev libprotobuf-c-dev libssl-dev libxxhash-dev libzstd-dev zlib1g-dev)
PLATFORM_SYSTEM=(base-passwd ca-certificates curl gcc gzip hostname iproute2 jq libc-bin libcmocka-dev libhiredis-dev
    librocksdb-dev make mount openssl openssl-provider-fips pkgconf procps protobuf-c-compiler python3 python3-grpcio
    python3-hpack python3-yaml redis-server tar tzdata util-linux xz-utils)

# Only files with other content get a new time, so the builds are incremental from any checkout.
copy_sources() {
    mkdir -p "$work/platforms" && rsync -rlpc --delete --exclude=/{.git,autom4te.cache,build,build-demo,build-test} \
        --exclude="/${work#"$srcdir"/}" ./ "$work/platforms/src"
}

# configure_platform ARGUMENT...: through the command in $inside, if any. The times in the copy must not start the
# autotools, which a tree lacks.
configure_platform() {
    [ -f Makefile ] || "${inside[@]}" "$work/platforms/src/configure" -q --enable-werror \
        ACLOCAL=: AUTOCONF=: AUTOHEADER=: AUTOMAKE=: "$@"
}

make_product() {
    # shellcheck disable=SC2016
    make -j"$jobs" -f Makefile -f - generated <<<'generated: $(BUILT_SOURCES)' &&
        make -k -j"$jobs" dkvd dkvctl tests/plugindir/.stamp
}

# Debian 12 has the LMDB that fails to split large pages.
build_for_arm64() {
    debian_unpack bookworm arm64 "$tree" "${PLATFORM_LIBRARIES[@]}" libgcc-12-dev || return
    export PKG_CONFIG_SYSROOT_DIR=$tree
    configure_platform --build="$(gcc -dumpmachine)" --host=aarch64-linux-gnu CFLAGS=-O0 LDFLAGS=-fuse-ld=lld \
        CC="clang --target=aarch64-linux-gnu --sysroot=$tree" \
        PKG_CONFIG_LIBDIR="$tree/usr/lib/aarch64-linux-gnu/pkgconfig" && make_product
}

# musl's loader takes itself for libc.so.6, and glibc_symbols.c stands in for the other parts of glibc.
gather_musl_libraries() {
    local name path
    mkdir -p "$tree/lib" &&
        musl-gcc -shared -fPIC -o "$tree/lib/libglibc_symbols.so" "$srcdir/tests/platforms/glibc_symbols.c" || return
    for name in crypt crypto curl event_core event_openssl expat jansson lmdb nghttp2 protobuf-c ssl xxhash z zstd; do
        path=$(gcc -print-file-name="lib$name.so")
        ln -sf "$path" "$tree/lib/"
        ln -sf "$path" "$tree/lib/$(objdump -p "$path" | awk '$1 == "SONAME" { print $2 }')"
        for path in $(ldd "$path" | grep -o '/[^ ]*'); do
            case ${path##*/} in
            lib[cm].so.*) ;;
            ld-linux* | libresolv.*) ln -sf libglibc_symbols.so "$tree/lib/${path##*/}" ;;
            *) ln -sf "$path" "$tree/lib/" ;;
            esac
        done
    done
}

# pkg-config must not name the directory that has glibc's headers.
build_for_musl() {
    "$srcdir/tests/platforms/musl_headers.sh" "$tree/include" && gather_musl_libraries &&
        configure_platform CC=musl-gcc CFLAGS=-O0 CPPFLAGS="-isystem $tree/include" CURL_CFLAGS=' ' \
            LDFLAGS="-L$tree/lib -Wl,-rpath,$tree/lib,--allow-shlib-undefined" \
            LIBS='-Wl,--no-as-needed -lglibc_symbols' --without-storage-{redis,rocksdb} && make_product
}

# build_for_debian RELEASE: many warnings need the optimizer, but those about tests are not worth its time.
build_for_debian() {
    local inside=(debian_run "$tree" "$work/platforms")
    debian_tree "$1" "$tree" "${PLATFORM_LIBRARIES[@]}" "${PLATFORM_SYSTEM[@]}" && debian_configure "$tree" &&
        configure_platform --with-storage-{redis,rocksdb} CC=gcc CFLAGS='-O2 -std=c23' &&
        "${inside[@]}" make -k -j"$jobs" --eval 'tests/%.o: CFLAGS += -O0 -U_FORTIFY_SOURCE' check TESTS=
}

# GCC 11 is the compiler of Ubuntu 22.04 and RHEL 9. It uses this machine's libraries, so its build is $work/gcc11.
# Warnings depend on the optimization, so the unit tests get that of a plain scripts/test.
build_gcc11() (
    export GLIBC_TUNABLES=glibc.malloc.hugetlb=1
    mkdir -p "$work/gcc11" && cd "$work/gcc11" || exit
    [ -f Makefile ] || "$srcdir/configure" -q --enable-werror CC=gcc-11 CFLAGS=-O2 || exit
    make -k -j"$jobs" --eval 'tests/unit/%.o: CFLAGS += -O0 -U_FORTIFY_SOURCE' check TESTS= &&
        make -k -j"$jobs" bench
)

# build_platform NAME: arm64, musl, or a release of Debian.
build_platform() (
    local tree=$work/platforms/trees/$1 inside=()
    export GLIBC_TUNABLES=glibc.malloc.hugetlb=1
    if [[ $1 != musl && ($(id -u) != 0 || ! -e $debian_keyring || -z $(debian_mirror)) ]]; then
        echo "this build needs root and a mirror of Debian"
        exit 1
    fi
    once copy-sources copy_sources && mkdir -p "$work/platforms/$1" && cd "$work/platforms/$1" || exit
    case $1 in
    arm64 | musl) "build_for_$1" ;;
    *) build_for_debian "$1" ;;
    esac
)

built_platform() {
    logged_step build "$1" build_platform && note_counts 1 0
}

# debian_tests RELEASE: the linters would only repeat themselves, and the demo needs the autotools.
# make may also echo its rule for the Makefile.
debian_tests() {
    # shellcheck disable=SC2016
    "${inside[@]}" make -s -C "$work/platforms/$1" --eval 'dkv-print: ; @echo $(TESTS)' dkv-print | xargs -n 1 |
        grep '^tests/' | grep -v -e '^tests/lint/' -e /first_steps.sh | grep -E -e "${PLATFORM_TESTS:-.}" |
        (cd "$srcdir" && slowest_first)
}

# check_on_debian RELEASE: the tree lacks the tools of some tests, which are skipped. Bounds on time do not apply.
check_on_debian() (
    local inside=(debian_run "$work/platforms/trees/$1" "$work/platforms") output=$logs/platforms-check.log rc=0
    unset TEST_FULL
    cd "$work/platforms/$1" && rm -f test-suite.log || exit
    SIM_RUNS=50 measured "make check on $1" "${inside[@]}" make -k -j"$((4 * jobs))" check \
        TESTS="tests/platforms/fips.py $(debian_tests "$1")" >"$output" 2>&1 </dev/null || rc=1
    cp test-suite.log "$logs/platforms-suite.log" && count_suite "Debian $1" test-suite.log || rc=1
    sed -n "s/^SKIP:/Debian $1:/p" "$output" | grep -v -E ' - [0-9]+: ' >>"$state/skips"
    [ "$rc" = 0 ] || show_failures platforms "$output" "$PWD"
    exit "$rc"
)
