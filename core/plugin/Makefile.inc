libdkvcore_a_SOURCES += core/plugin/host.c core/plugin/host.h core/plugin/loader.c \
    core/plugin/loader.h core/plugin/storage.c core/plugin/storage.h core/plugin/transport.c \
    core/plugin/filter.c \
    core/plugin/transport.h core/plugin/archive.c core/plugin/archive.h
