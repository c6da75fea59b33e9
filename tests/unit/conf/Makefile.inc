check_PROGRAMS += tests/unit/conf/test_units
tests_unit_conf_test_units_SOURCES = tests/unit/conf/test_units.c
tests_unit_conf_test_units_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/conf/test_suggest
tests_unit_conf_test_suggest_SOURCES = tests/unit/conf/test_suggest.c
tests_unit_conf_test_suggest_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/conf/test_parse
tests_unit_conf_test_parse_SOURCES = tests/unit/conf/test_parse.c tests/unit/conf/conf_fixture.h
tests_unit_conf_test_parse_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/conf/test_layers
tests_unit_conf_test_layers_SOURCES = tests/unit/conf/test_layers.c tests/unit/conf/conf_fixture.h
tests_unit_conf_test_layers_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/conf/test_value
tests_unit_conf_test_value_SOURCES = tests/unit/conf/test_value.c tests/unit/conf/conf_fixture.h
tests_unit_conf_test_value_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/conf/test_derive
tests_unit_conf_test_derive_SOURCES = tests/unit/conf/test_derive.c tests/unit/conf/conf_fixture.h
tests_unit_conf_test_derive_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/conf/test_options
tests_unit_conf_test_options_SOURCES = tests/unit/conf/test_options.c tests/unit/conf/conf_fixture.h
tests_unit_conf_test_options_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/conf/test_cmdline
tests_unit_conf_test_cmdline_SOURCES = tests/unit/conf/test_cmdline.c tests/unit/conf/conf_fixture.h
tests_unit_conf_test_cmdline_LDADD = $(UNIT_LIBS)
tests_unit_conf_test_cmdline_CPPFLAGS = $(AM_CPPFLAGS) -DDKV_SYSCONF_DIR='"$(sysconfdir)/dkv"'
tests/unit/conf/test_cmdline-test_cmdline.$(OBJEXT): Makefile

check_PROGRAMS += tests/unit/conf/test_print
tests_unit_conf_test_print_SOURCES = tests/unit/conf/test_print.c tests/unit/conf/conf_fixture.h
tests_unit_conf_test_print_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/conf/test_diff
tests_unit_conf_test_diff_SOURCES = tests/unit/conf/test_diff.c tests/unit/conf/conf_fixture.h
tests_unit_conf_test_diff_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/conf/test_typos
tests_unit_conf_test_typos_SOURCES = tests/unit/conf/test_typos.c tests/unit/conf/conf_fixture.h
tests_unit_conf_test_typos_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/conf/test_etcd
tests_unit_conf_test_etcd_SOURCES = tests/unit/conf/test_etcd.c tests/unit/conf/conf_fixture.h
tests_unit_conf_test_etcd_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/conf/test_memory
tests_unit_conf_test_memory_SOURCES = tests/unit/conf/test_memory.c tests/unit/conf/conf_fixture.h
tests_unit_conf_test_memory_LDADD = $(UNIT_LIBS)
