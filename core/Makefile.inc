# Everything but main.c is one library, so that tests link what the daemon links.
noinst_LIBRARIES += libdkvcore.a
libdkvcore_a_SOURCES =
libdkvcore_a_CPPFLAGS = $(AM_CPPFLAGS) -DDKV_PLUGINS_DIR='"$(pluginsdir)"' -DDKV_SYSCONF_DIR='"$(sysconfdir)/dkv"'
libdkvcore_a_CFLAGS = $(AM_CFLAGS) $(DKV_PIE_CFLAGS) $(JANSSON_CFLAGS) $(XXHASH_CFLAGS) $(CRYPTO_CFLAGS) $(ZSTD_CFLAGS)
# These have the folders of the installation in them, which another run of configure may change.
core/conf/libdkvcore_a-cmdline.$(OBJEXT) core/conf/libdkvcore_a-conf.$(OBJEXT) core/plugin/libdkvcore_a-loader.$(OBJEXT): Makefile
# What links the library needs these too.
CORE_LIBS = libdkvcore.a $(LIBEVENT_LIBS) $(JANSSON_LIBS) $(XXHASH_LIBS) $(CRYPTO_LIBS) $(ZSTD_LIBS)

include core/base/Makefile.inc
include core/conf/Makefile.inc
include core/raft/Makefile.inc
include core/wal/Makefile.inc
include core/plugin/Makefile.inc
include core/kv/Makefile.inc
include core/access/Makefile.inc
include core/trust/Makefile.inc
include core/net/Makefile.inc
include core/history/Makefile.inc
include core/archive/Makefile.inc
include core/replica/Makefile.inc
include core/datadir/Makefile.inc
include core/admission/Makefile.inc
include core/overload/Makefile.inc
include core/service/Makefile.inc
include core/http/Makefile.inc
include core/api/Makefile.inc
include core/api/etcd/Makefile.inc
include core/os/Makefile.inc
include core/node/Makefile.inc
include core/tools/Makefile.inc
include core/setup/Makefile.inc

sbin_PROGRAMS += dkvd
dkvd_SOURCES = core/main.c
dkvd_CFLAGS = $(AM_CFLAGS) $(DKV_PIE_CFLAGS)
dkvd_LDFLAGS = $(AM_LDFLAGS) $(DKV_PIE_LDFLAGS)
# core/node calls etcd's API, which calls the service, so the linker needs the core twice.
DAEMON_LIBS = libdkvcore.a $(ETCD_LIBS) $(CORE_LIBS)
dkvd_LDADD = $(DAEMON_LIBS)
