# What the page needs of the API, without a browser.
dist_check_SCRIPTS += tests/integration/browsers.sh tests/integration/separator.sh tests/integration/openapi.sh
EXTRA_DIST += tests/integration/nodes.sh tests/integration/nodes.py tests/integration/separator.py \
    tests/integration/openapi.py
noinst_PROGRAMS += tests/integration/routes
tests_integration_routes_SOURCES = tests/integration/routes.c
tests_integration_routes_LDADD = $(CORE_LIBS)
