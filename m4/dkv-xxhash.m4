# DKV_XXHASH_DISPATCH
#
# Defines HAVE_XXH3_DISPATCH if libxxhash was built with its x86 dispatcher, which is optional.
AC_DEFUN([DKV_XXHASH_DISPATCH],
[AC_CACHE_CHECK([for the dispatcher of libxxhash], [dkv_cv_xxh3_dispatch], [
    dkv_saved_CPPFLAGS=$CPPFLAGS dkv_saved_LIBS=$LIBS
    CPPFLAGS="$CPPFLAGS $XXHASH_CFLAGS" LIBS="$XXHASH_LIBS $LIBS"
    AC_LINK_IFELSE(
        [AC_LANG_PROGRAM([[#include <xxh_x86dispatch.h>]],
            [[return XXH3_64bits_withSeed_dispatch("", 0, 1) == 0;]])],
        [dkv_cv_xxh3_dispatch=yes], [dkv_cv_xxh3_dispatch=no])
    CPPFLAGS=$dkv_saved_CPPFLAGS LIBS=$dkv_saved_LIBS
])
AS_IF([test "$dkv_cv_xxh3_dispatch" = yes],
    [AC_DEFINE([HAVE_XXH3_DISPATCH], [1], [Define if libxxhash chooses its code by the CPU.])])])
