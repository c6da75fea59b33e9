nobase_dist_doc_DATA += plugins/storage/memory/README.md

# All but the descriptor, which the storage trie has its own of.
noinst_LIBRARIES += libstoragememory.a
libstoragememory_a_SOURCES = plugins/common/bisect.h plugins/common/storage.h \
    plugins/storage/memory/arena.c plugins/storage/memory/arena.h \
    plugins/storage/memory/entry.h plugins/storage/memory/hash.c plugins/storage/memory/hash.h \
    plugins/storage/memory/order.c plugins/storage/memory/order.h \
    plugins/storage/memory/order_node.h plugins/storage/memory/order_search.c \
    plugins/storage/memory/ordering.c plugins/storage/memory/reader.c \
    plugins/storage/memory/restore.c plugins/storage/memory/run.c \
    plugins/storage/memory/run.h plugins/storage/memory/rwlock.h plugins/storage/memory/store.c \
    plugins/storage/memory/store.h plugins/storage/memory/table.c \
    plugins/storage/memory/table.h plugins/storage/memory/view.c
libstoragememory_a_CFLAGS = $(PLUGIN_CFLAGS)

if PLUGIN_STORAGE_MEMORY
plugins_PROGRAMS += plugins/storage/memory/memory.so
plugins_storage_memory_memory_so_SOURCES = plugins/storage/memory/memory.c
plugins_storage_memory_memory_so_CFLAGS = $(PLUGIN_CFLAGS)
plugins_storage_memory_memory_so_LDFLAGS = $(PLUGIN_LINK)
plugins_storage_memory_memory_so_LDADD = libstoragememory.a $(LIBEVENT_LIBS) -lpthread
endif
