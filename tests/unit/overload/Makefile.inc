check_PROGRAMS += tests/unit/overload/test_decision
tests_unit_overload_test_decision_SOURCES = tests/unit/overload/test_decision.c
tests_unit_overload_test_decision_LDADD = $(UNIT_LIBS)
check_PROGRAMS += tests/unit/overload/test_pool
tests_unit_overload_test_pool_SOURCES = tests/unit/overload/test_pool.c
tests_unit_overload_test_pool_LDADD = $(UNIT_LIBS)
