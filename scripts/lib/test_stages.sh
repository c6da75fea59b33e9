# shellcheck shell=bash disable=SC2154
# The stages of scripts/test. Each stage_NAME runs in a process of its own, and builds what it needs. Sourced.

# run_gcc_suite STAGE
run_gcc_suite() {
    local rc=0
    built gcc || return
    run_suite "$1" gcc || rc=1
    say "dkv-plugin-check over each plugin:"
    (cd "$work/gcc/tests/conformance" && plugin_counts storage_*.log transport_*.log)
    return "$rc"
}

stage_main() {
    # The simulator gets a quarter of the seeds that it has in the stage gcc.
    # The variable reaches every test, and dkvd refuses those that begin with DKV_.
    SIM_RUNS=50 run_gcc_suite main
}

stage_gcc() {
    run_gcc_suite gcc
}

stage_long() {
    local rc=0 store
    built gcc || return
    export DKV_PLUGIN_PATH=$work/gcc/tests/plugindir DKV_SRCDIR=$srcdir DKV_BUILDDIR=$work/gcc
    for store in memory trie lmdb redis cache_redis; do
        run_script long "tests/conformance/storage_$store.sh" --long || rc=1
    done
    return "$rc"
}

# LeakSanitizer of clang 14 crashes when the thread-local block of a plugin lies at one offset in its page, which it
# takes for a header of an old glibc (google/sanitizers#1322). It still finds such blocks through the loader.
stage_asan() {
    built asan &&
        ASAN_OPTIONS=detect_leaks=1:abort_on_error=1:intercept_tls_get_addr=0 UBSAN_OPTIONS=print_stacktrace=1 \
            run_suite asan asan
}

stage_tsan() {
    built tsan && TSAN_OPTIONS=halt_on_error=1:abort_on_error=1 run_suite tsan tsan
}

stage_fuzz() {
    local log=$logs/fuzz.log found name rc=0
    built fuzz || return
    measured fuzz tests/fuzz/run.sh --build "$work/fuzz" --work "$work/corpus" --time 8 --jobs "$jobs" \
        >"$log" 2>&1 </dev/null || rc=1
    cat "$log"
    note_counts "$(grep -c ' 0 findings$' "$log")" 0
    found=$(awk '/ findings$/ && $(NF - 1) > 0 { print $1 }' "$log")
    for name in $found; do
        tail -n 30 "$work/corpus/$name.log"
        note_failure "fuzz: $name, see $work/corpus/$name.log"
    done
    return "$rc"
}

stage_clients() {
    built gcc && DKV_BUILDDIR=$work/gcc run_script clients tests/integration/clients/clients.sh
}

stage_etcd() {
    local rc=0 client
    built gcc || return
    for client in etcdctl etcdctl_access python patroni; do
        DKV_BUILDDIR=$work/gcc run_script etcd "tests/etcd/clients/$client.sh" || rc=1
    done
    return "$rc"
}

stage_page() {
    built gcc && DKV_BUILDDIR=$work/gcc run_script page tests/page/run.sh
}

# The Go programs stay in the work directory for the next run.
stage_kubernetes() {
    built gcc && DKV_BUILDDIR=$work/gcc run_script kubernetes tests/kubernetes/run.sh "$work/kubernetes" &&
        run_script kubernetes tests/lint/check_go.sh --vet
}

stage_monitoring() {
    built gcc && DKV_BUILDDIR=$work/gcc run_script monitoring tests/integration/monitoring.sh
}

# The build of the old release stays in the work directory for the next run.
stage_upgrade() {
    built gcc && DKV_BUILDDIR=$work/gcc run_script upgrade tests/integration/rolling_upgrade.sh "$work/release-0.2"
}

stage_packages() {
    built gcc && DKV_BUILDDIR=$work/gcc run_script packages tests/integration/packages.sh &&
        DKV_BUILDDIR=$work/gcc run_script packages tests/integration/packages_watch.sh
}

stage_containers() {
    local go=
    # The image is built at once. The containers wait for the stage gcc, where scripts/demo takes the same ports.
    ! is_selected gcc || go=$state/gcc.verdict
    # The script needs no plugins from a build, and must not run make in one that is in use.
    built_debs && TEST_GO=$go TEST_DEBS=$work/debs DKV_PLUGIN_PATH=/nonexistent \
        run_script containers tests/integration/containers.sh
}

