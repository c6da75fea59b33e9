"""Overview, slow log, backups and members, also while nodes fail."""
import contextlib
import glob
import os
import shutil
import threading

from buckets import dkvctl
from nodes import Cluster, equal, wait_for
from test_layout import check_layout

UNREACHABLE = "ERR_CONNECTION_|ERR_EMPTY_RESPONSE|ERR_INCOMPLETE_CHUNKED_ENCODING|ERR_SOCKET_NOT_CONNECTED"


def row(node):
    return f'#members tr[data-key="{node.name}"]'


def change(browser, label, question):
    browser.click(f'[aria-label="{label}"]')
    confirm_change(browser, question)


def confirm_change(browser, question):
    """An election or the previous change can make the cluster refuse this one for a moment."""
    browser.confirm(question)

    def is_done():
        if any(browser.texts("#dialog-error")):
            browser.click("#dialog-confirm")
        return not browser.texts("#dialog")
    wait_for(is_done, question)


def test_the_overview_has_a_verdict_members_and_plots(browser, cluster):
    node = cluster.follower()
    browser.open(node)
    browser.expect("#verdict", "is healthy.3 voters; it can lose 1 more voter")
    wait_for(lambda: browser.texts("#leader") == [cluster.leader().name], "the leader's name")
    browser.expect("#transport", "tls" if cluster.certs else "tcp")
    for member in cluster.nodes:
        browser.expect(row(member), member.peer)

    def are_drawn():
        node.put("plotted", "x")
        return browser.script("""return ['rates', 'latency', 'sync', 'disk'].every(name =>
            [...document.querySelectorAll(`#plot-${name} path`)].some(path => path.getTotalLength() > 0))""")
    wait_for(are_drawn, "lines in all plots")


def test_the_slow_log_shows_paths_as_text(browser, cluster):
    node = cluster.leader()
    browser.open(node, "slow")

    def is_listed():
        node.put("<b>slow", "x" * 200000)
        return any("/kv/<b>slow" in text for text in browser.texts("#slowlog td"))
    wait_for(is_listed, "the request")


def test_a_backup_is_downloaded_and_restored(browser, cluster):
    node = cluster.follower()
    node.put("saved", "before")
    browser.open(node, "backups")
    browser.click("#backup-download")
    browser.expect("#backup-status", "Downloaded")
    path, = wait_for(lambda: glob.glob(browser.downloads + "/*.backup"), "the download")
    node.put("saved", "after")
    node.put("unsaved", "after")
    with open(path, "rb") as whole, open(path + ".cut", "wb") as cut:
        cut.write(whole.read()[:-10])
    for file, result, values in (path + ".cut", "truncated", (b"after", b"after")), \
            (path, "Restored", (b"before", None)):
        browser.type("#restore-file", file)
        browser.click("#restore")
        browser.confirm("Replace all data")
        browser.expect("#restore-status", result)
        equal((node.get("saved"), node.get("unsaved")), values)
    saver, = (other for other in cluster.nodes if f" from {other.name}." in browser.expect("#restore-status"))
    browser.open(saver, "backups")
    browser.expect("#backup-files", "before a restore")
    return "status of 400"


def test_a_killed_leader_and_then_no_leader(browser, cluster):
    node, leader = cluster.follower(), cluster.leader()
    third, = set(cluster.nodes) - {node, leader}
    node.put("kept", "readable")
    browser.open(node)
    browser.expect("#verdict", "is healthy")
    leader.kill()
    browser.expect(row(leader), "unreachable")
    browser.expect("#verdict", "is degraded.2 of 3 voters")
    browser.expect("#advice", leader.name)
    wait_for(lambda: browser.texts("#leader") == [cluster.leader().name], "the new leader's name")
    third.kill()
    browser.expect("#verdict", "is unavailable.No leader: 1 of 3 voters can vote")
    browser.expect("#leader", "none")
    browser.open_key(node, "kept")
    browser.expect("#banner", "No leader")
    browser.expect("#value", "readable")
    cluster.start()
    browser.expect("#health", "healthy")
    browser.expect_gone("#banner p")


def test_hung_members_do_not_count_as_voters(browser, cluster):
    node = cluster.follower()
    hung = [other for other in cluster.nodes if other is not node]
    browser.open(node)
    browser.expect("#verdict", "is healthy")
    try:
        for other in hung:
            other.pause()
        browser.expect("#verdict", "is unavailable.No leader: 1 of 3 voters can vote")
        for other in hung:
            browser.expect(row(other), "unreachable")
        assert "A quorum answers" not in browser.expect("#advice", f"{hung[0].name}, {hung[1].name}")
    finally:
        for other in hung:
            other.resume()
    browser.expect("#health", "healthy")


def is_learner(node):
    with contextlib.suppress(OSError):
        return node.ask("GET", "/node").json().get("only_learns")


@contextlib.contextmanager
def starved(node):
    def throttle():
        while not done.wait(0.05):
            node.pause()
            done.wait(0.4)
            node.resume()
    done, thread = threading.Event(), threading.Thread(target=throttle)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()


def test_a_slow_member_is_in_the_headline(browser, _):
    with Cluster(3, conf="[raft]\nelection_timeout = 1s\n") as cluster:
        leader, slow = cluster.leader(), cluster.follower()

        def is_named_by_dkvctl():
            code, text = dkvctl(leader, "status")
            return code == 0 and f"HEALTHY, but {slow.name} is slow." in text and "slow cpu" in text
        browser.open(leader)
        with starved(slow):
            browser.expect('[data-health="degraded"] #verdict', f"is healthy, but {slow.name} is slow.")
            browser.expect("#health", "slow")
            browser.expect(row(slow), "slow cpu")
            browser.expect("#advice", f"{slow.name} is slow: ")
            check_layout(browser, "slow-member")
            wait_for(is_named_by_dkvctl, "the headline of dkvctl")
        browser.expect("#verdict", "is healthy.")
        browser.reset()


