replica_world = tests/sim/replicas.h
replica_harm = tests/unit/replica/harm.h tests/unit/replica/harm.c

check_PROGRAMS += tests/unit/replica/test_replica
tests_unit_replica_test_replica_SOURCES = tests/unit/replica/test_replica.c $(replica_world)
tests_unit_replica_test_replica_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_replica_test_replica_LDADD = $(UNIT_LIBS)

replica_restores = tests/sim/restores.h tests/sim/restores.c $(replica_world)

check_PROGRAMS += tests/unit/replica/test_archive
tests_unit_replica_test_archive_SOURCES = tests/unit/replica/test_archive.c \
    tests/unit/replica/archive_world.c tests/unit/replica/archive_world.h $(replica_restores)
tests_unit_replica_test_archive_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_replica_test_archive_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/replica/test_time
tests_unit_replica_test_time_SOURCES = tests/unit/replica/test_time.c $(replica_restores)
tests_unit_replica_test_time_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_replica_test_time_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/replica/test_archive_founding
tests_unit_replica_test_archive_founding_SOURCES = tests/unit/replica/test_archive_founding.c \
    tests/unit/replica/archive_world.c tests/unit/replica/archive_world.h $(replica_restores)
tests_unit_replica_test_archive_founding_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_replica_test_archive_founding_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/replica/test_archive_unreadable
tests_unit_replica_test_archive_unreadable_SOURCES = tests/unit/replica/test_archive_unreadable.c \
    tests/unit/replica/archive_world.c tests/unit/replica/archive_world.h $(replica_restores)
tests_unit_replica_test_archive_unreadable_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_replica_test_archive_unreadable_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/replica/test_archive_verdict
tests_unit_replica_test_archive_verdict_SOURCES = tests/unit/replica/test_archive_verdict.c \
    tests/unit/replica/archive_copies.c tests/unit/replica/archive_copies.h \
    tests/unit/replica/archive_world.c tests/unit/replica/archive_world.h $(replica_restores)
tests_unit_replica_test_archive_verdict_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_replica_test_archive_verdict_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/replica/test_backup
tests_unit_replica_test_backup_SOURCES = tests/unit/replica/test_backup.c $(replica_restores)
tests_unit_replica_test_backup_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_replica_test_backup_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/replica/test_host
tests_unit_replica_test_host_SOURCES = tests/unit/replica/test_host.c $(replica_world)
tests_unit_replica_test_host_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_replica_test_host_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/replica/test_purge
tests_unit_replica_test_purge_SOURCES = tests/unit/replica/test_purge.c $(replica_world)
tests_unit_replica_test_purge_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_replica_test_purge_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/replica/test_restore
tests_unit_replica_test_restore_SOURCES = tests/unit/replica/test_restore.c $(replica_restores)
tests_unit_replica_test_restore_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_replica_test_restore_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/replica/test_restore_crashes
tests_unit_replica_test_restore_crashes_SOURCES = tests/unit/replica/test_restore_crashes.c $(replica_restores)
tests_unit_replica_test_restore_crashes_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_replica_test_restore_crashes_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/replica/test_change
tests_unit_replica_test_change_SOURCES = tests/unit/replica/test_change.c tests/unit/replica/asking.h $(replica_world)
tests_unit_replica_test_change_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_replica_test_change_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/replica/test_leases
tests_unit_replica_test_leases_SOURCES = tests/unit/replica/test_leases.c \
    tests/unit/replica/lease_clients.h $(replica_world)
tests_unit_replica_test_leases_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_replica_test_leases_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/replica/test_renewal_memory
tests_unit_replica_test_renewal_memory_SOURCES = tests/unit/replica/test_renewal_memory.c \
    tests/unit/replica/asking.h tests/unit/replica/lease_clients.h $(replica_world)
