dist_check_SCRIPTS += tests/lint/check_conf_docs.sh tests/lint/check_unit.sh
dist_check_SCRIPTS += \
    tests/lint/check_abi.sh \
    tests/lint/check_advice.sh \
    tests/lint/check_build.sh \
    tests/lint/check_format.sh tests/lint/check_frames.sh \
    tests/lint/check_guide.sh \
    tests/lint/check_includes.sh \
    tests/lint/check_languages.sh \
    tests/lint/check_links.sh tests/lint/check_log_events.sh \
    tests/lint/check_musl.sh \
    tests/lint/check_operations.sh \
    tests/lint/check_purity.sh \
    tests/lint/check_reference.sh tests/lint/check_release.sh \
    tests/lint/check_reload.sh tests/lint/check_replica.sh \
    tests/lint/check_rest_docs.sh tests/lint/check_rules.sh \
    tests/lint/check_shell.sh tests/lint/check_python.sh \
    tests/lint/check_go.sh tests/lint/check_web.sh \
    tests/lint/check_stages.sh tests/lint/check_style.sh \
    tests/lint/check_symbols.sh tests/lint/check_versions.sh \
    tests/lint/selftest.sh tests/lint/selftest_runner.sh \
    tests/lint/selftest_watchdog.sh
EXTRA_DIST += tests/lint/abi.c tests/lint/abi.xml tests/lint/lib.sh tests/lint/style_exceptions tests/rules .clang-format
# Not part of `make check`, where a newer clang-tidy would fail the build of a release. scripts/test --ci runs it.
EXTRA_DIST += tests/lint/check_tidy.sh tests/lint/eslint_node.json tests/lint/legacy_files .clang-tidy
EXTRA_DIST += tests/lint/node_modules.d.ts
