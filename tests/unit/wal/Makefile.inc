wal_test_world = tests/lib/env_test.h tests/lib/fs_mem.h
wal_test_cppflags = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib

check_PROGRAMS += tests/unit/wal/test_fs_mem
tests_unit_wal_test_fs_mem_SOURCES = tests/unit/wal/test_fs_mem.c $(wal_test_world)
tests_unit_wal_test_fs_mem_CPPFLAGS = $(wal_test_cppflags)
tests_unit_wal_test_fs_mem_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/wal/test_crash
tests_unit_wal_test_crash_SOURCES = tests/unit/wal/test_crash.c $(wal_test_world)
tests_unit_wal_test_crash_CPPFLAGS = $(wal_test_cppflags)
tests_unit_wal_test_crash_LDADD = $(UNIT_LIBS)

wal_log_fixture = tests/unit/wal/log_fixture.c tests/unit/wal/log_fixture.h $(wal_test_world)

check_PROGRAMS += tests/unit/wal/test_log
tests_unit_wal_test_log_SOURCES = tests/unit/wal/test_log.c $(wal_log_fixture)
tests_unit_wal_test_log_CPPFLAGS = $(wal_test_cppflags)
tests_unit_wal_test_log_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/wal/test_damage
tests_unit_wal_test_damage_SOURCES = tests/unit/wal/test_damage.c $(wal_log_fixture)
tests_unit_wal_test_damage_CPPFLAGS = $(wal_test_cppflags)
tests_unit_wal_test_damage_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/wal/test_restart
tests_unit_wal_test_restart_SOURCES = tests/unit/wal/test_restart.c $(wal_log_fixture)
tests_unit_wal_test_restart_CPPFLAGS = $(wal_test_cppflags)
tests_unit_wal_test_restart_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/wal/test_verdict
tests_unit_wal_test_verdict_SOURCES = tests/unit/wal/test_verdict.c $(wal_log_fixture)
tests_unit_wal_test_verdict_CPPFLAGS = $(wal_test_cppflags)
tests_unit_wal_test_verdict_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/wal/test_growth
tests_unit_wal_test_growth_SOURCES = tests/unit/wal/test_growth.c $(wal_log_fixture)
tests_unit_wal_test_growth_CPPFLAGS = $(wal_test_cppflags)
tests_unit_wal_test_growth_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/wal/test_recycle
tests_unit_wal_test_recycle_SOURCES = tests/unit/wal/test_recycle.c $(wal_log_fixture)
tests_unit_wal_test_recycle_CPPFLAGS = $(wal_test_cppflags)
tests_unit_wal_test_recycle_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/wal/test_residue
tests_unit_wal_test_residue_SOURCES = tests/unit/wal/test_residue.c $(wal_log_fixture)
tests_unit_wal_test_residue_CPPFLAGS = $(wal_test_cppflags)
tests_unit_wal_test_residue_LDADD = $(UNIT_LIBS)
