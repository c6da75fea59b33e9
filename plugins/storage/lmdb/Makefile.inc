lmdb_sources = plugins/storage/lmdb/lmdb.c plugins/storage/lmdb/store.h \
    plugins/storage/lmdb/aside.c plugins/storage/lmdb/aside.h plugins/storage/lmdb/apply.c plugins/storage/lmdb/committer.c plugins/storage/lmdb/env.c \
    plugins/storage/lmdb/env.h plugins/storage/lmdb/fault.h plugins/storage/lmdb/gate.c \
    plugins/storage/lmdb/format/format.h plugins/storage/lmdb/format/guard.c plugins/storage/lmdb/format/guard.h \
    plugins/storage/lmdb/merge.c plugins/storage/lmdb/merge.h plugins/storage/lmdb/overlay.c \
    plugins/storage/lmdb/overlay.h plugins/storage/lmdb/pending.c plugins/storage/lmdb/reader.c \
    plugins/storage/lmdb/restore.c plugins/storage/lmdb/rewrite.c \
    plugins/storage/lmdb/successor.h plugins/storage/lmdb/successor.c \
    plugins/storage/lmdb/room.c plugins/storage/lmdb/snapshot.c plugins/storage/lmdb/status.c \
    plugins/storage/lmdb/format/audit.c plugins/storage/lmdb/format/audit.h \
    plugins/storage/lmdb/chunk.c plugins/storage/lmdb/chunk.h plugins/storage/lmdb/file.c \
    plugins/storage/lmdb/pacer.c plugins/storage/lmdb/pacer.h \
    plugins/storage/lmdb/schedule.c plugins/storage/lmdb/schedule.h \
    plugins/storage/lmdb/format/readahead.c plugins/storage/lmdb/format/readahead.h \
    plugins/storage/lmdb/format/cursor.c plugins/storage/lmdb/format/cursor.h \
    plugins/storage/lmdb/long_key.h plugins/storage/lmdb/long_read.c plugins/storage/lmdb/long_write.c \
    plugins/storage/lmdb/order.c plugins/storage/lmdb/order.h \
    plugins/storage/lmdb/format/page.c plugins/storage/lmdb/format/page.h \
    plugins/storage/lmdb/format/preflight.c plugins/storage/lmdb/format/preflight.h \
    plugins/storage/lmdb/value.c plugins/storage/lmdb/value.h \
    plugins/storage/lmdb/format/salvage.c \
    plugins/storage/lmdb/format/view.c plugins/storage/lmdb/format/view.h \
    plugins/storage/lmdb/write.c plugins/storage/lmdb/write.h
lmdb_libs = $(LMDB_LIBS) $(XXHASH_LIBS) $(LIBEVENT_LIBS) -lrt
nobase_dist_doc_DATA += plugins/storage/lmdb/README.md

if PLUGIN_STORAGE_LMDB
plugins_PROGRAMS += plugins/storage/lmdb/lmdb.so
plugins_storage_lmdb_lmdb_so_SOURCES = $(lmdb_sources)
plugins_storage_lmdb_lmdb_so_CFLAGS = $(PLUGIN_CFLAGS) $(LMDB_CFLAGS) $(XXHASH_CFLAGS)
plugins_storage_lmdb_lmdb_so_LDFLAGS = $(PLUGIN_LINK)
plugins_storage_lmdb_lmdb_so_LDADD = $(lmdb_libs)
endif

if PLUGIN_STORAGE_LMDB
if HAVE_CMOCKA
# The plugin's sources with the points where tests stop it, compiled once for all of them.
check_LIBRARIES += liblmdbtest.a
liblmdbtest_a_SOURCES = tests/conformance/lmdb_fixture.c tests/conformance/lmdb_fixture.h \
    tests/conformance/lmdb_image.c tests/conformance/lmdb_image.h \
    $(lmdb_sources) plugins/storage/lmdb/fault.c
