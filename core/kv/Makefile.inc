libdkvcore_a_SOURCES += \
    core/kv/changes.h core/kv/lease.h core/kv/receipt.h core/kv/timer.h core/kv/txn.h core/kv/txn_run.h \
    core/kv/check.h core/kv/check.c \
    core/kv/command.h core/kv/command.c \
    core/kv/machine.h core/kv/machine_private.h core/kv/machine.c core/kv/machine_state.c \
    core/kv/overlay.h core/kv/overlay.c \
    core/kv/reader.h core/kv/reader.c \
    core/kv/record.h core/kv/record.c \
    core/kv/state.h core/kv/state.c \
    core/kv/snapshot.h core/kv/snapshot_format.h core/kv/snapshot_load.c core/kv/snapshot_save.c \
    core/kv/snapshot_patch.h core/kv/snapshot_patch.c core/kv/snapshot_salvage.c
