libdkvcore_a_SOURCES += \
    core/kv/append.h core/kv/append.c \
    core/kv/changes.h core/kv/changes_draft.h core/kv/changes.c \
    core/kv/check.h core/kv/check.c \
    core/kv/command.h core/kv/command.c \
    core/kv/compressed.h core/kv/compressed.c \
    core/kv/downtime.h core/kv/downtime.c \
    core/kv/value.h core/kv/value.c core/kv/versions.h \
    core/kv/trailer.h core/kv/trailer.c \
    core/kv/log_time.h core/kv/log_time.c \
    core/kv/lease.h core/kv/lease.c \
    core/kv/number.h core/kv/number.c \
    core/kv/reader.h core/kv/reader.c \
    core/kv/receipt.h core/kv/receipt.c \
    core/kv/revoked.h \
    core/kv/record.h core/kv/record.c \
    core/kv/state.h core/kv/state.c \
    core/kv/timer.h core/kv/timer.c \
    core/kv/txn.h core/kv/txn.c \
    core/kv/txn_codec.c \
    core/kv/txn_locks.c core/kv/txn_pass.c core/kv/txn_run_private.h \
    core/kv/txn_run.h core/kv/txn_run.c core/kv/txn_effects.c
libdkvcore_a_SOURCES += \
    core/kv/files/backup.h \
    core/kv/files/backup_format.h \
    core/kv/files/backup_io.h core/kv/files/backup_io.c \
    core/kv/files/backup_read.c \
    core/kv/files/backup_write.c \
    core/kv/files/footprint.h plugins/common/space.h \
    core/kv/progress.h core/kv/rewrite.h core/kv/rewrite.c \
    core/kv/files/kept_lock.h core/kv/files/kept_lock.c \
    core/kv/files/restore.h core/kv/files/restore.c \
    core/kv/files/salvage.h core/kv/files/salvage.c \
    core/kv/files/salvage_doubts.h core/kv/files/salvage_doubts.c \
    core/kv/files/salvage_items.h core/kv/files/salvage_items.c \
    core/kv/files/salvage_losses.h core/kv/files/salvage_losses.c \
    core/kv/files/snapshot.h \
    core/kv/files/snapshot_format.h \
    core/kv/files/snapshot_load.c \
    core/kv/files/snapshot_save.c
libdkvcore_a_SOURCES += \
    core/kv/machine/arena.h core/kv/machine/arena.c \
    core/kv/machine/lease_table.h core/kv/machine/lease_table.c \
    core/kv/machine/machine.h core/kv/machine/machine.c \
    core/kv/machine/machine_append.c \
    core/kv/machine/machine_entry.c \
    core/kv/machine/machine_expiry.c \
    core/kv/machine/machine_lease.c \
    core/kv/machine/machine_old_leases.c \
    core/kv/machine/machine_private.h \
    core/kv/machine/machine_read.c \
    core/kv/machine/machine_scan.c \
    core/kv/machine/machine_state.c \
    core/kv/machine/machine_txn.c \
    core/kv/machine/machine_write.c \
    core/kv/machine/overlay.h core/kv/machine/overlay.c
