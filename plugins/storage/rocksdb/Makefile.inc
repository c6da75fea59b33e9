nobase_dist_doc_DATA += plugins/storage/rocksdb/README.md
EXTRA_DIST += tests/integration/samples/data_rocksdb_1.tar.xz

if PLUGIN_STORAGE_ROCKSDB
plugins_PROGRAMS += plugins/storage/rocksdb/rocksdb.so
plugins_storage_rocksdb_rocksdb_so_SOURCES = \
    plugins/storage/rocksdb/cursor.c plugins/storage/rocksdb/cursor.h \
    plugins/storage/rocksdb/database.c plugins/storage/rocksdb/database.h \
    plugins/storage/rocksdb/folder.c plugins/storage/rocksdb/folder.h \
    plugins/storage/rocksdb/get.c plugins/storage/rocksdb/maintenance.c \
    plugins/storage/rocksdb/overlay.c plugins/storage/rocksdb/overlay.h \
    plugins/storage/rocksdb/pool.c plugins/storage/rocksdb/pool.h \
    plugins/storage/rocksdb/reclaim.c plugins/storage/rocksdb/reclaim.h \
    plugins/storage/rocksdb/reserve.c plugins/storage/rocksdb/reserve.h \
    plugins/storage/rocksdb/restore.c plugins/storage/rocksdb/rewrite.c \
    plugins/storage/rocksdb/rocksdb.c plugins/storage/rocksdb/salvage.c \
    plugins/storage/rocksdb/scan.c plugins/storage/rocksdb/snapshot.c \
    plugins/storage/rocksdb/status.c plugins/storage/rocksdb/status.h \
    plugins/storage/rocksdb/store.c plugins/storage/rocksdb/store.h \
    plugins/storage/rocksdb/write.c
plugins_storage_rocksdb_rocksdb_so_CFLAGS = $(PLUGIN_CFLAGS) $(ROCKSDB_CFLAGS)
plugins_storage_rocksdb_rocksdb_so_LDFLAGS = $(PLUGIN_LINK)
plugins_storage_rocksdb_rocksdb_so_LDADD = $(ROCKSDB_LIBS) $(LIBEVENT_LIBS)

dist_check_SCRIPTS += tests/conformance/storage_rocksdb.sh tests/integration/storage/rocksdb.py \
    tests/integration/storage/rocksdb_long.py
if PLUGIN_STORAGE_CACHE
dist_check_SCRIPTS += tests/conformance/storage_cache_rocksdb.sh
endif

if HAVE_CMOCKA
check_PROGRAMS += tests/conformance/test_rocksdb
tests_conformance_test_rocksdb_SOURCES = tests/conformance/test_rocksdb.c \
    tests/conformance/rocksdb_fixture.h $(plugins_storage_rocksdb_rocksdb_so_SOURCES)
tests_conformance_test_rocksdb_CFLAGS = $(plugins_storage_rocksdb_rocksdb_so_CFLAGS) $(CMOCKA_CFLAGS)
tests_conformance_test_rocksdb_LDADD = $(plugins_storage_rocksdb_rocksdb_so_LDADD) $(CMOCKA_LIBS)

check_PROGRAMS += tests/conformance/test_rocksdb_full
tests_conformance_test_rocksdb_full_SOURCES = tests/conformance/test_rocksdb_full.c \
    tests/conformance/rocksdb_fixture.h $(plugins_storage_rocksdb_rocksdb_so_SOURCES)
tests_conformance_test_rocksdb_full_CFLAGS = $(tests_conformance_test_rocksdb_CFLAGS)
tests_conformance_test_rocksdb_full_LDADD = $(tests_conformance_test_rocksdb_LDADD)

check_PROGRAMS += tests/conformance/test_rocksdb_reclaim
tests_conformance_test_rocksdb_reclaim_SOURCES = tests/conformance/test_rocksdb_reclaim.c \
    tests/conformance/rocksdb_fixture.h $(plugins_storage_rocksdb_rocksdb_so_SOURCES)
tests_conformance_test_rocksdb_reclaim_CFLAGS = $(tests_conformance_test_rocksdb_CFLAGS)
tests_conformance_test_rocksdb_reclaim_LDADD = $(tests_conformance_test_rocksdb_LDADD)

check_PROGRAMS += tests/conformance/test_rocksdb_texts
tests_conformance_test_rocksdb_texts_SOURCES = tests/conformance/test_rocksdb_texts.c \
    plugins/storage/rocksdb/status.c
tests_conformance_test_rocksdb_texts_CFLAGS = $(tests_conformance_test_rocksdb_CFLAGS)
tests_conformance_test_rocksdb_texts_LDADD = $(tests_conformance_test_rocksdb_LDADD)
endif
endif
