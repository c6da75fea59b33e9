# dkv-plugin-check: one program for any plugin, installed for those who write their own.  The scripts say
# which plugins it runs over here.
bin_PROGRAMS += dkv-plugin-check
dkv_plugin_check_SOURCES = tests/conformance/suite/main.c tests/conformance/suite/plugins.c \
    tests/conformance/suite/plugins.h tests/conformance/suite/suite.c \
    tests/conformance/suite/suite.h tests/conformance/suite/suite_run.c \
    tests/conformance/suite/suite_run.h tests/conformance/storage/kind.c \
    tests/conformance/storage/model.c tests/conformance/storage/model.h \
    tests/conformance/storage/db.c tests/conformance/storage/db.h \
    tests/conformance/storage/case_async.c tests/conformance/storage/case_basic.c \
    tests/conformance/storage/case_durable.c tests/conformance/storage/case_leaks.c \
    tests/conformance/storage/case_long.c tests/conformance/storage/case_damage.c \
    tests/conformance/storage/disk.c tests/conformance/storage/disk.h \
    tests/conformance/storage/case_restore.c tests/conformance/storage/case_scan.c \
    tests/conformance/storage/case_long_keys.c tests/conformance/storage/case_rewrite.c \
    tests/conformance/storage/case_snapshot.c tests/conformance/storage/case_summary.c \
    tests/conformance/storage/case_threads.c \
    tests/conformance/storage/timing.c tests/conformance/storage/timing.h \
    tests/conformance/transport/kind.c tests/conformance/transport/case_basic.c \
    tests/conformance/transport/case_flush.c tests/conformance/transport/case_trouble.c \
    tests/conformance/transport/ends.c tests/conformance/transport/ends.h \
    tests/conformance/transport/jam.c tests/conformance/transport/jam.h \
    tests/conformance/archive/kind.c
dkv_plugin_check_CPPFLAGS = $(AM_CPPFLAGS) -I$(srcdir)/tests/conformance/suite \
    -I$(srcdir)/tests/conformance/storage
dkv_plugin_check_CFLAGS = $(AM_CFLAGS) $(DKV_PIE_CFLAGS)
dkv_plugin_check_LDFLAGS = $(AM_LDFLAGS) $(DKV_PIE_LDFLAGS) -rdynamic
dkv_plugin_check_LDADD = $(CORE_LIBS)

EXTRA_DIST += tests/conformance/check_storage.sh tests/plugins/outside/checkpoint.c

if PLUGIN_ARCHIVE_FILE
dist_check_SCRIPTS += tests/conformance/archive_file.sh
endif

# Starts a server for whoever needs one.
EXTRA_DIST += tests/conformance/redis_server.sh

# The scripts also take decorators of tests/plugins.
if HAVE_CMOCKA
dist_check_SCRIPTS += tests/conformance/suite_bites.sh tests/conformance/transport_tcp.sh
if PLUGIN_TRANSPORT_TLS
dist_check_SCRIPTS += tests/conformance/transport_tls.sh
endif
dist_check_SCRIPTS += tests/conformance/storage_memory.sh tests/conformance/storage_delay_memory.sh
if PLUGIN_STORAGE_CACHE
dist_check_SCRIPTS += tests/conformance/storage_cache_memory.sh tests/conformance/storage_cache_delay.sh
if PLUGIN_STORAGE_TRIE
dist_check_SCRIPTS += tests/conformance/storage_cache_trie.sh
endif
if PLUGIN_STORAGE_LMDB
dist_check_SCRIPTS += tests/conformance/storage_cache_lmdb.sh
endif
if PLUGIN_STORAGE_REDIS
dist_check_SCRIPTS += tests/conformance/storage_cache_redis.sh
endif
endif
if PLUGIN_STORAGE_TRIE
dist_check_SCRIPTS += tests/conformance/storage_trie.sh
endif
if PLUGIN_STORAGE_LMDB
dist_check_SCRIPTS += tests/conformance/storage_lmdb.sh tests/conformance/storage_delay_lmdb.sh \
    tests/conformance/storage_lmdb_stall.sh
endif
if PLUGIN_STORAGE_REDIS
dist_check_SCRIPTS += tests/conformance/storage_redis.sh
endif
endif
