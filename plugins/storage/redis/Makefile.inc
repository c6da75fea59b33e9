redis_sources = plugins/storage/redis/store.h \
    plugins/storage/redis/address.c plugins/storage/redis/address.h plugins/storage/redis/apply.c \
    plugins/storage/redis/apply.h plugins/common/error.h plugins/storage/redis/link.c \
    plugins/storage/redis/link.h plugins/storage/redis/lookup.c plugins/storage/redis/lookup.h \
    plugins/storage/redis/meta.c plugins/storage/redis/meta.h \
    plugins/storage/redis/open.c plugins/storage/redis/reader.c plugins/storage/redis/reader.h plugins/storage/redis/reply.h \
    plugins/storage/redis/restore.c plugins/storage/redis/rewrite.c \
    plugins/storage/redis/scan.c plugins/storage/redis/script.c \
    plugins/storage/redis/script.h plugins/storage/redis/server.c plugins/storage/redis/server.h \
    plugins/storage/redis/session.c plugins/storage/redis/session.h plugins/storage/redis/snapshot.c \
    plugins/storage/redis/state.c plugins/storage/redis/watch.c plugins/storage/redis/wire.c \
    plugins/storage/redis/wire.h \
    plugins/storage/redis/aof.c plugins/storage/redis/aof.h \
    plugins/storage/redis/backlog.c plugins/storage/redis/backlog.h \
    plugins/storage/redis/claim.c plugins/storage/redis/claim.h \
    plugins/storage/redis/endpoint.c plugins/storage/redis/endpoint.h \
    plugins/storage/redis/fault.c plugins/storage/redis/fault.h \
    plugins/storage/redis/stream.c plugins/storage/redis/stream.h \
    plugins/storage/redis/tls.c plugins/storage/redis/tls.h
redis_libs = libstorageredis.a $(HIREDIS_LIBS) $(XXHASH_LIBS) $(LIBEVENT_LIBS)
nobase_dist_doc_DATA += plugins/storage/redis/README.md

if PLUGIN_STORAGE_REDIS
# All but the descriptor, for the plugin and for its tests.
noinst_LIBRARIES += libstorageredis.a
libstorageredis_a_SOURCES = $(redis_sources)
libstorageredis_a_CFLAGS = $(PLUGIN_CFLAGS) $(HIREDIS_CFLAGS) $(XXHASH_CFLAGS)
plugins_PROGRAMS += plugins/storage/redis/redis.so
plugins_storage_redis_redis_so_SOURCES = plugins/storage/redis/redis.c
plugins_storage_redis_redis_so_CFLAGS = $(PLUGIN_CFLAGS) $(HIREDIS_CFLAGS) $(XXHASH_CFLAGS)
plugins_storage_redis_redis_so_LDFLAGS = $(PLUGIN_LINK)
plugins_storage_redis_redis_so_LDADD = $(redis_libs)
endif

if PLUGIN_STORAGE_REDIS
if HAVE_CMOCKA
check_LIBRARIES += libredistest.a
libredistest_a_SOURCES = tests/conformance/redis_fixture.c tests/conformance/redis_fixture.h \
    tests/conformance/redis_proxy.c tests/conformance/redis_proxy.h \
    plugins/storage/redis/redis.c
libredistest_a_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir) -I$(top_srcdir)/plugins/storage/redis \
    $(HIREDIS_CFLAGS) $(XXHASH_CFLAGS) $(CMOCKA_CFLAGS)
redis_test_libs = libredistest.a $(redis_libs) $(CMOCKA_LIBS)
check_PROGRAMS += tests/conformance/test_redis_open
tests_conformance_test_redis_open_CPPFLAGS = $(libredistest_a_CPPFLAGS)
tests_conformance_test_redis_open_LDADD = $(redis_test_libs)
tests_conformance_test_redis_open_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=getaddrinfo,--wrap=connect
check_PROGRAMS += tests/conformance/test_redis_faults
tests_conformance_test_redis_faults_CPPFLAGS = $(libredistest_a_CPPFLAGS)
tests_conformance_test_redis_faults_LDADD = $(redis_test_libs)
check_PROGRAMS += tests/conformance/test_redis_errors
tests_conformance_test_redis_errors_CPPFLAGS = $(libredistest_a_CPPFLAGS)
tests_conformance_test_redis_errors_LDADD = $(redis_test_libs)
check_PROGRAMS += tests/conformance/test_redis_url
tests_conformance_test_redis_url_CPPFLAGS = $(libredistest_a_CPPFLAGS)
tests_conformance_test_redis_url_LDADD = $(redis_test_libs)
check_PROGRAMS += tests/conformance/test_redis_wire
tests_conformance_test_redis_wire_CPPFLAGS = $(libredistest_a_CPPFLAGS)
tests_conformance_test_redis_wire_LDADD = $(redis_test_libs)
check_PROGRAMS += tests/conformance/test_redis_snapshot
tests_conformance_test_redis_snapshot_CPPFLAGS = $(libredistest_a_CPPFLAGS)
tests_conformance_test_redis_snapshot_LDADD = $(redis_test_libs)
endif
endif
