nobase_dist_doc_DATA += plugins/storage/trie/README.md

if PLUGIN_STORAGE_TRIE
plugins_PROGRAMS += plugins/storage/trie/trie.so
plugins_storage_trie_trie_so_SOURCES = plugins/storage/trie/trie.c
plugins_storage_trie_trie_so_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/plugins
plugins_storage_trie_trie_so_CFLAGS = $(PLUGIN_CFLAGS)
plugins_storage_trie_trie_so_LDFLAGS = $(PLUGIN_LINK)
plugins_storage_trie_trie_so_LDADD = libstoragememory.a $(LIBEVENT_LIBS) -lpthread
endif
