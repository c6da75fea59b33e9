# DKV_PLUGIN(KIND, NAME, [CHECK THAT SETS dkv_problem, DEBIAN PACKAGES, FEDORA PACKAGES, DEFAULT])
#
# Gives --with-KIND-NAME=yes|no|auto (auto: built if its library is there, and else the summary says
# what is missing; DEFAULT is yes) and the automake conditional PLUGIN_KIND_NAME (upper case).
AC_DEFUN([DKV_PLUGIN],
[AC_ARG_WITH([$1-$2],
    [AS_HELP_STRING([--with-$1-$2=yes|no|auto], [build the $1 plugin $2 (default: ]m4_default([$6], [yes])[)])],
    [], [with_$1_$2=m4_default([$6], [yes])])
dkv_why_off= dkv_problem=
AS_IF([test "x$with_$1_$2" != xno], [
    $3
    AS_IF([test -z "$dkv_problem"], [with_$1_$2=yes],
        [test "x$with_$1_$2" = xauto], [
            with_$1_$2=no
            dkv_why_off=" (needs $dkv_problem: $4 on Debian, $5 on Fedora)"
            AC_MSG_WARN([the $1 plugin $2 is left out, because it needs $dkv_problem: $4 on Debian, $5 on Fedora])],
        [DKV_MISSING([$dkv_problem], [$4], [$5], [--without-$1-$2])])])
AM_CONDITIONAL(m4_toupper([PLUGIN_$1_$2]), [test "x$with_$1_$2" = xyes])
AS_IF([test "x$with_$1_$2" = xyes],
    [dkv_plugins="$dkv_plugins $1/$2"],
    [dkv_plugins_off="$dkv_plugins_off $1/$2$dkv_why_off"])
])
