service_fixture = tests/unit/service/fixture.c tests/unit/service/fixture.h
service_reading = tests/unit/service/reading.c tests/unit/service/reading.h $(service_fixture)
service_cppflags = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib

check_PROGRAMS += tests/unit/service/test_service
tests_unit_service_test_service_SOURCES = tests/unit/service/test_service.c $(service_fixture)
tests_unit_service_test_service_CPPFLAGS = $(service_cppflags)
tests_unit_service_test_service_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/service/test_revisions
tests_unit_service_test_revisions_SOURCES = tests/unit/service/test_revisions.c $(service_reading)
tests_unit_service_test_revisions_CPPFLAGS = $(service_cppflags)
tests_unit_service_test_revisions_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/service/test_watch
tests_unit_service_test_watch_SOURCES = tests/unit/service/test_watch.c $(service_fixture)
tests_unit_service_test_watch_CPPFLAGS = $(service_cppflags)
tests_unit_service_test_watch_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/service/test_stream
tests_unit_service_test_stream_SOURCES = tests/unit/service/test_stream.c $(service_fixture)
tests_unit_service_test_stream_CPPFLAGS = $(service_cppflags)
tests_unit_service_test_stream_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/service/test_history_jobs
tests_unit_service_test_history_jobs_SOURCES = tests/unit/service/test_history_jobs.c $(service_fixture)
tests_unit_service_test_history_jobs_CPPFLAGS = $(service_cppflags)
tests_unit_service_test_history_jobs_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/service/test_lock
tests_unit_service_test_lock_SOURCES = tests/unit/service/test_lock.c $(service_fixture)
tests_unit_service_test_lock_CPPFLAGS = $(service_cppflags)
tests_unit_service_test_lock_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/service/test_election
tests_unit_service_test_election_SOURCES = tests/unit/service/test_election.c $(service_fixture)
tests_unit_service_test_election_CPPFLAGS = $(service_cppflags)
tests_unit_service_test_election_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/service/test_creation
tests_unit_service_test_creation_SOURCES = tests/unit/service/test_creation.c $(service_fixture)
tests_unit_service_test_creation_CPPFLAGS = $(service_cppflags)
tests_unit_service_test_creation_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/service/test_bounds
tests_unit_service_test_bounds_SOURCES = tests/unit/service/test_bounds.c $(service_reading)
tests_unit_service_test_bounds_CPPFLAGS = $(service_cppflags)
tests_unit_service_test_bounds_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/service/test_passwords
tests_unit_service_test_passwords_SOURCES = tests/unit/service/test_passwords.c $(service_fixture)
tests_unit_service_test_passwords_CPPFLAGS = $(service_cppflags)
tests_unit_service_test_passwords_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/service/test_counts
tests_unit_service_test_counts_SOURCES = tests/unit/service/test_counts.c $(service_reading)
tests_unit_service_test_counts_CPPFLAGS = $(service_cppflags)
tests_unit_service_test_counts_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/service/test_warnings
tests_unit_service_test_warnings_SOURCES = tests/unit/service/test_warnings.c
tests_unit_service_test_warnings_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/service/test_solo
tests_unit_service_test_solo_SOURCES = tests/unit/service/test_solo.c
tests_unit_service_test_solo_CPPFLAGS = $(service_cppflags)
tests_unit_service_test_solo_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/service/test_revocation
tests_unit_service_test_revocation_SOURCES = tests/unit/service/test_revocation.c $(service_fixture)
tests_unit_service_test_revocation_CPPFLAGS = $(service_cppflags)
tests_unit_service_test_revocation_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/service/test_expired
tests_unit_service_test_expired_SOURCES = tests/unit/service/test_expired.c $(service_fixture)
tests_unit_service_test_expired_CPPFLAGS = $(service_cppflags)
tests_unit_service_test_expired_LDADD = $(UNIT_LIBS)
