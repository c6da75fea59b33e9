# dkv-sim and its plans. It is built for `make check`; `make tests/sim/dkv-sim` builds it alone.
EXTRA_PROGRAMS += tests/sim/dkv-sim
check_DATA += tests/sim/dkv-sim$(EXEEXT)
CLEANFILES += tests/sim/dkv-sim$(EXEEXT)
tests_sim_dkv_sim_SOURCES = tests/sim/main.c tests/sim/run.c tests/sim/run.h tests/sim/shrink.c \
    tests/sim/make_plan.c tests/sim/make_plan.h tests/sim/make_plan_ttls.c
tests_sim_dkv_sim_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/tests/lib
tests_sim_dkv_sim_LDADD = libdkvtest.a $(CORE_LIBS)
dist_check_SCRIPTS += tests/sim/simulate.sh
EXTRA_DIST += tests/sim/README.md tests/sim/regress tests/sim/full.sh
