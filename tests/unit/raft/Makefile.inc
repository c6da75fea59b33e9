RAFT_SIM_SOURCES = tests/unit/raft/cores/world.h
RAFT_LONE_SOURCES = tests/unit/raft/lone.h
RAFT_TEST_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)

check_PROGRAMS += tests/unit/raft/test_quorum tests/unit/raft/test_election \
    tests/unit/raft/test_timing \
    tests/unit/raft/test_append tests/unit/raft/test_replication tests/unit/raft/test_install \
    tests/unit/raft/test_read_index tests/unit/raft/test_transfer tests/unit/raft/test_recovery \
    tests/unit/raft/test_cluster \
    tests/unit/raft/test_random
tests_unit_raft_test_quorum_SOURCES = tests/unit/raft/test_quorum.c
tests_unit_raft_test_quorum_CPPFLAGS = $(RAFT_TEST_CPPFLAGS)
tests_unit_raft_test_quorum_LDADD = $(UNIT_LIBS)
tests_unit_raft_test_election_SOURCES = tests/unit/raft/test_election.c $(RAFT_LONE_SOURCES)
tests_unit_raft_test_election_CPPFLAGS = $(RAFT_TEST_CPPFLAGS)
tests_unit_raft_test_election_LDADD = $(UNIT_LIBS)
tests_unit_raft_test_append_SOURCES = tests/unit/raft/test_append.c $(RAFT_LONE_SOURCES)
tests_unit_raft_test_append_CPPFLAGS = $(RAFT_TEST_CPPFLAGS)
tests_unit_raft_test_append_LDADD = $(UNIT_LIBS)
tests_unit_raft_test_replication_SOURCES = tests/unit/raft/test_replication.c $(RAFT_LONE_SOURCES)
tests_unit_raft_test_replication_CPPFLAGS = $(RAFT_TEST_CPPFLAGS)
tests_unit_raft_test_replication_LDADD = $(UNIT_LIBS)
check_PROGRAMS += tests/unit/raft/test_members
tests_unit_raft_test_members_SOURCES = tests/unit/raft/test_members.c $(RAFT_LONE_SOURCES)
tests_unit_raft_test_members_CPPFLAGS = $(RAFT_TEST_CPPFLAGS)
tests_unit_raft_test_members_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/raft/test_batch
tests_unit_raft_test_batch_SOURCES = tests/unit/raft/test_batch.c $(RAFT_LONE_SOURCES)
tests_unit_raft_test_batch_CPPFLAGS = $(RAFT_TEST_CPPFLAGS)
tests_unit_raft_test_batch_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/raft/test_lease
tests_unit_raft_test_lease_SOURCES = tests/unit/raft/test_lease.c $(RAFT_LONE_SOURCES)
tests_unit_raft_test_lease_CPPFLAGS = $(RAFT_TEST_CPPFLAGS)
tests_unit_raft_test_lease_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/raft/test_change
tests_unit_raft_test_change_SOURCES = tests/unit/raft/test_change.c $(RAFT_LONE_SOURCES)
tests_unit_raft_test_change_CPPFLAGS = $(RAFT_TEST_CPPFLAGS)
tests_unit_raft_test_change_LDADD = $(UNIT_LIBS)
tests_unit_raft_test_timing_SOURCES = tests/unit/raft/test_timing.c $(RAFT_LONE_SOURCES)
tests_unit_raft_test_timing_CPPFLAGS = $(RAFT_TEST_CPPFLAGS)
tests_unit_raft_test_timing_LDADD = $(UNIT_LIBS)

tests_unit_raft_test_install_SOURCES = tests/unit/raft/test_install.c $(RAFT_LONE_SOURCES)
tests_unit_raft_test_install_CPPFLAGS = $(RAFT_TEST_CPPFLAGS)
tests_unit_raft_test_install_LDADD = $(UNIT_LIBS)
tests_unit_raft_test_read_index_SOURCES = tests/unit/raft/test_read_index.c $(RAFT_LONE_SOURCES)
tests_unit_raft_test_read_index_CPPFLAGS = $(RAFT_TEST_CPPFLAGS)
tests_unit_raft_test_read_index_LDADD = $(UNIT_LIBS)
tests_unit_raft_test_transfer_SOURCES = tests/unit/raft/test_transfer.c $(RAFT_LONE_SOURCES)
tests_unit_raft_test_transfer_CPPFLAGS = $(RAFT_TEST_CPPFLAGS)
tests_unit_raft_test_transfer_LDADD = $(UNIT_LIBS)
tests_unit_raft_test_recovery_SOURCES = tests/unit/raft/test_recovery.c $(RAFT_LONE_SOURCES)
tests_unit_raft_test_recovery_CPPFLAGS = $(RAFT_TEST_CPPFLAGS)
tests_unit_raft_test_recovery_LDADD = $(UNIT_LIBS)
tests_unit_raft_test_cluster_SOURCES = tests/unit/raft/test_cluster.c $(RAFT_SIM_SOURCES)
tests_unit_raft_test_cluster_CPPFLAGS = $(RAFT_TEST_CPPFLAGS)
tests_unit_raft_test_cluster_LDADD = $(UNIT_LIBS)
tests_unit_raft_test_random_SOURCES = tests/unit/raft/test_random.c $(RAFT_SIM_SOURCES)
tests_unit_raft_test_random_CPPFLAGS = $(RAFT_TEST_CPPFLAGS)
tests_unit_raft_test_random_LDADD = $(UNIT_LIBS)
