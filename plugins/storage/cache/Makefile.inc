nobase_dist_doc_DATA += plugins/storage/cache/README.md

if PLUGIN_STORAGE_CACHE
plugins_PROGRAMS += plugins/storage/cache/cache.so
plugins_storage_cache_cache_so_SOURCES = plugins/storage/cache/cache.c \
    plugins/storage/cache/policy.c plugins/storage/cache/policy.h plugins/storage/cache/read.c \
    plugins/storage/cache/shard.c plugins/storage/cache/shard.h plugins/storage/cache/store.h \
    plugins/storage/cache/write.c
plugins_storage_cache_cache_so_CFLAGS = $(PLUGIN_CFLAGS)
plugins_storage_cache_cache_so_LDFLAGS = $(PLUGIN_LINK)
plugins_storage_cache_cache_so_LDADD = -lpthread
endif
