# _DKV_FORTIFY_LEVEL: sets dkv_fortify_level.  Level 3 needs GCC 12 or clang.  With an older compiler
# glibc falls back to level 2, and warns of that in every file.
AC_DEFUN([_DKV_FORTIFY_LEVEL],
[AC_MSG_CHECKING([for the level of _FORTIFY_SOURCE])
dkv_saved_CPPFLAGS=$CPPFLAGS
CPPFLAGS="$CPPFLAGS -U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=3"
AC_COMPILE_IFELSE([AC_LANG_PROGRAM([[#include <string.h>
#if defined __USE_FORTIFY_LEVEL && __USE_FORTIFY_LEVEL == 2
#error glibc fell back to level 2
#endif]])], [dkv_fortify_level=3], [dkv_fortify_level=2])
CPPFLAGS=$dkv_saved_CPPFLAGS
AC_MSG_RESULT([$dkv_fortify_level])])

# DKV_HARDENING: flags that make memory errors harder to exploit, on unless
# --disable-hardening or a sanitizer (which does the same job better) asks otherwise.
AC_DEFUN([DKV_HARDENING],
[AC_ARG_ENABLE([hardening], [AS_HELP_STRING([--disable-hardening], [leave out the hardening flags])],
    [], [enable_hardening=yes])
AS_IF([test "x$enable_hardening" = xyes && test "x${with_sanitizer:-no}" = xno], [
    m4_foreach_w([flag], [-fstack-protector-strong -fstack-clash-protection -fcf-protection
        -fno-strict-overflow -ftrivial-auto-var-init=zero],
        [_DKV_TRY_CFLAG([DKV_HARDENING_CFLAGS], flag)])
    # A distribution's own level comes later on the command line, where it would be a redefinition.
    AS_CASE([" $CPPFLAGS $CFLAGS "],
        [*" -O0 "* | *-D_FORTIFY_SOURCE*], [],
        [*" -O"*], [
            _DKV_FORTIFY_LEVEL
            DKV_HARDENING_CPPFLAGS="-U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=$dkv_fortify_level"])
    DKV_HARDENING_LDFLAGS="-Wl,-z,relro -Wl,-z,now"
    DKV_PIE_CFLAGS="-fPIE"
    DKV_PIE_LDFLAGS="-pie"
])
AC_SUBST([DKV_HARDENING_CFLAGS])
AC_SUBST([DKV_HARDENING_CPPFLAGS])
AC_SUBST([DKV_HARDENING_LDFLAGS])
AC_SUBST([DKV_PIE_CFLAGS])
AC_SUBST([DKV_PIE_LDFLAGS])])
