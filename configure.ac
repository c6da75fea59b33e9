m4_include([m4/keep-core-dir.m4])
AC_PREREQ([2.69])
AC_INIT([dkv], [0.11.0])
AC_CONFIG_SRCDIR([core/main.c])
AC_CONFIG_AUX_DIR([build-aux])
AC_CONFIG_MACRO_DIRS([m4])
AC_CONFIG_HEADERS([config.h])
AM_INIT_AUTOMAKE([1.15 foreign subdir-objects dist-xz no-dist-gzip tar-ustar -Wall -Werror])
AM_SILENT_RULES([yes])
AC_USE_SYSTEM_EXTENSIONS
AC_PROG_CC
AM_PROG_AR
AC_PROG_RANLIB
AC_PROG_LN_S
dnl Without the second argument, newer versions of this macro stop before the libraries are named.
PKG_PROG_PKG_CONFIG([], [:])
PKG_INSTALLDIR
AC_REQUIRE_AUX_FILE([tap-driver.sh])
AC_C_BIGENDIAN([AC_MSG_ERROR([dkv stores numbers little-endian in place; this machine is big-endian])])
AC_CHECK_SIZEOF([void *])
AS_IF([test "$ac_cv_sizeof_void_p" -lt 8],
    [AC_MSG_ERROR([dkv needs a 64-bit target, because it maps whole databases into memory and packs tags into pointers; $CC builds for a 32-bit target])])
AC_SEARCH_LIBS([dlopen], [dl])
AC_SEARCH_LIBS([pthread_create], [pthread])

AC_CHECK_HEADER([linux/magic.h], [],
    [DKV_MISSING([the headers of Linux (linux-headers on Alpine)], [linux-libc-dev], [kernel-headers])])
DKV_DEPENDENCY([LIBEVENT], [libevent_core >= 2.1], [event2/event.h], [event_base_new], [libevent-dev], [libevent-devel])
DKV_DEPENDENCY([JANSSON], [jansson >= 2.13], [jansson.h], [json_loadb], [libjansson-dev], [jansson-devel])
DKV_DEPENDENCY([XXHASH], [libxxhash >= 0.8], [xxhash.h], [XXH3_64bits], [libxxhash-dev], [xxhash-devel])
DKV_XXHASH_DISPATCH
DKV_DEPENDENCY([CRYPTO], [libcrypto >= 1.1.1], [openssl/evp.h], [EVP_DigestVerify], [libssl-dev], [openssl-devel])
DKV_DEPENDENCY([ZSTD], [libzstd >= 1.4], [zstd.h], [ZSTD_compress2], [libzstd-dev], [libzstd-devel])
dnl musl has crypt_r in its libc, and an empty libcrypt without a file for pkg-config.
DKV_LINK_IFELSE([], [-lcrypt], [crypt.h], [crypt_r], [CRYPTO_LIBS="$CRYPTO_LIBS -lcrypt"],
    [DKV_MISSING([libcrypt with crypt.h], [libcrypt-dev], [libxcrypt-devel])])
DKV_DEPENDENCY([CURL], [libcurl >= 7.68], [curl/curl.h], [curl_easy_init], [libcurl4-openssl-dev], [libcurl-devel])

DKV_PLUGIN([storage], [memory])
DKV_PLUGIN([storage], [trie])
DKV_PLUGIN([storage], [cache])
DKV_PLUGIN([storage], [lmdb], [
    DKV_LIBRARY([LMDB], [lmdb >= 0.9.17 lmdb < 0.9.90], [lmdb.h], [mdb_env_open])
    AS_IF([test -n "$dkv_problem" && test "x$with_storage_lmdb" != xauto], [PKG_CHECK_EXISTS([lmdb >= 0.9.90],
        [AC_MSG_ERROR([dkv needs LMDB 0.9, but found $($PKG_CONFIG --modversion lmdb), which has another file format.
Install 0.9 and add its lmdb.pc to PKG_CONFIG_PATH, or use --without-storage-lmdb.])])])],
    [liblmdb-dev], [lmdb-devel])
DKV_PLUGIN([storage], [redis],
    [DKV_LIBRARY([HIREDIS], [hiredis >= 0.14 libssl >= 3.0 libcrypto], [hiredis/hiredis.h], [redisReaderFeed])],
    [libhiredis-dev libssl-dev], [hiredis-devel openssl-devel], [auto])
