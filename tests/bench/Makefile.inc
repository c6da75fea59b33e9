# `make bench` builds these programs. `make check` builds only those that its tests run.
bench_programs =
EXTRA_PROGRAMS += $(bench_programs)
check_DATA += tests/bench/load/load$(EXEEXT) tests/bench/slow_clients$(EXEEXT) tests/bench/cache_policies$(EXEEXT)
tests/bench/storage_bench.log: tests/bench/storage_bench$(EXEEXT)
.PHONY: bench
bench: all
	$(MAKE) $(AM_MAKEFLAGS) $(bench_programs) tests/plugindir/.stamp

# load: the load generator.  Its parts are a library, so that their tests link what it links.
EXTRA_LIBRARIES = libdkvload.a
CLEANFILES += libdkvload.a
libdkvload_a_SOURCES = \
    tests/bench/load/dialect.h tests/bench/load/dialect.c \
    tests/bench/load/engine.h tests/bench/load/engine.c \
    tests/bench/load/failover.h tests/bench/load/failover.c \
    tests/bench/load/fsync.h tests/bench/load/fsync.c \
    tests/bench/load/histogram.h tests/bench/load/histogram.c \
    tests/bench/load/keyspace.h tests/bench/load/keyspace.c \
    tests/bench/load/mix.h tests/bench/load/mix.c \
    tests/bench/load/options.h tests/bench/load/options.c \
    tests/bench/load/records.h tests/bench/load/records.c \
    tests/bench/load/response.h tests/bench/load/response.c \
    tests/bench/load/schedule.h \
    tests/bench/load/stanzas.h tests/bench/load/stanzas.c \
    tests/bench/load/tally.h tests/bench/load/tally.c \
    tests/bench/load/wire.h tests/bench/load/wire.c
libdkvload_a_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests
libdkvload_a_CFLAGS = $(AM_CFLAGS) $(JANSSON_CFLAGS)
LOAD_LIBS = libdkvload.a $(CORE_LIBS) -lm
if PLUGIN_TRANSPORT_TLS
libdkvload_a_CPPFLAGS += -DLOAD_WITH_TLS $(OPENSSL_CFLAGS)
LOAD_LIBS += $(OPENSSL_LIBS)
endif

bench_programs += tests/bench/load/load
tests_bench_load_load_SOURCES = tests/bench/load/main.c
tests_bench_load_load_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests
tests_bench_load_load_LDADD = $(LOAD_LIBS)

if HAVE_CMOCKA
BENCH_TEST_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests
BENCH_TEST_LDADD = $(LOAD_LIBS) $(CMOCKA_LIBS)
check_PROGRAMS += tests/bench/test_dialect
tests_bench_test_dialect_SOURCES = tests/bench/test_dialect.c
tests_bench_test_dialect_CPPFLAGS = $(BENCH_TEST_CPPFLAGS)
tests_bench_test_dialect_LDADD = $(BENCH_TEST_LDADD)
check_PROGRAMS += tests/bench/test_histogram
tests_bench_test_histogram_SOURCES = tests/bench/test_histogram.c
tests_bench_test_histogram_CPPFLAGS = $(BENCH_TEST_CPPFLAGS)
tests_bench_test_histogram_LDADD = $(BENCH_TEST_LDADD)
check_PROGRAMS += tests/bench/test_keyspace
tests_bench_test_keyspace_SOURCES = tests/bench/test_keyspace.c
tests_bench_test_keyspace_CPPFLAGS = $(BENCH_TEST_CPPFLAGS)
tests_bench_test_keyspace_LDADD = $(BENCH_TEST_LDADD)
check_PROGRAMS += tests/bench/test_response
tests_bench_test_response_SOURCES = tests/bench/test_response.c
tests_bench_test_response_CPPFLAGS = $(BENCH_TEST_CPPFLAGS)
tests_bench_test_response_LDADD = $(BENCH_TEST_LDADD)
check_PROGRAMS += tests/bench/test_schedule
tests_bench_test_schedule_SOURCES = tests/bench/test_schedule.c
tests_bench_test_schedule_CPPFLAGS = $(BENCH_TEST_CPPFLAGS)
tests_bench_test_schedule_LDADD = $(BENCH_TEST_LDADD)
check_PROGRAMS += tests/bench/test_stanzas
tests_bench_test_stanzas_SOURCES = tests/bench/test_stanzas.c
tests_bench_test_stanzas_CPPFLAGS = $(BENCH_TEST_CPPFLAGS)
tests_bench_test_stanzas_LDADD = $(BENCH_TEST_LDADD)
endif

