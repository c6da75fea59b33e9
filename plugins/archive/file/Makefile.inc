if PLUGIN_ARCHIVE_FILE
plugins_PROGRAMS += plugins/archive/file/file.so
plugins_archive_file_file_so_SOURCES = plugins/archive/file/file.c plugins/archive/file/walk.c \
    plugins/archive/file/walk.h plugins/common/archive.h
plugins_archive_file_file_so_CFLAGS = $(PLUGIN_CFLAGS)
plugins_archive_file_file_so_LDFLAGS = $(PLUGIN_LINK)
endif
