libdkvcore_a_SOURCES += \
    core/tools/archive_check.c \
    core/tools/archive_extract.c \
    core/tools/archive_list.c \
    core/tools/archive_prune.c \
    core/tools/archive_read.h \
    core/tools/check_config.c \
    core/tools/check_recovery.c \
    core/tools/check_recovery.h \
    core/tools/commands.h \
    core/tools/found_storage.c \
    core/tools/health_probe.c \
    core/tools/recover_alone.c \
    core/tools/running_node.c \
    core/tools/running_node.h