bench_programs += tests/bench/slow_clients
tests_bench_slow_clients_SOURCES = tests/bench/slow_clients.c
tests_bench_slow_clients_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests
tests_bench_slow_clients_LDADD = $(LOAD_LIBS)

EXTRA_DIST += tests/bench/steps/main.py tests/bench/steps/meter.c tests/bench/steps/scenarios_shapes.py \
    tests/bench/steps/scenarios_keys.py tests/bench/steps/scenarios_watches.py tests/bench/steps/scenarios_wire.py \
    tests/bench/steps/scenarios_values.py

EXTRA_DIST += tests/bench/apply.py tests/bench/export_dir.py tests/bench/from_etcd.py tests/bench/limits.py
EXTRA_DIST += tests/bench/interfaces/main.py tests/bench/interfaces/meters.py \
    tests/bench/interfaces/samples.py tests/bench/interfaces/wire.py tests/bench/interfaces/rows_dkvctl.py \
    tests/bench/interfaces/rows_node.py tests/bench/interfaces/rows_operations.py \
    tests/bench/interfaces/rows_page.py tests/bench/interfaces/rows_python.py tests/bench/python_clients.py \
    tests/bench/queued_jobs.py
EXTRA_DIST += tests/bench/figures.sh tests/bench/figures.jq tests/bench/peers_grpc.sh tests/bench/peers_native.sh
EXTRA_DIST += tests/bench/peers.sh tests/bench/backends.sh tests/bench/lib.sh tests/bench/selftest_values.sh

EXTRA_DIST += tests/bench/commits.sh tests/bench/commits/capacity.py tests/bench/commits/comparison.py \
    tests/bench/commits/disk_bytes.py tests/bench/commits/installed.py tests/bench/commits/main.py \
    tests/bench/commits/pauses.py tests/bench/commits/rates.py tests/bench/commits/rounds.py \
    tests/bench/commits/limited_disk.py tests/bench/commits/values.py tests/bench/commits/answers.py \
    tests/bench/commits/large_delete.py tests/bench/commits/beyond_memory.py tests/bench/commits/sessions.py
dist_check_SCRIPTS += tests/bench/commits/marks.py

bench_programs += tests/bench/storage_bench
tests_bench_storage_bench_SOURCES = tests/bench/storage_bench.c tests/bench/storage_bench.h \
    tests/bench/storage_bench_views.c
tests_bench_storage_bench_LDADD = $(CORE_LIBS)
dist_check_SCRIPTS += tests/bench/storage_bench.sh

bench_programs += tests/bench/cache_policies
tests_bench_cache_policies_SOURCES = tests/bench/cache_policies.c \
    plugins/storage/cache/policy.c plugins/storage/cache/policy.h
tests_bench_cache_policies_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/plugins/storage/cache
tests_bench_cache_policies_LDADD = $(CORE_LIBS) -lm
dist_check_SCRIPTS += tests/bench/cache_policies.sh
EXTRA_DIST += tests/bench/archive_latency.py tests/bench/access_log.py

check_DATA += tests/bench/degraded/slow_sync$(EXEEXT)
bench_programs += tests/bench/degraded/slow_sync
tests_bench_degraded_slow_sync_SOURCES = tests/bench/degraded/slow_sync.c
EXTRA_DIST += tests/bench/degraded/main.py tests/bench/degraded/network.py tests/bench/degraded/rows.py \
    tests/bench/degraded/testbed.py tests/bench/degraded/workload.py
EXTRA_DIST += tests/bench/distance.sh tests/bench/degraded/distance.py
if ETCD_MODULE
dist_check_SCRIPTS += tests/bench/degraded/scenarios.py
endif
