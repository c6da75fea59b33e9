check_PROGRAMS += tests/unit/datadir/test_known_peers
tests_unit_datadir_test_known_peers_SOURCES = tests/unit/datadir/test_known_peers.c tests/lib/fs_mem.h
tests_unit_datadir_test_known_peers_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib
tests_unit_datadir_test_known_peers_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/datadir/test_datadir
tests_unit_datadir_test_datadir_SOURCES = tests/unit/datadir/test_datadir.c
tests_unit_datadir_test_datadir_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib
tests_unit_datadir_test_datadir_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/datadir/test_state_file
tests_unit_datadir_test_state_file_SOURCES = tests/unit/datadir/test_state_file.c
tests_unit_datadir_test_state_file_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib
tests_unit_datadir_test_state_file_LDADD = $(UNIT_LIBS)
