LOG_DRIVER = env AM_TAP_AWK='$(AWK)' $(SHELL) $(top_srcdir)/tests/driver.sh
SH_LOG_DRIVER = $(LOG_DRIVER)
PY_LOG_DRIVER = $(LOG_DRIVER)
SH_LOG_COMPILER = $(top_srcdir)/tests/watchdog.sh
LOG_COMPILER = $(SH_LOG_COMPILER) $(SHELL) $(top_srcdir)/tests/tap_skip.sh
PY_LOG_COMPILER = $(SH_LOG_COMPILER) $(top_srcdir)/tests/python.sh
EXTRA_DIST += tests/driver.sh tests/python.sh tests/tap_skip.sh tests/tsan.supp tests/watchdog.sh
TEST_EXTENSIONS = .sh .py
AM_TESTS_ENVIRONMENT = umask 022; CMOCKA_MESSAGE_OUTPUT=TAP; export CMOCKA_MESSAGE_OUTPUT; \
    DKV_PLUGIN_PATH='$(abs_builddir)/tests/plugindir'; export DKV_PLUGIN_PATH; \
    DKV_SRCDIR='$(abs_top_srcdir)'; export DKV_SRCDIR; \
    DKV_BUILDDIR='$(abs_builddir)'; export DKV_BUILDDIR;

# Unit tests, one program for each tested file: tests/unit/<folder>/test_<file>.c
UNIT_LIBS = libdkvtest.a $(CORE_LIBS) $(CMOCKA_LIBS)
include tests/lib/Makefile.inc
if HAVE_CMOCKA
include tests/unit/base/Makefile.inc
include tests/unit/conf/Makefile.inc
include tests/unit/raft/Makefile.inc
include tests/unit/wal/Makefile.inc
include tests/unit/plugin/Makefile.inc
include tests/unit/memory/Makefile.inc
include tests/unit/kv/Makefile.inc
include tests/unit/access/Makefile.inc
include tests/unit/net/Makefile.inc
include tests/unit/overload/Makefile.inc
include tests/unit/http/Makefile.inc
include tests/unit/service/Makefile.inc
include tests/unit/api/Makefile.inc
include tests/unit/replica/Makefile.inc
include tests/unit/datadir/Makefile.inc
include tests/unit/admission/Makefile.inc
include tests/unit/node/Makefile.inc
include tests/unit/cli/Makefile.inc
include tests/plugins/Makefile.inc
endif
include tests/conformance/Makefile.inc
include tests/sim/Makefile.inc
include tests/mutants/Makefile.inc
include tests/integration/Makefile.inc
include tests/fuzz/Makefile.inc
include tests/bench/Makefile.inc
include tests/blackbox/Makefile.inc
include tests/bench/etcd/Makefile.inc
include tests/etcd/Makefile.inc
include tests/etcd/clients/Makefile.inc
include tests/ordinary/Makefile.inc
include tests/kubernetes/Makefile.inc
include tests/page/Makefile.inc
include tests/platforms/Makefile.inc
include tests/lint/Makefile.inc
# The scripts take longest, so they begin first.
TESTS += $(dist_check_SCRIPTS) $(check_PROGRAMS)

# Every plugin, installed or test-only, linked into one folder, as an installation would have it: not
# writable by a group either, which umask 0002 makes of every file.
check_DATA += tests/plugindir/.stamp
extra_without_bench = $(EXTRA_PROGRAMS:tests/bench/%=)
test_plugins = $(extra_without_bench:tests/blackbox/%=)
tests/plugindir/.stamp: $(plugins_PROGRAMS) $(test_plugins)
	$(AM_V_GEN)$(MKDIR_P) tests/plugindir && for so in $(plugins_PROGRAMS) $(test_plugins); do \
	  chmod go-w $$so && $(LN_S) -f $(abs_builddir)/$$so tests/plugindir/ || exit 1; done && \
	  chmod go-w tests/plugindir && touch $@

# `make unit T=replica/test_change` builds and runs tests/unit/replica/test_change, and links no other test.
.PHONY: unit
if HAVE_CMOCKA
unit: tests/unit/$(T)
	@test -f 'tests/unit/$(T)' || { echo 'usage: make unit T=DIRECTORY/test_NAME, as in tests/unit' >&2; exit 64; }
	@! grep -q -w -e plugin_folder -e cache_fixture '$(srcdir)/tests/unit/$(T).c' || \
	  $(MAKE) $(AM_MAKEFLAGS) -s tests/plugindir/.stamp
	@$(AM_TESTS_ENVIRONMENT) unset CMOCKA_MESSAGE_OUTPUT; log='tests/unit/$(T).log'; \
	  'tests/unit/$(T)' >"$$log" 2>&1; rc=$$?; grep -a -v '^[0-9-]*T[0-9:.]*Z ' "$$log"; \
	  [ $$rc = 0 ] || echo "the output with the nodes' log lines is in $$PWD/$$log"; exit $$rc
else
unit:
	@echo 'unit tests need cmocka: install libcmocka-dev, and run configure again' >&2; exit 1
endif

CLEANFILES += $(EXTRA_PROGRAMS)
clean-local:
	-rm -rf tests/plugindir
