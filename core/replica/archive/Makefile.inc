libdkvcore_a_SOURCES += \
    core/replica/archive_view.h \
    core/replica/archive/host.h \
    core/replica/archive/store.h
