libdkvcore_a_SOURCES += \
    core/archive/backup_age.c \
    core/archive/bucket.c \
    core/archive/bucket.h \
    core/archive/catalogue.c \
    core/archive/catalogue.h \
    core/archive/extract.c \
    core/archive/extract.h \
    core/archive/format.c \
    core/archive/format.h \
    core/archive/latest.c \
    core/archive/plan.c \
    core/archive/plan.h \
    core/archive/time_search.c \
    core/archive/time_search.h \
    core/archive/store.h \
    core/archive/store/bucket.c \
    core/archive/store/bucket.h \
    core/archive/store/envelope.c \
    core/archive/store/envelope.h \
    core/archive/store/io_thread.c \
    core/archive/store/io_thread.h \
    core/archive/store/key_file.c \
    core/archive/store/key_file.h \
    core/archive/verdict.c \
    core/archive/verdict.h \
    core/archive/view.h
