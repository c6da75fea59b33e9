"""Runs each test_*.py of this directory.  A test gets a new tab and a healthy cluster.

A test fails if it leaves anything on the console.  Chromium itself logs each failed request there, so
a test that provokes some returns a pattern for them.

With TEST_FULL and PAGE_SCREENSHOTS=DIRECTORY, each view is saved there at both widths and in both themes.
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
# These cover the main views and their most important guards. The others need TEST_FULL, or must be named.
QUICK = {test_access.test_signing_in_and_out,
         test_access.test_a_token_is_created_and_revoked,
         test_access.test_a_restricted_token_sees_only_its_keys,
         test_access.test_a_weaker_token_sees_nothing_of_the_previous_one,
         test_access.test_an_edit_survives_an_expired_token,
         test_access.test_a_revoked_token_closes_a_dialog_unless_it_has_a_secret,
         test_cluster.test_the_overview_has_a_verdict_members_and_plots,
         test_cluster.test_the_slow_log_shows_paths_as_text,
         test_cluster.test_a_backup_is_downloaded_and_restored,
         test_history.test_an_earlier_value_is_compared_and_restored,
         test_keys.test_the_tree_loads_one_level_at_a_time,
         test_keys.test_a_folder_hides_its_values_until_a_switch_that_is_remembered,
         test_keys.test_changes_appear_live,
         test_keys.test_a_key_is_created_with_a_ttl_edited_and_deleted,
         test_keys.test_a_prefix_is_deleted_after_a_count,
         test_keys.test_a_lost_edit_shows_both_values,
         test_keys.test_hostile_keys_and_values_stay_text_and_survive_an_edit,
         test_layout.test_a_browser_loads_at_most_150_KB_for_all_views,
         test_layout.test_another_origin_can_neither_frame_nor_write,
         test_layout.test_a_value_does_not_run_in_the_origin_of_the_page,
         test_leases.test_a_lease_shows_its_owner_and_keys_and_is_revoked,
         test_leases.test_locks_show_holders_and_waiters_and_are_released}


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
    is_quick = not os.environ.get("TEST_FULL") and not sys.argv[1:]
    with Browser() as browser:
        plain = test_keys, test_history, test_layout, test_cluster, test_catching_up, test_archive
        secure = test_access, test_leases, test_users
        for modules, options in (plain, {}), (secure, {"tokens": True, "tls": True}):
            tests = [test for module in modules for test in tests_of(vars(module))
                     if tap.selects(test.__name__) and (test in QUICK or not is_quick)]
            if not tests:
                continue
            with Cluster(3, "lmdb", SETTINGS, **options) as cluster:
                for test in tests:
                    tap.run(run, test, browser, cluster, name=test.__name__)
    tap.finish()


main()
