# What several tests share, compiled once. A program takes from it what it uses.
check_LIBRARIES += libdkvtest.a
libdkvtest_a_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir) -I$(top_srcdir)/tests/lib $(XXHASH_CFLAGS)
libdkvtest_a_SOURCES = tests/lib/env_test.c tests/lib/env_test.h tests/lib/http_adopt.h \
    tests/lib/fs_mem.c tests/lib/fs_mem.h tests/lib/fs_mem_private.h tests/lib/fs_mem_faults.c \
    tests/lib/fs_mem_image.c tests/lib/fs_mem_states.c tests/lib/fs_mem_states.h \
    tests/lib/fake_store.c tests/lib/fake_store.h tests/lib/same_state.h \
    tests/sim/host.c tests/sim/host.h \
    tests/sim/host_service.c tests/sim/host_service.h tests/sim/solo.c tests/sim/solo.h \
    tests/sim/world.c tests/sim/world.h tests/sim/node.c tests/sim/net.c tests/sim/check.c \
    tests/sim/past.c tests/sim/ledger.c tests/sim/plan.c tests/sim/plan.h tests/sim/clients.c \
    tests/sim/model.c tests/sim/model.h tests/sim/model_check.c tests/sim/model_txn.c \
    tests/sim/archives.c tests/sim/archives.h tests/sim/bucket_mem.c tests/sim/bucket_mem.h \
    tests/sim/restore_clients.c tests/sim/txn_clients.c tests/sim/window.c \
    tests/sim/judged.h tests/sim/service/actors.c tests/sim/service/actors.h \
    tests/sim/service/admin.c tests/sim/service/changes.c tests/sim/service/changes.h \
    tests/sim/service/appenders.c tests/sim/service/sessions.c \
    tests/sim/service/holders.c tests/sim/service/readers.c tests/sim/service/watchers.c \
    tests/sim/undo_log.c tests/sim/undo_log.h tests/sim/slowness.c \
    tests/sim/faults.c tests/sim/partitions.c tests/sim/losses.c tests/sim/members.c \
    tests/sim/endpoint.c tests/sim/endpoint.h \
    tests/sim/greeting.c tests/sim/clusters.c tests/sim/clusters.h tests/sim/histories.c \
    tests/unit/raft/cores/world.h tests/unit/raft/cores/world.c tests/unit/raft/cores/life.c \
    tests/unit/raft/cores/net.c tests/unit/raft/cores/disk.c tests/unit/raft/cores/check.c \
    tests/unit/raft/cores/digest.c tests/unit/raft/cores/loss.c tests/unit/api/ask.c tests/unit/api/ask.h
if HAVE_CMOCKA
libdkvtest_a_SOURCES += tests/sim/replicas.c tests/sim/replicas.h tests/sim/replicas_clients.c tests/unit/raft/lone.c tests/unit/raft/lone.h \
    tests/unit/raft/vectors.c tests/unit/raft/vectors.h
endif

# Not in the library, because other tests need the real core/net.
node_fixture = tests/unit/node/node_fixture.c tests/unit/node/node_fixture.h \
    tests/unit/node/fake_net.c tests/unit/node/fake_net.h
node_fixture_ldflags = $(AM_LDFLAGS) -Wl,--wrap=datadir_fs,--wrap=datadir_path
