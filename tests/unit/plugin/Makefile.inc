check_PROGRAMS += tests/unit/plugin/test_memory
tests_unit_plugin_test_memory_SOURCES = tests/unit/plugin/test_memory.c
tests_unit_plugin_test_memory_LDADD = $(UNIT_LIBS)
check_PROGRAMS += tests/unit/plugin/test_loader
tests_unit_plugin_test_loader_SOURCES = tests/unit/plugin/test_loader.c
tests_unit_plugin_test_loader_LDADD = $(UNIT_LIBS)
check_PROGRAMS += tests/unit/plugin/test_storage
tests_unit_plugin_test_storage_SOURCES = tests/unit/plugin/test_storage.c
tests_unit_plugin_test_storage_LDADD = $(UNIT_LIBS)
if PLUGIN_STORAGE_CACHE
CACHE_FIXTURE = tests/unit/plugin/cache_fixture.c tests/unit/plugin/cache_fixture.h \
    tests/unit/plugin/held_store.c tests/unit/plugin/held_store.h
check_PROGRAMS += tests/unit/plugin/test_cache
tests_unit_plugin_test_cache_SOURCES = tests/unit/plugin/test_cache.c $(CACHE_FIXTURE)
tests_unit_plugin_test_cache_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib
tests_unit_plugin_test_cache_LDADD = $(UNIT_LIBS)
check_PROGRAMS += tests/unit/plugin/test_cache_races
tests_unit_plugin_test_cache_races_SOURCES = tests/unit/plugin/test_cache_races.c $(CACHE_FIXTURE)
tests_unit_plugin_test_cache_races_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib
tests_unit_plugin_test_cache_races_LDADD = $(UNIT_LIBS)
endif
if PLUGIN_ARCHIVE_S3
check_PROGRAMS += tests/unit/plugin/test_s3
tests_unit_plugin_test_s3_SOURCES = tests/unit/plugin/test_s3.c $(s3_offline_sources)
tests_unit_plugin_test_s3_CFLAGS = $(AM_CFLAGS) $(CRYPTO_CFLAGS) $(CURL_CFLAGS) $(EXPAT_CFLAGS)
tests_unit_plugin_test_s3_LDADD = $(UNIT_LIBS) $(CURL_LIBS) $(EXPAT_LIBS)
endif
check_PROGRAMS += tests/unit/plugin/test_envelope
tests_unit_plugin_test_envelope_SOURCES = tests/unit/plugin/test_envelope.c
tests_unit_plugin_test_envelope_LDADD = $(UNIT_LIBS)
