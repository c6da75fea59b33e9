"""Runs each test_*.py of this directory.  A test gets a new tab and a healthy cluster.

A test fails if it leaves anything on the console.  Chromium itself logs each failed request there, so
a test that provokes some returns a pattern for them.

With PAGE_SCREENSHOTS=DIRECTORY, each view is saved there at both widths and in both themes.
"""
# Chromium aborts its requests when any network interface changes, as it does when a container starts.
# needs: chromium chromedriver openssl module:selenium namespace:net-if-root
import os
import sys

import test_access
import test_archive
import test_catching_up
import test_cluster
import test_history
import test_keys
import test_layout
import test_leases
import test_users
from browser import Browser
from nodes import Cluster, Tap, note, tests_of

SETTINGS = "[cluster]\nvalue_max = 4MiB\n[log]\nslow_request = 1ms\n"
# A busy machine can cause an election at any time.
ELECTION = r"status of 50[34] "
# These run only with TEST_FULL, or when they are named.
FULL_ONLY = {*tests_of(vars(test_users)), test_access.test_a_token_is_edited,
             test_archive.test_backup_files_and_an_upload_to_the_archive,
             test_archive.test_a_listed_backup_is_downloaded_with_a_token,
             test_keys.test_invalid_json_is_pointed_at_also_in_a_later_part,
             test_access.test_a_search_stays_within_permissions,
             test_cluster.test_a_majority_has_lost_its_data,
             test_cluster.test_a_slow_member_is_in_the_headline,
             test_layout.test_a_view_that_cannot_be_loaded_says_so,
             test_leases.test_thousands_of_leases_are_paged_by_keyboard,
             test_leases.test_a_restricted_token_sees_only_its_leases_and_locks}


def run(test, browser, cluster):
    cluster.start()
    browser.reset()
    try:
        provoked = test(browser, cluster)
    except Exception:
        note(f"the page shows: {browser.texts('body')!r:.1500}\nthe console: {browser.console()!r:.1500}")
        raise
    browser.check_console(f"{ELECTION}|{provoked}" if provoked else ELECTION)


def main():
    tap = Tap()
    left_out = set() if os.environ.get("TEST_FULL") or sys.argv[1:] else FULL_ONLY
    with Browser() as browser:
        plain = test_keys, test_history, test_layout, test_cluster, test_catching_up, test_archive
        secure = test_access, test_leases, test_users
        for modules, options in (plain, {}), (secure, {"tokens": True, "tls": True}):
            tests = [test for module in modules for test in tests_of(vars(module))
                     if tap.selects(test.__name__) and test not in left_out]
            if not tests:
                continue
            with Cluster(3, "lmdb", SETTINGS, **options) as cluster:
                for test in tests:
                    tap.run(run, test, browser, cluster, name=test.__name__)
    tap.finish()


main()
