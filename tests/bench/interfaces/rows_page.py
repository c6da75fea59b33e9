"""What the web UI's list of keys costs the browser and the node."""
from browser import Browser
from meters import Meter, Table, with_nodes
from nodes import Cluster, Node
from samples import mixed_below
from wire import write

PAGE = 100
# Both scripts end once their list has `wanted` items, and the browser has drawn it.
DRAWN = "requestAnimationFrame(() => setTimeout(arguments[2]));"
OPEN_FOLDER = """const [prefix, wanted] = arguments, tree = document.querySelector('#tree');
    const before = tree.children.length;
    new MutationObserver((_, observer) => {
        if (tree.children.length < before + wanted) return;
        observer.disconnect();
        %s
    }).observe(tree, { childList: true });
    document.getElementById('folder:' + prefix).querySelector('.icon-chevron')
        .dispatchEvent(new MouseEvent('click', { bubbles: true }));""" % DRAWN
PLAIN_LIST = """const [prefix, wanted] = arguments, list = document.body.appendChild(document.createElement('ul'));
    fetch(`/kv/?prefix=${prefix}&separator=/&keys=1&limit=${wanted}`).then(answer => answer.json()).then(page => {
        for (const name of page.prefixes) list.appendChild(document.createElement('li')).textContent = name;
        %s
    });""" % DRAWN


def in_page(browser: Browser, node: Node, script: str) -> Meter:
    """The time of the page's thread and of the node, after the page has shown the root."""
    def thread_time() -> float:
        metrics = browser.driver.execute_cdp_cmd("Performance.getMetrics", {})["metrics"]
        return next(float(metric["value"]) for metric in metrics if metric["name"] == "ThreadTime")

    def run() -> float:
        before = thread_time()
        browser.driver.execute_async_script(script, "shop/", PAGE)
        return thread_time() - before

    def measure() -> float:
        browser.driver.get("about:blank")
        browser.open(node, "keys")
        browser.expect('[id="folder:shop/"]')
        browser.driver.execute_cdp_cmd("Performance.enable", {})
        return with_nodes([node], run)()
    return measure


def measure(table: Table) -> None:
    with Browser() as browser:
        browser.resize(1440)
        for count in 2_000, 20_000:
            with Cluster(1, "lmdb") as cluster:
                node = cluster.nodes[0]
                write(node, mixed_below("shop/", count, 1))
                table.compare(f"{count:,}", ("a plain HTML list of them", in_page(browser, node, PLAIN_LIST)),
                              {f"showing {PAGE} folders": in_page(browser, node, OPEN_FOLDER)}, rounds=3)
                browser.driver.get("about:blank")
    table.flush("The web UI and the node together, with so many keys")