stage_distros() {
    built_debs &&
        DKV_PLUGIN_PATH=/nonexistent run_script distros tests/integration/distribution.sh "$work/debs" \
            "$work"/debs/dkv-*.tar.xz
}

# The commit chooses the tenth, so that a failure can be repeated. A tarball has none, and uses its NEWS.md.
stage_mutants() {
    local log=$logs/mutants.log sum rc=0
    built gcc || return
    sum=$({ git rev-parse HEAD 2>/dev/null || cat NEWS.md; } | cksum)
    measured mutants make -s -C "$work/gcc" mutants MUTANTS="--tenth $((${sum%% *} % 10))" \
        >"$log" 2>&1 </dev/null || rc=1
    cat "$log"
    note_counts "$(awk '$1 ~ /^[0-9]+$/ && $2 != "mutants;" && $2 != "SURVIVED"' "$log" | wc -l)" 0
    [ "$rc" = 0 ] || note_failure "mutants: $(grep -E '^mutants: |survived:' "$log"); see $log"
    return "$rc"
}

stage_tidy() {
    configured gcc && DKV_BUILDDIR=$work/gcc run_script tidy tests/lint/check_tidy.sh
}

# The tree has no autotools, so their output comes from here and must look up to date.
build_on_trixie() {
    local tree=$work/trixie
    debian_tree trixie "$tree" gcc libc6-dev libevent-dev libhiredis-dev libjansson-dev liblmdb-dev libssl-dev \
        libxxhash-dev libcurl4-openssl-dev libnghttp2-dev libprotobuf-c-dev protobuf-c-compiler make pkgconf &&
        rm -rf "$tree/src" "$tree/build" && mkdir "$tree/src" "$tree/build" &&
        tar -c --exclude=./.git --exclude=./build --exclude=./build-demo --exclude="./${work##*/}" . |
        tar -x -C "$tree/src" &&
        touch "$tree/src/aclocal.m4" && touch "$tree/src/configure" "$tree/src/config.h.in" "$tree/src/Makefile.in" &&
        chroot "$tree" sh -c "cd /build && /src/configure -q --enable-werror --disable-dependency-tracking \
            --with-storage-redis CC=gcc CFLAGS=-O2 && make -j$jobs"
}

# This only builds: the compiler is newer and has more warnings.
stage_trixie() {
    if [ "$(id -u)" != 0 ] || [ ! -e /usr/share/keyrings/debian-archive-keyring.gpg ] || [ -z "$(debian_mirror)" ]; then
        echo "trixie # SKIP needs root and a mirror of Debian" >>"$state/skips"
        return 0
    fi
    logged_step build trixie build_on_trixie && note_counts 1 0
}

# Optimization is not needed to show that the tarball is complete.
make_distcheck() {
    local tests
    tests=$(tests_of distcheck)
    XZ_OPT=-1 make -C "$work/gcc" -j"$jobs" distcheck TESTS="$(xargs <<<"$tests")" check_LIBRARIES=libdkvtest.a \
        DISTCHECK_CONFIGURE_FLAGS='--disable-dependency-tracking CFLAGS=-O0' \
        check_PROGRAMS="$(programs_among <<<"$tests")"
}

# Prints the files that git knows and the tarball lacks. Without git there is nothing to compare.
missing_from_tarball() {
    git ls-files 2>/dev/null | grep -v -E '(^|/)\.(gitignore|editorconfig)$' | sort |
        comm -23 - <(tar -tf "$work"/gcc/dkv-*.tar.xz | sed 's|^[^/]*/||' | sort)
}

stage_distcheck() {
    local log=$logs/distcheck.log missing
    built gcc || return
    rm -f "$work"/gcc/dkv-*.tar.xz
    if ! measured distcheck make_distcheck >"$log" 2>&1 </dev/null; then
        grep -a -E '^(FAIL|ERROR):|\*\*\*' "$log" | head -n 20
        tail -n 20 "$log"
        note_failure "make distcheck, see $log"
        return 1
    fi
    missing=$(missing_from_tarball | xargs)
    if [ -n "$missing" ]; then
        note_failure "not in the tarball, add them to EXTRA_DIST: $missing"
        return 1
    fi
    note_counts 2 0
}
