libdkvcore_a_SOURCES += \
    core/kv/backup.h core/kv/backup_format.h core/kv/backup_read.c core/kv/backup_write.c \
    core/kv/backup_io.h core/kv/backup_io.c core/kv/restore.h core/kv/restore.c \
    core/kv/arena.h core/kv/arena.c core/kv/table.h core/kv/table.c \
    core/kv/changes.h core/kv/changes.c \
    core/kv/lease.h core/kv/lease.c core/kv/lease_table.h core/kv/lease_table.c \
    core/kv/receipt.h core/kv/receipt.c core/kv/timer.h core/kv/timer.c \
    core/kv/txn.h core/kv/txn.c core/kv/txn_codec.c core/kv/txn_run.h core/kv/txn_run.c \
    core/kv/check.h core/kv/check.c \
    core/kv/command.h core/kv/command.c \
    core/kv/machine.h core/kv/machine_private.h core/kv/machine.c core/kv/machine_state.c \
    core/kv/machine_entry.c core/kv/machine_read.c core/kv/machine_scan.c \
    core/kv/machine_txn.c core/kv/machine_write.c \
    core/kv/overlay.h core/kv/overlay.c \
    core/kv/reader.h core/kv/reader.c \
    core/kv/record.h core/kv/record.c \
    core/kv/state.h core/kv/state.c \
    core/kv/snapshot.h core/kv/snapshot_format.h core/kv/snapshot_load.c core/kv/snapshot_save.c \
    core/kv/snapshot_patch.h core/kv/snapshot_patch.c core/kv/snapshot_salvage.c
