# The indexes of the storages in memory, without a plugin around them.
check_PROGRAMS += tests/unit/memory/test_arena
tests_unit_memory_test_arena_SOURCES = tests/unit/memory/test_arena.c
tests_unit_memory_test_arena_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/plugins
tests_unit_memory_test_arena_LDADD = libstoragememory.a $(UNIT_LIBS)
check_PROGRAMS += tests/unit/memory/test_hash
tests_unit_memory_test_hash_SOURCES = tests/unit/memory/test_hash.c
tests_unit_memory_test_hash_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/plugins
tests_unit_memory_test_hash_LDADD = libstoragememory.a $(UNIT_LIBS)
check_PROGRAMS += tests/unit/memory/test_order
tests_unit_memory_test_order_SOURCES = tests/unit/memory/test_order.c
tests_unit_memory_test_order_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/plugins
tests_unit_memory_test_order_LDADD = libstoragememory.a $(UNIT_LIBS)
check_PROGRAMS += tests/unit/memory/test_rwlock
tests_unit_memory_test_rwlock_SOURCES = tests/unit/memory/test_rwlock.c
tests_unit_memory_test_rwlock_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/plugins
tests_unit_memory_test_rwlock_LDADD = $(UNIT_LIBS)
check_PROGRAMS += tests/unit/memory/test_ordered
tests_unit_memory_test_ordered_SOURCES = tests/unit/memory/test_ordered.c
tests_unit_memory_test_ordered_CPPFLAGS = $(AM_CPPFLAGS)
tests_unit_memory_test_ordered_LDADD = $(UNIT_LIBS)
if PLUGIN_STORAGE_TRIE
tests_unit_memory_test_ordered_CPPFLAGS += -DHAVE_STORAGE_TRIE
endif
