# DKV_ETCD
#
# Gives --without-etcd and the automake conditional ETCD_MODULE.  What is missing is noted for
# DKV_CHECK_DEPENDENCIES.
AC_DEFUN([DKV_ETCD],
[AC_ARG_WITH([etcd],
    [AS_HELP_STRING([--without-etcd], [leave out the API of etcd])],
    [], [with_etcd=yes])
AC_ARG_VAR([PROTOC_C], [the compiler of protobuf-c])
AS_IF([test "x$with_etcd" != xno], [
    dkv_missing_before=$dkv_missing
    DKV_DEPENDENCY([NGHTTP2], [libnghttp2 >= 1.43], [libnghttp2-dev], [libnghttp2-devel])
    DKV_DEPENDENCY([PROTOBUF_C], [libprotobuf-c >= 1.3], [libprotobuf-c-dev], [protobuf-c-devel])
    DKV_DEPENDENCY([ZLIB], [zlib >= 1.2.9], [zlib1g-dev], [zlib-devel])
    AC_CHECK_PROGS([PROTOC_C], [protoc-c], [no])
    AS_IF([test "x$PROTOC_C" = xno], [
        dkv_missing="$dkv_missing
    protoc-c: protobuf-c-compiler on Debian and on Fedora"
        dkv_missing_debian="$dkv_missing_debian protobuf-c-compiler"
        dkv_missing_fedora="$dkv_missing_fedora protobuf-c-compiler"])
    AS_IF([test "x$dkv_missing" != "x$dkv_missing_before"], [dkv_missing="$dkv_missing
    (--without-etcd builds without nghttp2, protobuf-c and zlib)"])])
AS_IF([test "x$with_etcd" != xno], [AC_DEFINE([HAVE_ETCD], [1], [dkvd serves the API of etcd.])])
AM_CONDITIONAL([ETCD_MODULE], [test "x$with_etcd" != xno])
])
