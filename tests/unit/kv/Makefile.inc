check_PROGRAMS += tests/unit/kv/test_command
tests_unit_kv_test_command_SOURCES = tests/unit/kv/test_command.c
tests_unit_kv_test_command_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/kv/test_compressed
tests_unit_kv_test_compressed_SOURCES = tests/unit/kv/test_compressed.c
tests_unit_kv_test_compressed_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/kv/test_machine
tests_unit_kv_test_machine_SOURCES = tests/unit/kv/test_machine.c
tests_unit_kv_test_machine_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib
tests_unit_kv_test_machine_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/kv/test_snapshot
tests_unit_kv_test_snapshot_SOURCES = tests/unit/kv/test_snapshot.c
tests_unit_kv_test_snapshot_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib
tests_unit_kv_test_snapshot_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/kv/test_own_key
tests_unit_kv_test_own_key_SOURCES = tests/unit/kv/test_own_key.c
tests_unit_kv_test_own_key_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib
tests_unit_kv_test_own_key_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/kv/test_backup_file
tests_unit_kv_test_backup_file_SOURCES = tests/unit/kv/test_backup_file.c
tests_unit_kv_test_backup_file_LDADD = $(UNIT_LIBS)

kv_rig = tests/unit/kv/rig.c tests/unit/kv/rig.h

check_PROGRAMS += tests/unit/kv/test_model
tests_unit_kv_test_model_SOURCES = tests/unit/kv/test_model.c tests/unit/kv/model.c \
    tests/unit/kv/model.h $(kv_rig)
tests_unit_kv_test_model_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib
tests_unit_kv_test_model_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/kv/test_txn
tests_unit_kv_test_txn_SOURCES = tests/unit/kv/test_txn.c tests/unit/kv/txn_rig.h $(kv_rig)
tests_unit_kv_test_txn_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib
tests_unit_kv_test_txn_LDADD = $(UNIT_LIBS)
check_PROGRAMS += tests/unit/kv/test_value
tests_unit_kv_test_value_SOURCES = tests/unit/kv/test_value.c tests/unit/kv/txn_rig.h $(kv_rig)
tests_unit_kv_test_value_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib
tests_unit_kv_test_value_LDADD = $(UNIT_LIBS)
check_PROGRAMS += tests/unit/kv/test_yield
tests_unit_kv_test_yield_SOURCES = tests/unit/kv/test_yield.c tests/unit/kv/txn_rig.h $(kv_rig)
tests_unit_kv_test_yield_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib
tests_unit_kv_test_yield_LDADD = $(UNIT_LIBS)
check_PROGRAMS += tests/unit/kv/test_draft
tests_unit_kv_test_draft_SOURCES = tests/unit/kv/test_draft.c tests/unit/kv/txn_rig.h $(kv_rig)
tests_unit_kv_test_draft_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib
tests_unit_kv_test_draft_LDADD = $(UNIT_LIBS)
check_PROGRAMS += tests/unit/kv/test_ttl
tests_unit_kv_test_ttl_SOURCES = tests/unit/kv/test_ttl.c tests/unit/kv/txn_rig.h $(kv_rig)
tests_unit_kv_test_ttl_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib
tests_unit_kv_test_ttl_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/kv/test_restore_revision
tests_unit_kv_test_restore_revision_SOURCES = tests/unit/kv/test_restore_revision.c
tests_unit_kv_test_restore_revision_LDADD = $(CORE_LIBS) $(CMOCKA_LIBS)

check_PROGRAMS += tests/unit/kv/test_shorten
tests_unit_kv_test_shorten_SOURCES = tests/unit/kv/test_shorten.c tests/unit/kv/txn_rig.h $(kv_rig)
tests_unit_kv_test_shorten_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib
tests_unit_kv_test_shorten_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/kv/test_downtime
tests_unit_kv_test_downtime_SOURCES = tests/unit/kv/test_downtime.c tests/unit/kv/txn_rig.h $(kv_rig)
tests_unit_kv_test_downtime_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib
tests_unit_kv_test_downtime_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/kv/test_append
tests_unit_kv_test_append_SOURCES = tests/unit/kv/test_append.c tests/unit/kv/txn_rig.h $(kv_rig)
tests_unit_kv_test_append_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib
tests_unit_kv_test_append_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/kv/test_add
tests_unit_kv_test_add_SOURCES = tests/unit/kv/test_add.c tests/unit/kv/txn_rig.h $(kv_rig)
tests_unit_kv_test_add_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib
tests_unit_kv_test_add_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/kv/test_locks
tests_unit_kv_test_locks_SOURCES = tests/unit/kv/test_locks.c tests/unit/kv/txn_rig.h $(kv_rig)
tests_unit_kv_test_locks_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib
tests_unit_kv_test_locks_LDADD = $(UNIT_LIBS)
