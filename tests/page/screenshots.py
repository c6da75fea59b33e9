"""Takes the manual's screenshots, docs/page.png and docs/page-keys.png.  They look best with the font Inter."""
# needs: chromium chromedriver module:selenium namespace:net-if-root
import json
import math
import time

from browser import Browser
from nodes import SRCDIR, Cluster

SERVICES = "billing", "catalog", "checkout", "gateway", "orders", "search"
PLOTTED_S = 65


def write_settings(node):
    for service in SERVICES:
        for stage in "production", "staging":
            node.put(f"config/{stage}/{service}/database", json.dumps({
                "host": f"{service}.db.example.org", "port": 5432, "account": 9007199254740993,
                "pool": {"min": 4, "max": 32, "timeout_s": 2.5}, "replicas": ["eu-1", "eu-2"]}))


def make_traffic(node):
    began = time.monotonic()
    while (elapsed := time.monotonic() - began) < PLOTTED_S:
        key = f"sessions/{int(elapsed * 10)}"
        node.put(key, "active")
        for _ in range(round(4 + 2 * math.sin(elapsed / 6))):
            node.get(key)
        time.sleep(0.1)


def main():
    conf = "[cluster]\nname = production\n[backup]\ninterval = 6h\n"
    with Browser() as browser, Cluster(3, "lmdb", conf, tokens=True) as cluster:
        node = cluster.leader()
        write_settings(node)
        browser.resize(1440)
        browser.driver.execute_cdp_cmd("Emulation.setScrollbarsHidden", {"hidden": True})
        browser.open(node)
        browser.sign_in(cluster.token)
        browser.script("document.body.style.fontFamily = 'Inter, system-ui'")
        make_traffic(node)
        browser.expect("#verdict", "is healthy")
        browser.driver.save_screenshot(SRCDIR + "/docs/page.png")

        browser.click("#nav-keys")
        browser.type("#key-contains", "database")
        browser.expect("#match-status", "keys found.")
        for selector in "#matches a:nth-child(3)", "#edit", "#format-json":
            browser.click(selector)
        browser.driver.save_screenshot(SRCDIR + "/docs/page-keys.png")


main()
