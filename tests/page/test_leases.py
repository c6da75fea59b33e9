"""Leases and locks."""
import base64
import concurrent.futures

from selenium.webdriver.common.keys import Keys

from nodes import Cluster, equal, quote, wait_for
from test_access import make_token
from test_layout import check_layout

IDS = "#leases td:first-child"


def grant(node, token=True):
    return node.ask_settled("POST", "/leases", {"ttl": "1h"}, token=token).json()["id"]


def put_all(node, keys, **expiry):
    for at in range(0, len(keys), 100):
        puts = [{"put": {"key_b64": base64.b64encode(key).decode(), "value": "", **expiry}}
                for key in keys[at:at + 100]]
        equal(node.ask_settled("POST", "/txn", {"then": puts}).status, 200)


def test_a_lease_shows_its_owner_and_keys_and_is_revoked(browser, cluster):
    node = cluster.nodes[0]
    browser.open(node, "locks")
    browser.sign_in(cluster.token)
    browser.expect("#view", "No locks")
    browser.click("#nav-leases")
    browser.expect("#view", "No leases")
    lease, other = grant(node), grant(node, make_token(node, "worker", "allow write jobs/"))
    put_all(node, [b"<b>\xff\x01" + b"w" * 200] + [b"jobs/%03d" % i for i in range(199)], lease=lease)
    browser.driver.refresh()
    browser.expect(f'[data-key="{lease}"]', "and 199 moreroot token1 h")
    browser.expect(f'[data-key="{other}"]', "noneworker token")
    check_layout(browser, "leases")
    browser.click(f'[href="#/leases/{lease}"]')
    browser.expect("#lease-keys", r"<b>\xff\x01w")
    browser.expect("#lease-keys-pager", "1–25 of 200")
    check_layout(browser, "lease")
    browser.type("#lease-keys-search", "198")
    browser.click('[href="#/keys/jobs/198"]')
    browser.click(f'#detail [href="#/leases/{lease}"]')
    browser.click_button("Revoke")
    browser.complete("and 199 more")
    browser.expect("#lease", "No such lease")
    equal(node.get("jobs/198"), None)
    return "status of 404"


def test_thousands_of_leases_are_paged_by_keyboard(browser, _):
    def expect_ids(wanted):
        wait_for(lambda: browser.texts(IDS) == wanted, f"the leases from {wanted[0]}")

    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        put_all(node, [b"many/%04d" % i for i in range(5000)], ttl="1h")
        ids = [lease["id"] for lease in node.ask_settled("GET", "/leases").json()["leases"]]
        browser.open(node, "leases")
        expect_ids(ids[:25])
        browser.type("#leases-search", Keys.TAB + Keys.TAB)
        for start in 25, 50:
            equal(browser.focused(), "Next")
            browser.press(Keys.ENTER)
            expect_ids(ids[start:start + 25])
        browser.click_button("Previous")
        browser.expect("#leases-pager", "26–50")
        browser.type("#leases-search", ids[900].upper())
        expect_ids([ids[900]])
        browser.type(f'[aria-label="Revoke {ids[900]}"]', Keys.ENTER)
        browser.expect("#dialog", "many/")
        browser.press(Keys.TAB, Keys.ENTER)
        browser.expect("#view", "Nothing matches")
        equal(node.ask_settled("GET", "/leases/" + ids[900]).status, 404)

        for i in range(60):
            assert "fence" in node.ask_settled("POST", f"/lock/job/{i:02}?ttl=1h").json()
        browser.click("#nav-locks")
        browser.expect("#locks")
        browser.click_button("Next")
        browser.expect("#locks-pager", "26–50")
        browser.cut_off("locks")
        browser.expect(".list.is-old", "does not answer")
        equal(len(browser.texts("#locks tbody tr")), 25)
        browser.check_console()
        browser.reset()


def test_locks_show_holders_and_waiters_and_are_released(browser, cluster):
    node = cluster.nodes[0]
    path, shown = "/lock/" + quote(b"cron/<i>\xfe"), r"cron/<i>\xfe"
    fence = node.ask_settled("POST", path + "?ttl=1h", b"<img src=x>\xff").json()["fence"]
    # These are the keys that etcd's clients write for an election.
    for candidate in "pod-a", "<b>pod-b", "pod-c":
        lease = grant(node)
        node.put("election/" + lease.lstrip("0"), candidate, "?lease=" + lease)
    browser.open(node, "locks")
    browser.sign_in(cluster.token)
    browser.expect("#locks tr", shown + r" <img src=x>\xffroot token")
    browser.expect("#locks tr", "election etcdpod-a")
    browser.click_button("2 waiting")
    equal([text.split()[0] for text in browser.texts("#waiters li")], ["<b>pod-b", "pod-c"])
    check_layout(browser, "waiters")
    browser.press(Keys.ESCAPE)
    wait_for(lambda: browser.focused() == "2 waiting", "the focus")

    with concurrent.futures.ThreadPoolExecutor() as pool:
        waiter = pool.submit(cluster.nodes[1].ask_settled, "POST", path + "?ttl=1h&wait=100s", "second")
        browser.expect("#locks tr", f"{fence}1 waiting")
        check_layout(browser, "locks")
        browser.click_labelled("Release " + shown)
        browser.complete("Release this lock")
        fence = waiter.result().json()["fence"]
    browser.expect("#locks tr", shown + " second")

    browser.click_labelled("Release " + shown)
    node.ask_settled("DELETE", f"{path}?fence={fence}")
    node.ask_settled("POST", path + "?ttl=1h&wait=100s", "third")
    browser.confirm("Release this lock")
    browser.expect("#dialog-error", "no longer has the lock")
    equal(node.get(b"cron/<i>\xfe"), b"third")
    browser.press(Keys.ESCAPE)

    # As in etcd, the oldest key below the name is the holder, whatever it was meant for.
    node.put("service/settings", "")
    node.put("service/" + lease.lstrip("0"), "", "?lease=" + lease)
    browser.expect("#locks tr", "service etcd")
    browser.click_labelled("Release service")
    browser.expect("#dialog", "service/settings is deleted")
    browser.expect("#dialog .notice", "has no lease")
    return "status of 404"


def test_a_restricted_token_sees_only_its_leases_and_locks(browser, cluster):
    node = cluster.nodes[0]
    secret = make_token(node, "team", "allow list team/", "allow read team/", "allow write team/own")
    own = node.ask_settled("POST", "/lock/team/own?ttl=1h", "", token=secret).json()["lease"]
    foreign = node.ask_settled("POST", "/lock/team/foreign?ttl=1h", "").json()["lease"]
    browser.open(node, "leases")
    browser.sign_in(secret)
    browser.expect("#leases")
    equal(browser.texts(IDS), [own])
    browser.open(node, "leases/" + foreign)
    browser.expect("#view .notice", "token")
    browser.click("#nav-locks")
    browser.expect("#locks", "team/foreign")
    equal(browser.texts("#locks td.buttons"), ["", "Release"])
    browser.type("#locks-search", Keys.END + Keys.BACKSPACE)
    browser.expect("#view .notice", "may list and read: team/")
    return "status of 403"
