libdkvcore_a_SOURCES += \
    core/wal/wal.h core/wal/wal.c core/wal/internal.h \
    core/wal/base.c \
    core/wal/check.c core/wal/inspect.h \
    core/wal/compact.c \
    core/wal/format.h core/wal/format.c \
    core/wal/growth.c \
    core/wal/holes.c \
    core/wal/job.c \
    core/wal/loss.c \
    core/wal/open.c \
    core/wal/purge.c core/wal/read.c \
    core/wal/recover.c \
    core/wal/recycle.c \
    core/wal/renew.c \
    core/wal/residue.h core/wal/residue.c \
    core/wal/scan.h core/wal/scan.c \
    core/wal/skip.c \
    core/wal/spare.c \
    core/wal/view.h core/wal/view.c \
    core/wal/vote.h core/wal/vote.c