tests_unit_replica_test_renewal_memory_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_replica_test_renewal_memory_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/replica/test_timers
tests_unit_replica_test_timers_SOURCES = tests/unit/replica/test_timers.c
tests_unit_replica_test_timers_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_replica_test_timers_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/replica/test_view
tests_unit_replica_test_view_SOURCES = tests/unit/replica/test_view.c $(replica_world)
tests_unit_replica_test_view_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_replica_test_view_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/replica/test_warnings
tests_unit_replica_test_warnings_SOURCES = tests/unit/replica/test_warnings.c $(replica_world)
tests_unit_replica_test_warnings_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_replica_test_warnings_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/replica/test_addresses
tests_unit_replica_test_addresses_SOURCES = tests/unit/replica/test_addresses.c $(replica_world)
tests_unit_replica_test_addresses_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_replica_test_addresses_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/replica/test_joiners
tests_unit_replica_test_joiners_SOURCES = tests/unit/replica/test_joiners.c tests/unit/replica/asking.h $(replica_world)
tests_unit_replica_test_joiners_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_replica_test_joiners_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/replica/test_snapshots
tests_unit_replica_test_snapshots_SOURCES = tests/unit/replica/test_snapshots.c $(replica_world)
tests_unit_replica_test_snapshots_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_replica_test_snapshots_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/replica/test_repair
tests_unit_replica_test_repair_SOURCES = tests/unit/replica/test_repair.c $(replica_harm)
tests_unit_replica_test_repair_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_replica_test_repair_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/replica/test_cut
tests_unit_replica_test_cut_SOURCES = tests/unit/replica/test_cut.c $(replica_harm)
tests_unit_replica_test_cut_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_replica_test_cut_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/replica/test_snapshot_transfer
tests_unit_replica_test_snapshot_transfer_SOURCES = tests/unit/replica/test_snapshot_transfer.c $(replica_world)
tests_unit_replica_test_snapshot_transfer_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_replica_test_snapshot_transfer_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/replica/test_history_transfer
tests_unit_replica_test_history_transfer_SOURCES = tests/unit/replica/test_history_transfer.c $(replica_world)
tests_unit_replica_test_history_transfer_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_replica_test_history_transfer_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/replica/test_snapshot_repair
tests_unit_replica_test_snapshot_repair_SOURCES = tests/unit/replica/test_snapshot_repair.c $(replica_world)
tests_unit_replica_test_snapshot_repair_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_replica_test_snapshot_repair_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/replica/test_snapshot_space
tests_unit_replica_test_snapshot_space_SOURCES = tests/unit/replica/test_snapshot_space.c $(replica_world)
tests_unit_replica_test_snapshot_space_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_replica_test_snapshot_space_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/replica/test_large
tests_unit_replica_test_large_SOURCES = tests/unit/replica/test_large.c $(replica_world)
tests_unit_replica_test_large_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_replica_test_large_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/replica/test_start
tests_unit_replica_test_start_SOURCES = tests/unit/replica/test_start.c $(replica_world)
tests_unit_replica_test_start_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_replica_test_start_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/replica/test_rebuild
tests_unit_replica_test_rebuild_SOURCES = tests/unit/replica/test_rebuild.c $(replica_world)
tests_unit_replica_test_rebuild_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_replica_test_rebuild_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/replica/test_last_content
tests_unit_replica_test_last_content_SOURCES = tests/unit/replica/test_last_content.c $(replica_world)
tests_unit_replica_test_last_content_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_replica_test_last_content_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/replica/test_compare
tests_unit_replica_test_compare_SOURCES = tests/unit/replica/test_compare.c $(replica_world)
tests_unit_replica_test_compare_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_replica_test_compare_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/replica/test_full
tests_unit_replica_test_full_SOURCES = tests/unit/replica/test_full.c $(replica_world)
tests_unit_replica_test_full_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_replica_test_full_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/replica/test_slow
tests_unit_replica_test_slow_SOURCES = tests/unit/replica/test_slow.c $(replica_world)
tests_unit_replica_test_slow_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_replica_test_slow_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/replica/test_schedule
tests_unit_replica_test_schedule_SOURCES = tests/unit/replica/test_schedule.c $(replica_world)
tests_unit_replica_test_schedule_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_replica_test_schedule_LDADD = $(UNIT_LIBS)
check_PROGRAMS += tests/unit/replica/test_health
tests_unit_replica_test_health_SOURCES = tests/unit/replica/test_health.c \
    tests/unit/replica/slow_world.c tests/unit/replica/slow_world.h $(replica_world)
tests_unit_replica_test_health_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_replica_test_health_LDADD = $(UNIT_LIBS)
check_PROGRAMS += tests/unit/replica/test_placement
tests_unit_replica_test_placement_SOURCES = tests/unit/replica/test_placement.c \
    tests/unit/replica/slow_world.c tests/unit/replica/slow_world.h $(replica_world)