DKV_PLUGIN([storage], [rocksdb], [DKV_LIBRARY([ROCKSDB], [rocksdb >= 7.8], [rocksdb/c.h], [rocksdb_open])],
    [librocksdb-dev], [rocksdb-devel], [auto])
DKV_PLUGIN([transport], [tcp])
dnl The file of libevent_openssl for pkg-config would link all of libevent beside libevent_core.
DKV_PLUGIN([transport], [tls], [
    DKV_LIBRARY([OPENSSL], [libssl >= 3.0 libcrypto], [openssl/ssl.h], [SSL_get0_peer_certificate])
    DKV_LINK_IFELSE([$LIBEVENT_CFLAGS], [-levent_openssl $OPENSSL_LIBS $LIBEVENT_LIBS],
        [event2/bufferevent_ssl.h], [bufferevent_openssl_socket_new],
        [], [dkv_problem="${dkv_problem:+$dkv_problem, }libevent_openssl"])],
    [libevent-dev libssl-dev], [libevent-devel openssl-devel])
DKV_PLUGIN([archive], [file])
DKV_PLUGIN([archive], [s3], [DKV_LIBRARY([EXPAT], [expat >= 2.2], [expat.h], [XML_Parse])],
    [libexpat1-dev], [expat-devel])
DKV_ETCD

DKV_LIBRARY([CMOCKA], [cmocka >= 1.1.5], [setjmp.h stdarg.h stddef.h stdint.h cmocka.h], [print_message])
AS_IF([test -z "$dkv_problem"], [have_cmocka=yes], [have_cmocka=no])
AM_CONDITIONAL([HAVE_CMOCKA], [test "$have_cmocka" = yes])
dnl cmocka 1.1 lacks the successors of what 2.0 deprecates.
PKG_CHECK_EXISTS([cmocka >= 2.0], [DKV_WARNING_CFLAGS=-DCMOCKA_DISABLE_DEPRECATION_WARNINGS])

DKV_CHECK_DEPENDENCIES
DKV_WARNINGS
DKV_HARDENING
DKV_SANITIZER
DKV_FUZZER

AC_ARG_WITH([systemdsystemunitdir],
    [AS_HELP_STRING([--with-systemdsystemunitdir=DIR], [where unit files go (default: $prefix/lib/systemd/system; no = none)])],
    [], [with_systemdsystemunitdir='${prefix}/lib/systemd/system'])
AS_IF([test "x$with_systemdsystemunitdir" != xno], [AC_SUBST([systemdsystemunitdir], [$with_systemdsystemunitdir])])
AM_CONDITIONAL([HAVE_SYSTEMD], [test "x$with_systemdsystemunitdir" != xno])

AC_SUBST([pluginsdir], ['${pkglibdir}/plugins'])
dnl The system's own prefixes keep their data in /var, as the service and the packages do.
AS_CASE(["$prefix $localstatedir"],
    ['NONE ${prefix}/var' | '/usr ${prefix}/var' | '/usr/local ${prefix}/var'], [dkvstatedir=/var/lib],
    [dkvstatedir='${localstatedir}/lib'])
AC_SUBST([dkvstatedir])
AC_SUBST([DKV_ABI], [$(awk '/^.define DKV_ABI_M(AJ|IN)OR / { printf "%s%d", dot, $NF; dot = "." }' \
    "$srcdir/include/dkv/plugin.h")])
AC_CONFIG_FILES([Makefile dkv-plugin.pc])
AC_OUTPUT

eval eval "dkv_pluginsdir=$libdir/$PACKAGE/plugins"
AC_MSG_NOTICE([

  dkv $PACKAGE_VERSION

    prefix            $prefix
    compiler          $CC
    plugins           $dkv_plugins
    plugin folder     $dkv_pluginsdir
    API of etcd       $with_etcd
    left out          ${dkv_plugins_off:-none}
    sanitizer         ${with_sanitizer:-no}
    fuzzer            ${with_fuzzer:-no}
    unit tests        $have_cmocka (cmocka: libcmocka-dev on Debian, libcmocka-devel on Fedora)

  Next: make, make check, make install
])
