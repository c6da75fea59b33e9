"""The earlier values of a key, and the deleted keys of a folder."""
import os
import subprocess

from nodes import PATIENCE_S, Cluster, equal, wait_for
from test_keys import MARKUP, b64, stored, transact
from test_layout import check_layout

LINES = """const range = document.createRange(), element = document.querySelector(arguments[0]);
    range.selectNodeContents(document.createTreeWalker(element, NodeFilter.SHOW_TEXT).nextNode());
    return range.getClientRects().length"""


def test_an_earlier_value_is_compared_and_restored(browser, cluster):
    node = cluster.nodes[0]
    values = [b'{"image":"shop:%d","port":80,"replicas":%d}' % (n, n + 1) for n in (1, 2, 3)]
    for value in values:
        node.put("past/config", value)
    browser.open_key(node, "past/config")
    browser.click("#history summary")
    browser.expect("#diff ins", "shop:2")
    browser.click("#versions tr:nth-child(2) button")
    browser.expect("#earlier-value", "shop:1")
    equal(browser.texts("#diff del"), ['  "image": "shop:3",', '  "replicas": 4'])
    equal(browser.texts("#diff ins"), ['  "image": "shop:1",', '  "replicas": 2'])
    equal(browser.texts("#versions th")[:3], ["Revision", "Until", "Replaced by"])
    check_layout(browser, "history")
    browser.click("#restore-value")
    node.put("past/config", "meanwhile\n" * 100000)
    browser.confirm("Restore this value?")
    browser.expect("#dialog-error", "has changed meanwhile")
    browser.click("#dialog-cancel")
    browser.expect("#history", "Only the first differences")
    browser.expect("#versions tr:nth-child(3)")
    browser.click("#restore-value")
    browser.confirm("Restore this value?")
    browser.expect("#history", "It equals the present value")
    equal(node.get("past/config"), values[0])


def test_a_long_revision_stays_on_one_line_and_suits_dkvctl(browser, _):
    def dkvctl(*arguments):
        command = [os.environ["TEST_DKVCTL"], "--endpoints", node.url, f"--timeout={PATIENCE_S}s", *arguments]
        return subprocess.check_output(command, stdin=subprocess.DEVNULL, text=True)

    def copy(selector):
        browser.expect(selector)
        for width in 360, 800, 1200, 1440:
            browser.resize(width)
            equal((width, browser.script(LINES, selector)), (width, 1))
        check_layout(browser, "revision-" + selector.split()[0][1:])
        return browser.expect(selector)

    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        # After a restore, revisions continue from a number that the clock gives.
        dkvctl("snapshot", "save", cluster.directory + "/backup")
        dkvctl("snapshot", "restore", "--yes", cluster.directory + "/backup")
        for value in "first", "second":
            node.put("key", value)
        browser.open(node, "keys/key?history")
        earlier, present = copy("#versions td"), copy("#key-revision")
        equal([dkvctl("get", "--revision", revision, "key") for revision in (earlier, present)], ["first", "second"])
        assert len(present) > 12, present
        browser.open(node)
        equal(dkvctl("get", "--revision", copy("#revision"), "key"), "second")
        browser.check_console()
        browser.reset()


def test_a_folder_shows_and_restores_deleted_keys(browser, cluster):
    node = cluster.nodes[0]
    key, value = b"gone/\x01\xff" + MARKUP, b"\xff\r\n" + MARKUP
    transact(node, {"put": {"key_b64": b64(key), "value_b64": b64(value)}}, {"put": {"key": "gone/back", "value": ""}},
             {"put": {"key": "gone/session", "value": "cart", "ttl": "1h"}})
    transact(node, {"delete": {"prefix": "gone/"}})
    node.put("gone/back", "again")
    browser.open(node, "keys/gone/")
    browser.click("#deleted summary")
    browser.expect("#deleted-keys")
    equal(browser.texts("#deleted-keys a"), ["gone/\\x01\\xff" + MARKUP.decode(), "gone/session"])
    check_layout(browser, "deleted")
    browser.click("#deleted-keys button")
    browser.confirm("no expiry")
    browser.expect("#deleted-keys", "Restored")
    equal(stored(node, key), value)
    browser.click("#deleted-keys tr:nth-child(2) a")
    browser.expect("#earlier-value", "cart")
    browser.expect("#detail", "No such key")
    browser.click("#restore-value")
    browser.expect("dialog", "use a key on a lease as a lock")
    browser.confirm("the lease that it had")
    browser.expect("#dialog-error", "its lease has ended")
    equal(node.get("gone/session"), None)
    browser.confirm("never expires")
    wait_for(lambda: node.get("gone/session") == b"cart")
    equal(browser.script("return window.ran"), None)
    return "status of 404"


def test_a_restore_neither_gives_nor_takes_a_lock(browser, cluster):
    node = cluster.nodes[0]
    lease = node.ask_settled("POST", "/leases", {"ttl": "1h"}).json()["id"]
    node.put("jobs/held", "plain")
    node.ask_settled("POST", "/lock/jobs/released?lease=" + lease, "former")
    transact(node, {"delete": {"prefix": "jobs/", "locks": "end"}})
    node.ask_settled("POST", "/lock/jobs/held?lease=" + lease, "holder")
    browser.open(node, "keys/jobs/")
    browser.click("#deleted summary")
    browser.expect("#deleted-keys", "(anonymous)")
    browser.click("#deleted-keys button")
    browser.confirm("Restore this value?")
    browser.expect("#dialog-error", "could hand a lock")
    browser.click("#dialog-cancel")
    browser.open_key(node, "jobs/held")
    browser.click("#history summary")
    browser.expect("#diff ins", "plain")
    browser.click("#restore-value")
    browser.confirm("Restore this value?")
    browser.expect("#dialog-error", "the key is a held lock")
    equal([node.get("jobs/released"), node.get("jobs/held")], [None, b"holder"])
    node.ask_settled("DELETE", "/leases/" + lease)
    return "/leases/.* status of 404|/txn .* status of 409"
