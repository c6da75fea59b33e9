libdkvcore_a_SOURCES += \
    core/bucket/bucket.h core/bucket/bucket.c \
    core/bucket/envelope.h core/bucket/envelope.c \
    core/bucket/io_thread.h core/bucket/io_thread.c \
    core/bucket/key_file.h core/bucket/key_file.c
