check_PROGRAMS += tests/unit/service/test_service
tests_unit_service_test_service_SOURCES = tests/unit/service/test_service.c tests/lib/fake_store.h
tests_unit_service_test_service_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib
tests_unit_service_test_service_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/service/test_revisions
tests_unit_service_test_revisions_SOURCES = tests/unit/service/test_revisions.c tests/lib/fake_store.h
tests_unit_service_test_revisions_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib
tests_unit_service_test_revisions_LDADD = $(UNIT_LIBS)
