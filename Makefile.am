ACLOCAL_AMFLAGS = -I m4
AM_CPPFLAGS = -include $(top_builddir)/config.h -I$(top_srcdir)/include -I$(top_srcdir)/core \
    -I$(top_srcdir)/plugins $(DKV_HARDENING_CPPFLAGS) $(LIBEVENT_CFLAGS)
AM_CFLAGS = -std=c11 -fvisibility=hidden $(DKV_WARNING_CFLAGS) $(DKV_HARDENING_CFLAGS) \
    $(DKV_SANITIZER_FLAGS) $(DKV_FUZZER_CFLAGS)
AM_LDFLAGS = $(DKV_HARDENING_LDFLAGS) $(DKV_SANITIZER_FLAGS)
ARFLAGS = cr
# sudo keeps a strict umask. Installed files get fixed modes, and their new directories need such modes too.
MKDIR_P = sh -c 'umask 022 && exec @MKDIR_P@ "$$@"' sh
# A plugin is a program that is linked as a shared object. libtool, which would do this for other systems too,
# takes as long for each file as the compiler, and half of configure.
PLUGIN_CFLAGS = $(AM_CFLAGS) -fPIC
PLUGIN_LINK = $(AM_LDFLAGS) -shared $(DKV_NO_UNDEFINED)

dkvincludedir = $(includedir)/dkv
dkvinclude_HEADERS = include/dkv/types.h include/dkv/plugin.h include/dkv/storage.h include/dkv/transport.h \
    include/dkv/archive.h include/dkv/certificate.h include/dkv/wrap.h
pkgconfig_DATA = dkv-plugin.pc

EXTRA_DIST = GNUmakefile autogen.sh LICENSE
# Documents keep their paths below docdir, so that their links and the paths in messages lead somewhere.
nobase_dist_doc_DATA = README.md SECURITY.md NEWS.md CONTRIBUTING.md
BUILT_SOURCES =
CLEANFILES =
DISTCLEANFILES =
noinst_LIBRARIES =
noinst_HEADERS =
plugins_PROGRAMS =
bin_PROGRAMS =
bin_SCRIPTS =
sbin_PROGRAMS =
noinst_PROGRAMS =
check_LIBRARIES =
check_PROGRAMS =
EXTRA_PROGRAMS =
check_DATA =
dist_check_SCRIPTS =
dist_man_MANS =
TESTS =

include core/Makefile.inc
include plugins/Makefile.inc
include cli/Makefile.inc
include web/Makefile.inc
include conf/Makefile.inc
include docs/Makefile.inc
include tests/Makefile.inc
include scripts/Makefile.inc
include contrib/Makefile.inc
