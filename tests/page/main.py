"""Runs each test_*.py of this directory.  A test gets a new tab and a healthy cluster.

A test fails if it leaves anything on the console.  Chromium itself logs each failed request there, so
a test that provokes some returns a pattern for them.
"""
import test_access
import test_archive
import test_catching_up
import test_cluster
import test_history
import test_keys
import test_layout
from browser import Browser
from nodes import Cluster, Tap, note, tests_of

SETTINGS = "[cluster]\nvalue_max = 4MiB\n[log]\nslow_request = 1ms\n"
# A busy machine can cause an election at any time.
ELECTION = r"status of 50[34] "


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
    with Browser() as browser:
        plain = test_keys, test_history, test_layout, test_cluster, test_catching_up, test_archive
        for modules, options in (plain, {}), ((test_access,), {"tokens": True, "tls": True}):
            tests = [test for module in modules for test in tests_of(vars(module)) if tap.selects(test.__name__)]
            if not tests:
                continue
            with Cluster(3, "lmdb", SETTINGS, **options) as cluster:
                for test in tests:
                    tap.run(run, test, browser, cluster, name=test.__name__)
    tap.finish()


main()
