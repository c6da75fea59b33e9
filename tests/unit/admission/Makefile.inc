check_PROGRAMS += tests/unit/admission/test_admission
tests_unit_admission_test_admission_SOURCES = tests/unit/admission/test_admission.c
tests_unit_admission_test_admission_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_admission_test_admission_LDADD = $(UNIT_LIBS)

check_PROGRAMS += tests/unit/admission/test_probe
tests_unit_admission_test_probe_SOURCES = tests/unit/admission/test_probe.c
tests_unit_admission_test_probe_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim
tests_unit_admission_test_probe_LDADD = $(UNIT_LIBS)