tests_unit_replica_test_placement_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_replica_test_placement_LDADD = $(UNIT_LIBS)
check_PROGRAMS += tests/unit/replica/test_stuck
tests_unit_replica_test_stuck_SOURCES = tests/unit/replica/test_stuck.c $(replica_world)
tests_unit_replica_test_stuck_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_replica_test_stuck_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/replica/test_upgrade
tests_unit_replica_test_upgrade_SOURCES = tests/unit/replica/test_upgrade.c $(replica_world)
tests_unit_replica_test_upgrade_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_replica_test_upgrade_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/replica/test_members
tests_unit_replica_test_members_SOURCES = tests/unit/replica/test_members.c $(replica_world)
tests_unit_replica_test_members_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_replica_test_members_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/replica/test_alone
tests_unit_replica_test_alone_SOURCES = tests/unit/replica/test_alone.c $(replica_world)
tests_unit_replica_test_alone_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_replica_test_alone_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/replica/test_old_copy
tests_unit_replica_test_old_copy_SOURCES = tests/unit/replica/test_old_copy.c $(replica_world)
tests_unit_replica_test_old_copy_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_replica_test_old_copy_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/replica/test_flow
tests_unit_replica_test_flow_SOURCES = tests/unit/replica/test_flow.c $(replica_world)
tests_unit_replica_test_flow_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_replica_test_flow_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/replica/test_forward
tests_unit_replica_test_forward_SOURCES = tests/unit/replica/test_forward.c $(replica_world)
tests_unit_replica_test_forward_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_replica_test_forward_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/replica/test_tokens
tests_unit_replica_test_tokens_SOURCES = tests/unit/replica/test_tokens.c $(replica_world)
tests_unit_replica_test_tokens_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_replica_test_tokens_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/replica/test_lost
tests_unit_replica_test_lost_SOURCES = tests/unit/replica/test_lost.c $(replica_world)
tests_unit_replica_test_lost_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_replica_test_lost_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/replica/test_wire
tests_unit_replica_test_wire_SOURCES = tests/unit/replica/test_wire.c
tests_unit_replica_test_wire_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/replica/test_frames
tests_unit_replica_test_frames_SOURCES = tests/unit/replica/test_frames.c $(replica_world)
tests_unit_replica_test_frames_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_replica_test_frames_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/replica/test_publish
tests_unit_replica_test_publish_SOURCES = tests/unit/replica/test_publish.c $(replica_world)
tests_unit_replica_test_publish_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_replica_test_publish_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/replica/test_old_frames
tests_unit_replica_test_old_frames_SOURCES = tests/unit/replica/test_old_frames.c \
    tests/unit/replica/archive_world.c tests/unit/replica/archive_world.h $(replica_restores)
tests_unit_replica_test_old_frames_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_replica_test_old_frames_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/replica/test_crash_images
tests_unit_replica_test_crash_images_SOURCES = tests/unit/replica/test_crash_images.c \
    tests/unit/replica/witness.c tests/unit/replica/witness.h $(replica_world)
tests_unit_replica_test_crash_images_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_replica_test_crash_images_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/replica/test_bit_flips
tests_unit_replica_test_bit_flips_SOURCES = tests/unit/replica/test_bit_flips.c $(replica_harm) $(replica_world)
tests_unit_replica_test_bit_flips_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_replica_test_bit_flips_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/replica/test_snapshot_folder
tests_unit_replica_test_snapshot_folder_SOURCES = tests/unit/replica/test_snapshot_folder.c
tests_unit_replica_test_snapshot_folder_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_replica_test_snapshot_folder_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/replica/test_history
tests_unit_replica_test_history_SOURCES = tests/unit/replica/test_history.c
tests_unit_replica_test_history_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/replica/test_history_disk
tests_unit_replica_test_history_disk_SOURCES = tests/unit/replica/test_history_disk.c \
    tests/unit/replica/history_disk_fixture.h
tests_unit_replica_test_history_disk_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib
tests_unit_replica_test_history_disk_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/replica/test_history_values
tests_unit_replica_test_history_values_SOURCES = tests/unit/replica/test_history_values.c \
    tests/unit/replica/history_disk_fixture.h
tests_unit_replica_test_history_values_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib
tests_unit_replica_test_history_values_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/replica/test_identity
tests_unit_replica_test_identity_SOURCES = tests/unit/replica/test_identity.c $(replica_world)
tests_unit_replica_test_identity_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_replica_test_identity_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/replica/test_identity_formats
tests_unit_replica_test_identity_formats_SOURCES = tests/unit/replica/test_identity_formats.c
tests_unit_replica_test_identity_formats_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib
tests_unit_replica_test_identity_formats_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/replica/test_founding
tests_unit_replica_test_founding_SOURCES = tests/unit/replica/test_founding.c $(replica_restores)
tests_unit_replica_test_founding_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_replica_test_founding_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/replica/test_etcd
tests_unit_replica_test_etcd_SOURCES = tests/unit/replica/test_etcd.c $(replica_restores)
tests_unit_replica_test_etcd_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_replica_test_etcd_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/replica/test_downtime
tests_unit_replica_test_downtime_SOURCES = tests/unit/replica/test_downtime.c \
    tests/unit/replica/downtime_fixture.h tests/unit/replica/lease_clients.h $(replica_world)
tests_unit_replica_test_downtime_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_replica_test_downtime_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/replica/test_downtime_requests
tests_unit_replica_test_downtime_requests_SOURCES = tests/unit/replica/test_downtime_requests.c \
    tests/unit/replica/downtime_fixture.h tests/unit/replica/lease_clients.h $(replica_restores)
tests_unit_replica_test_downtime_requests_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_replica_test_downtime_requests_LDADD = $(UNIT_LIBS)
