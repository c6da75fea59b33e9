libdkvcore_a_SOURCES += \
    core/datadir/archive_file.h core/datadir/archive_file.c \
    core/datadir/auth_mark.h core/datadir/auth_mark.c \
    core/datadir/checksum.h core/datadir/checksum.c \
    core/datadir/client_urls.h core/datadir/client_urls.c \
    core/datadir/datadir.h core/datadir/datadir.c core/datadir/files.c core/datadir/internal.h \
    core/datadir/exposure.h core/datadir/exposure.c \
    core/datadir/fs_kind.h core/datadir/fs_kind.c \
    core/datadir/identity_file.h core/datadir/identity_file.c \
    core/datadir/known_peers.h core/datadir/known_peers.c \
    core/datadir/removal.h core/datadir/removal.c \
    core/datadir/state_check.h core/datadir/state_check.c \
    core/datadir/state_file.h core/datadir/state_file.c \
    core/datadir/storage_file.h core/datadir/storage_file.c \
    core/datadir/strays.h core/datadir/strays.c \
    core/datadir/mount.h core/datadir/mount.c \
    core/datadir/ownership.h core/datadir/ownership.c
