check_PROGRAMS += tests/unit/node/test_identity
tests_unit_node_test_identity_SOURCES = tests/unit/node/test_identity.c
tests_unit_node_test_identity_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/node/test_daemon_env
tests_unit_node_test_daemon_env_SOURCES = tests/unit/node/test_daemon_env.c
tests_unit_node_test_daemon_env_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/node/test_peers
tests_unit_node_test_peers_SOURCES = tests/unit/node/test_peers.c $(node_fixture)
tests_unit_node_test_peers_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib
tests_unit_node_test_peers_LDFLAGS = $(node_fixture_ldflags)
tests_unit_node_test_peers_LDADD = libdkvtest.a $(DAEMON_LIBS) $(CMOCKA_LIBS)

check_PROGRAMS += tests/unit/node/test_restore_room
tests_unit_node_test_restore_room_SOURCES = tests/unit/node/test_restore_room.c
tests_unit_node_test_restore_room_LDADD = $(DAEMON_LIBS) $(CMOCKA_LIBS)

check_PROGRAMS += tests/unit/node/test_cold_reads
tests_unit_node_test_cold_reads_SOURCES = tests/unit/node/test_cold_reads.c
tests_unit_node_test_cold_reads_LDADD = $(UNIT_LIBS)
check_PROGRAMS += tests/unit/node/test_memory_sample
tests_unit_node_test_memory_sample_SOURCES = tests/unit/node/test_memory_sample.c
tests_unit_node_test_memory_sample_LDADD = $(UNIT_LIBS)
