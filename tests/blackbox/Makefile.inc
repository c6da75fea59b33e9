# Real daemons, faults, and a checker for what clients were told.  The checker is a library, so that its test
# links what it links.
noinst_LIBRARIES += liblinear.a
liblinear_a_SOURCES = \
    tests/blackbox/history.h tests/blackbox/history.c tests/blackbox/history_read.c \
    tests/blackbox/linear.h tests/blackbox/linear.c tests/blackbox/window.c
liblinear_a_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests

BLACKBOX_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests
noinst_PROGRAMS += tests/blackbox/lincheck
tests_blackbox_lincheck_SOURCES = tests/blackbox/lincheck.c
tests_blackbox_lincheck_CPPFLAGS = $(BLACKBOX_CPPFLAGS)
tests_blackbox_lincheck_LDADD = liblinear.a $(CORE_LIBS)

if HAVE_CMOCKA
check_PROGRAMS += tests/blackbox/test_linear
tests_blackbox_test_linear_SOURCES = tests/blackbox/test_linear.c
tests_blackbox_test_linear_CPPFLAGS = $(BLACKBOX_CPPFLAGS)
tests_blackbox_test_linear_LDADD = liblinear.a $(UNIT_LIBS)
endif
dist_check_SCRIPTS += tests/blackbox/verdicts.sh tests/blackbox/test_status_check.py

EXTRA_PROGRAMS += tests/blackbox/clients
check_DATA += tests/blackbox/clients$(EXEEXT)
noinst_PROGRAMS += tests/blackbox/switch tests/blackbox/fault
tests_blackbox_clients_SOURCES = tests/blackbox/clients.c tests/blackbox/seed.h
tests_blackbox_clients_CPPFLAGS = $(BLACKBOX_CPPFLAGS)
tests_blackbox_clients_LDADD = $(LOAD_LIBS)
tests_blackbox_switch_SOURCES = tests/blackbox/switch.c tests/blackbox/seed.h
tests_blackbox_switch_LDADD = $(CORE_LIBS)
tests_blackbox_fault_SOURCES = tests/blackbox/fault.c

# The daemon once more, from the same library, but with sites that end or pause it.
noinst_PROGRAMS += tests/blackbox/dkvd-sites
tests_blackbox_dkvd_sites_SOURCES = $(dkvd_SOURCES) tests/blackbox/sites.c
tests_blackbox_dkvd_sites_CFLAGS = $(dkvd_CFLAGS)
tests_blackbox_dkvd_sites_LDFLAGS = $(dkvd_LDFLAGS)
tests_blackbox_dkvd_sites_LDADD = $(dkvd_LDADD)

dist_check_SCRIPTS += tests/blackbox/quick.sh
EXTRA_DIST += tests/blackbox/all.sh
EXTRA_DIST += tests/blackbox/run tests/blackbox/cluster.sh tests/blackbox/disks.sh tests/blackbox/nemeses.sh \
    tests/blackbox/nemeses_files.sh tests/blackbox/nemeses_members.sh tests/blackbox/nemeses_sites.sh \
    tests/blackbox/nemeses_memory.sh tests/blackbox/nemeses_slow.sh tests/blackbox/bad_memory.c \
    tests/blackbox/nemeses_status.sh tests/blackbox/status.sh \
    tests/blackbox/status_check.py tests/blackbox/status_clients.py \
    tests/blackbox/add_check.py tests/blackbox/add_clients.py \
    tests/blackbox/append_check.py tests/blackbox/append_clients.py \
    tests/blackbox/txn_check.py tests/blackbox/txn_clients.py tests/blackbox/grpc_clients.py
