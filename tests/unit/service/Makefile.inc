check_PROGRAMS += tests/unit/service/test_service
tests_unit_service_test_service_SOURCES = tests/unit/service/test_service.c tests/lib/fake_store.h
tests_unit_service_test_service_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib
tests_unit_service_test_service_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/service/test_revisions
tests_unit_service_test_revisions_SOURCES = tests/unit/service/test_revisions.c tests/lib/fake_store.h \
    tests/unit/service/revisions_world.c tests/unit/service/revisions_world.h
tests_unit_service_test_revisions_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib
tests_unit_service_test_revisions_LDADD = $(UNIT_LIBS)
watch_world = tests/unit/service/watch_world.h tests/unit/service/watch_world.c

check_PROGRAMS += tests/unit/service/test_watch
tests_unit_service_test_watch_SOURCES = tests/unit/service/test_watch.c $(watch_world)
tests_unit_service_test_watch_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib
tests_unit_service_test_watch_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/service/test_history_jobs
tests_unit_service_test_history_jobs_SOURCES = tests/unit/service/test_history_jobs.c $(watch_world)
tests_unit_service_test_history_jobs_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib
tests_unit_service_test_history_jobs_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/service/test_lock
tests_unit_service_test_lock_SOURCES = tests/unit/service/test_lock.c $(watch_world)
tests_unit_service_test_lock_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib
tests_unit_service_test_lock_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/service/test_bounds
tests_unit_service_test_bounds_SOURCES = tests/unit/service/test_bounds.c tests/lib/fake_store.h \
    tests/unit/service/revisions_world.c tests/unit/service/revisions_world.h
tests_unit_service_test_bounds_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib
tests_unit_service_test_bounds_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/service/test_passwords
tests_unit_service_test_passwords_SOURCES = tests/unit/service/test_passwords.c
tests_unit_service_test_passwords_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/service/test_counts
tests_unit_service_test_counts_SOURCES = tests/unit/service/test_counts.c \
    tests/unit/service/revisions_world.c tests/unit/service/revisions_world.h
tests_unit_service_test_counts_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib
tests_unit_service_test_counts_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/service/test_solo
tests_unit_service_test_solo_SOURCES = tests/unit/service/test_solo.c
tests_unit_service_test_solo_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib
tests_unit_service_test_solo_LDADD = $(UNIT_LIBS)
