check_PROGRAMS += tests/unit/access/test_rule tests/unit/access/test_table tests/unit/access/test_guard
tests_unit_access_test_rule_SOURCES = tests/unit/access/test_rule.c
tests_unit_access_test_rule_LDADD = $(UNIT_LIBS)
tests_unit_access_test_table_SOURCES = tests/unit/access/test_table.c
tests_unit_access_test_table_LDADD = $(UNIT_LIBS)
tests_unit_access_test_guard_SOURCES = tests/unit/access/test_guard.c
tests_unit_access_test_guard_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/access/test_trust
tests_unit_access_test_trust_SOURCES = tests/unit/access/test_trust.c
tests_unit_access_test_trust_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/access/test_typo
tests_unit_access_test_typo_SOURCES = tests/unit/access/test_typo.c
tests_unit_access_test_typo_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/access/test_meters
tests_unit_access_test_meters_SOURCES = tests/unit/access/test_meters.c
tests_unit_access_test_meters_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/access/test_document
tests_unit_access_test_document_SOURCES = tests/unit/access/test_document.c
tests_unit_access_test_document_LDADD = $(UNIT_LIBS)
