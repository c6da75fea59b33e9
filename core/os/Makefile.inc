libdkvcore_a_SOURCES += \
    core/os/addresses.c \
    core/os/addresses.h \
    core/os/backup_publish.c \
    core/os/backup_publish.h \
    core/os/cgroup.c \
    core/os/cgroup.h \
    core/os/core_dumps.c \
    core/os/core_dumps.h \
    core/os/descriptors.c \
    core/os/descriptors.h \
    core/os/disk_space.c \
    core/os/disk_space.h \
    core/os/first_token.c \
    core/os/first_token.h \
    core/os/free_memory.c \
    core/os/free_memory.h \
    core/os/jwt_file.c \
    core/os/jwt_file.h \
    core/os/notify.c \
    core/os/notify.h \
    core/os/system_stats.c \
    core/os/system_stats.h
