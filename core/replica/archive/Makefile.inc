libdkvcore_a_SOURCES += \
    core/replica/archive_view.h \
    core/replica/archive/api.h \
    core/replica/archive/base.c \
    core/replica/archive/bucket.c \
    core/replica/archive/bucket.h \
    core/replica/archive/catalogue.c \
    core/replica/archive/catalogue.h \
    core/replica/archive/extract.c \
    core/replica/archive/extract.h \
    core/replica/archive/flush.c \
    core/replica/archive/format.c \
    core/replica/archive/format.h \
    core/replica/archive/founding.c \
    core/replica/archive/frames.c \
    core/replica/archive/host.h \
    core/replica/archive/plan.c \
    core/replica/archive/plan.h \
    core/replica/archive/retention.c \
    core/replica/archive/segment.c \
    core/replica/archive/stamps.c \
    core/replica/archive/state.c \
    core/replica/archive/state.h \
    core/replica/archive/stop.h \
    core/replica/archive/store.h \
    core/replica/archive/survey.c \
    core/replica/archive/writer.c