liblmdbtest_a_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir) -I$(top_srcdir)/plugins/storage/lmdb -DLMDB_FAULTS \
    $(LMDB_CFLAGS) $(XXHASH_CFLAGS) $(CMOCKA_CFLAGS)
lmdb_test_libs = liblmdbtest.a $(lmdb_libs) $(CMOCKA_LIBS)
check_PROGRAMS += tests/conformance/test_lmdb
tests_conformance_test_lmdb_CPPFLAGS = $(liblmdbtest_a_CPPFLAGS)
tests_conformance_test_lmdb_LDADD = $(lmdb_test_libs)
check_PROGRAMS += tests/conformance/test_lmdb_snapshot
tests_conformance_test_lmdb_snapshot_CPPFLAGS = $(liblmdbtest_a_CPPFLAGS)
tests_conformance_test_lmdb_snapshot_LDADD = $(lmdb_test_libs)
check_PROGRAMS += tests/conformance/test_lmdb_rewrite
tests_conformance_test_lmdb_rewrite_CPPFLAGS = $(liblmdbtest_a_CPPFLAGS)
tests_conformance_test_lmdb_rewrite_LDADD = $(lmdb_test_libs)
check_PROGRAMS += tests/conformance/test_lmdb_full
tests_conformance_test_lmdb_full_CPPFLAGS = $(liblmdbtest_a_CPPFLAGS)
tests_conformance_test_lmdb_full_LDADD = $(lmdb_test_libs)
check_PROGRAMS += tests/conformance/test_lmdb_pages
tests_conformance_test_lmdb_pages_CPPFLAGS = $(liblmdbtest_a_CPPFLAGS)
tests_conformance_test_lmdb_pages_LDADD = $(lmdb_test_libs)
check_PROGRAMS += tests/conformance/test_lmdb_costs
tests_conformance_test_lmdb_costs_CPPFLAGS = $(liblmdbtest_a_CPPFLAGS)
tests_conformance_test_lmdb_costs_LDADD = $(lmdb_test_libs)
check_PROGRAMS += tests/conformance/test_lmdb_commits
tests_conformance_test_lmdb_commits_CPPFLAGS = $(liblmdbtest_a_CPPFLAGS)
tests_conformance_test_lmdb_commits_LDADD = $(lmdb_test_libs)
check_PROGRAMS += tests/conformance/test_lmdb_pacer
tests_conformance_test_lmdb_pacer_CPPFLAGS = $(liblmdbtest_a_CPPFLAGS)
tests_conformance_test_lmdb_pacer_LDADD = $(lmdb_test_libs)
check_PROGRAMS += tests/conformance/test_lmdb_crash
tests_conformance_test_lmdb_crash_CPPFLAGS = $(liblmdbtest_a_CPPFLAGS)
tests_conformance_test_lmdb_crash_LDADD = $(lmdb_test_libs)
check_PROGRAMS += tests/conformance/test_lmdb_damage
tests_conformance_test_lmdb_damage_CPPFLAGS = $(liblmdbtest_a_CPPFLAGS)
tests_conformance_test_lmdb_damage_LDADD = $(lmdb_test_libs)
check_PROGRAMS += tests/conformance/test_lmdb_intact
tests_conformance_test_lmdb_intact_CPPFLAGS = $(liblmdbtest_a_CPPFLAGS)
tests_conformance_test_lmdb_intact_LDADD = $(lmdb_test_libs)
check_PROGRAMS += tests/conformance/test_lmdb_flips
tests_conformance_test_lmdb_flips_CPPFLAGS = $(liblmdbtest_a_CPPFLAGS)
tests_conformance_test_lmdb_flips_LDADD = $(lmdb_test_libs)
check_PROGRAMS += tests/conformance/test_lmdb_threads
tests_conformance_test_lmdb_threads_CPPFLAGS = $(liblmdbtest_a_CPPFLAGS)
tests_conformance_test_lmdb_threads_LDADD = $(lmdb_test_libs)
endif
endif