def test_a_page_stays_with_its_cluster(browser, _):
    staging = Cluster(1, conf="[cluster]\nname = staging")
    with Cluster(1, conf="[cluster]\nname = prod") as prod:
        node = staging.nodes[0]
        node.port = prod.nodes[0].port
        browser.open(prod.nodes[0], "keys")
        browser.click("#new-key")
        browser.type("#key-name", "meant-for-prod")
        browser.expect("#where", "prod")
        # Without its polls, only the check before a write can notice the change.
        browser.script("Object.defineProperty(document, 'hidden', { value: true, configurable: true })")
        prod.nodes[0].stop()
        with staging:
            # A watch reconnects just after a poll, whose result must not count for it.
            equal(browser.script("""const { now } = Date;
                Date.now = () => 0;
                return import('./lib/api.js').then(api => api.open('watch', { query: { prefix: '' } }))
                    .then(() => 'opened', error => error.code).finally(() => { Date.now = now; })"""), "wrong_cluster")
            browser.click("#save")
            browser.expect("#edit-error", "began with the cluster “prod”, but its address now leads to “staging”")
            browser.script("delete document.hidden")
            browser.expect("#banner", "leads to “staging”")
            equal((browser.texts("#where")[0][:4], node.get("meant-for-prod")), ("prod", None))
        with Cluster(1, conf="[cluster]\nname = prod") as rebuilt:
            rebuilt.nodes[0].stop()
            rebuilt.nodes[0].port = node.port
            rebuilt.start()
            browser.expect("#banner", "leads to another one of that name")
            browser.click("#save")
            browser.expect("#edit-error", "leads to another one of that name")
            equal(rebuilt.nodes[0].get("meant-for-prod"), None)
            browser.reset()
    return UNREACHABLE


def test_a_stale_backup_needs_a_confirmation(browser, cluster):
    def stale_files():
        return glob.glob(browser.downloads + "/*-stale.backup")

    node, *others = cluster.nodes
    browser.open(node, "backups")
    for other in others:
        other.kill()
    wait_for(lambda: browser.script("return import('./lib/monitor.js').then(m => m.isLeaderless())"))
    browser.click("#backup-download")
    browser.expect("#dialog", "may lack writes")
    browser.click("#dialog-cancel")
    equal(browser.texts("#backup-status *"), [])
    browser.click("#backup-download")
    browser.complete("Download a stale backup?")
    os.remove(*wait_for(stale_files, "the download"))
    return UNREACHABLE


def test_a_majority_has_lost_its_data(browser, _):
    with Cluster(3, "lmdb", "[cluster]\nbootstrap = all\n") as cluster:
        survivor, *lost = cluster.nodes
        survivor.put("key", "value")
        wait_for(lambda: glob.glob(survivor.path + "/IDENTITY"), "the identity")
        for node in cluster.nodes:
            node.kill()
        for node in lost:
            shutil.rmtree(node.path)
        for node in cluster.nodes:
            node.start()
        wait_for(lambda: is_learner(lost[0]), "the attempt to join")
        status = lost[0].ask_settled("GET", "/node").json()
        equal([member["name"] for member in status["members"] + status["peers"]], [lost[0].name])
        browser.open(lost[0])
        browser.expect("#verdict", "has no data")
        browser.expect(row(lost[0]), "empty")
        browser.open(survivor)
        browser.expect("#advice", f"The log of {survivor.name} ends at entry")
    return UNREACHABLE


def test_a_node_that_stops_answering(browser, cluster):
    node = cluster.follower()
    browser.open(node)
    browser.expect("#verdict", "is healthy")
    node.pause()
    try:
        browser.expect("#banner", "does not answer")
        browser.expect("#verdict", "is unknown")
        equal(len(browser.texts("#banner a")), 2)
    finally:
        node.resume()
    browser.expect("#verdict", "is healthy")
    node.put("watched", "before")
    browser.open_key(node, "watched")
    browser.expect("#value", "before")
    node.kill()
    browser.expect("#banner", "does not answer")
    browser.expect("#live", "Not live")
    cluster.leader().put("watched", "meanwhile")
    node.start()
    browser.expect("#value", "meanwhile")
    browser.expect_gone("#banner p")
    return UNREACHABLE


def test_members_are_added_promoted_replaced_and_removed(browser, cluster):
    def roles():
        members = node.ask_settled("GET", "/cluster").json()["members"]
        return {member["name"]: member["role"] for member in members}

    node, successor = cluster.nodes[0], cluster.follower()
    browser.open(node, "members")
    change(browser, f"Make leader {successor.name}", f"Make {successor.name} the leader?")
    browser.expect("#toast", f"transferred to {successor.name}")
    fourth = cluster.start_joining()
    browser.click_button("Add n4")
    browser.click("#member-role option[value=learner]")
    confirm_change(browser, "Add a member?")
    browser.expect(row(fourth), "learnerok")
    change(browser, "Promote n4", "will have 4 voters")
    wait_for(lambda: roles()["n4"] != "learner")
    fifth = cluster.start_joining()
    browser.expect("#joining", "n5")
    change(browser, "Replace n4", "n4 is removed once the new node votes")
    browser.expect_gone(row(fourth))
    change(browser, "Demote n5", "will have 3 voters")
    browser.expect(row(fifth), "learner")
    change(browser, "Remove n5", "leaves the cluster")
    browser.expect_gone(row(fifth))
    equal(set(roles()), {"n1", "n2", "n3"})
    for removed in fourth, fifth:
        removed.kill()
        cluster.nodes.remove(removed)
    return "status of 409"
