"""The archive and the scheduled backups."""
import filecmp
import os

from buckets import Archive, flush
from nodes import Cluster, equal, wait_for
from test_access import make_token
from test_layout import check_layout

# The number of rows of tiles that end before the right edge of their card.
SHORT_ROWS = """const card = document.querySelector('.tiles');
    const ends = new Map([...card.children].map(e => [e.offsetTop, e.getBoundingClientRect().right]));
    return [...ends.values()].filter(end => end < card.getBoundingClientRect().right - 3).length"""


def check_tiles_fill_their_rows(browser):
    for width in 360, 1440:
        browser.resize(width)
        equal((width, browser.script(SHORT_ROWS)), (width, 0))


def test_the_lag_and_the_error_of_an_archive(browser, without_archive):
    browser.open(without_archive.nodes[0])
    browser.expect("#revision")
    equal(browser.texts("#archive-lag"), [])
    check_tiles_fill_their_rows(browser)

    archive = Archive(interval="100ms")
    with Cluster(1, conf=archive.conf()) as cluster:
        node = cluster.nodes[0]
        node.put("key", "archived")
        revision = flush(node)
        browser.open(node)
        browser.expect("#archive-lag + dd", f"at revision {revision}")
        check_tiles_fill_their_rows(browser)

        away = archive.directory.rename(archive.directory.with_suffix(".away"))
        node.put("key", "value")
        browser.expect("#advice", "The archive is failing")
        wait_for(lambda: browser.expect("#archive-lag") != "0 s", "a lag")
        check_layout(browser, "archive")

        away.rename(archive.directory)
        browser.expect("#archive-lag + dd", f"at revision {flush(node)}")
        equal(browser.texts("#archive-lag"), ["0 s"])
        browser.check_console()
        browser.reset()


def test_a_backup_that_fails_on_n3_shows_on_n1(browser, cluster):
    n1, _, n3 = cluster.nodes
    directory, conf = cluster.directory + "/<b>backups", cluster.conf
    os.symlink(directory + ".away", directory)
    n3.stop()
    try:
        cluster.conf += f"[backup]\ninterval = 1h\ndir = {directory}\n"
        cluster.start()
        browser.open(n1)
        assert "<b>backups" in browser.expect("#advice .warning", "n3 cannot save backups")
        check_layout(browser, "warning")
    finally:
        cluster.conf = conf
        n3.stop()
    browser.expect("#advice .warning", "Last heard from n3")
    cluster.start()
    wait_for(lambda: "backups" not in "".join(browser.texts("#advice")), "the end of the warning")


def test_backup_files_and_an_upload_to_the_archive(browser, _):
    archive = Archive(interval="1h")
    directory = archive.directory.with_suffix(".<b>backups")
    directory.mkdir(0o700)
    with Cluster(1, conf=archive.conf() + f"[backup]\ninterval = 1s\ndir = {directory}\n") as cluster:
        node = cluster.nodes[0]
        flush(node)
        node.put("key", "value")
        browser.open(node, "backups")
        browser.expect("#backup-files", "scheduled")
        wait_for(lambda: os.path.isfile(browser.expect("#backup-files code", "<b>backups")), "a listed file")
        name = node.ask("GET", "/node").json()["cluster_name"] + "-n1-20200101T000000Z-r7.backup"
        (directory / name).symlink_to("absent")
        browser.expect("#backup-files tr", "or 0.3unreadable")
        browser.click("#flush")
        browser.complete("Upload to the archive")
        revision = node.ask("GET", "/kv/key").headers["ETag"].strip('"')
        browser.expect("#toast", f"has revision {revision}")
        browser.expect("#archive", f"StateokRevision{revision}")
        browser.expect("#archive", "Recoverywould work")
        check_layout(browser, "backup-files")

        directory.rename(directory.with_suffix(".gone"))
        browser.expect(".list .notice", "<b>backups")
        archive.directory.rename(archive.directory.with_suffix(".away"))
        node.put("key", "other")
        browser.click("#flush")
        browser.confirm("Upload to the archive")
        browser.expect("#archive", "failing")
        browser.expect("#dialog-error", "The archive is behind")
        browser.check_console("status of 50[03]")
        browser.reset()


def test_a_listed_backup_is_downloaded_with_a_token(browser, _):
    """PAGE_BACKUP_MIB sets the size of the second file."""
    with Cluster(1, conf="[backup]\ninterval = 1h\n", tokens=True) as cluster:
        node = cluster.nodes[0]
        saved = wait_for(lambda: node.ask("GET", "/node").json()["backup"]["file"])
        large = saved.replace(".backup", ".replaced.backup")
        with open(large, "wb") as file:
            file.seek(int(os.environ.get("PAGE_BACKUP_MIB", 5)) << 20)
            file.write(b"end")
        browser.open(node, "backups")
        browser.sign_in(make_token(node, "saver", "allow backup *"))
        for path in saved, large:
            name = os.path.basename(path)
            copy = f"{browser.downloads}/{name}"
            browser.click_labelled("Download " + name)
            browser.expect("#file-status", "Downloaded " + name)
            wait_for(lambda: os.path.exists(copy) and filecmp.cmp(path, copy, shallow=False), "an equal copy")
            os.remove(copy)
        check_layout(browser, "backup-download")

        os.truncate(large, 1 << 33)
        browser.expect("#backup-files", "8 GiB")
        browser.driver.set_network_conditions(latency=0, throughput=4 << 20)
        try:
            browser.click_labelled("Download " + name)
            browser.expect("#file-status", " left")
            os.remove(large)
        finally:
            browser.driver.delete_network_conditions()
        browser.expect("#file-status", "nothing was saved")
        assert not os.path.exists(copy)
        browser.check_console("net::ERR_")
        browser.reset()
