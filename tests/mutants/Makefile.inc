# Planted mistakes, each of which a test must find. `make mutants MUTANTS='5 42'` tries only these.
EXTRA_DIST += tests/mutants/run.sh tests/mutants/table tests/mutants/table.py
.PHONY: mutants
mutants:
	@MAKE='$(MAKE)' $(srcdir)/tests/mutants/run.sh $(MUTANTS)
