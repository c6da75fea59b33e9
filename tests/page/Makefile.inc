# What the page needs of the API, without a browser.
dist_check_SCRIPTS += tests/integration/rest/browsers.sh tests/integration/rest/separator.py tests/integration/rest/openapi.py
EXTRA_DIST += tests/integration/harness/nodes.py
noinst_PROGRAMS += tests/integration/rest/routes
tests_integration_rest_routes_SOURCES = tests/integration/rest/routes.c
tests_integration_rest_routes_LDADD = $(CORE_LIBS)

# Not part of `make check`, because it needs a browser. scripts/test --ci runs it.
EXTRA_DIST += tests/page/main.py tests/page/browser.py tests/page/test_access.py tests/page/test_catching_up.py \
    tests/page/test_cluster.py tests/page/test_keys.py tests/page/test_layout.py tests/page/test_archive.py \
    tests/page/test_history.py tests/page/test_leases.py tests/page/test_users.py tests/page/screenshots.py

dist_check_SCRIPTS += tests/page/verdicts.py
EXTRA_DIST += tests/page/verdicts.json
noinst_PROGRAMS += tests/page/report
tests_page_report_SOURCES = tests/page/report.c
tests_page_report_CPPFLAGS = $(cli_cppflags)
tests_page_report_LDADD = $(CLI_LIBS)
