"""What holds for all views: size, width, themes, labels, and the distance to other origins."""
import http.server
import os
import pathlib
import threading

from nodes import SRCDIR, Cluster, equal, free_port, note, quote, wait_for

LONG = "wide/" + "w" * 300
VIEWS = {"overview": "#members", "keys/" + quote(LONG): "#value", "members": "#add-member",
         "backups": "#restore", "slow": "#slowlog"}
UNNAMED = """return [...document.querySelectorAll('button, a, input, select, textarea')]
    .filter(e => e.checkVisibility() && !(e.textContent.trim() && e.matches('button, a')) && !e.ariaLabel &&
                 !e.title && !e.labels?.length).map(e => e.outerHTML)"""


def check_layout(browser, name):
    backgrounds = set()
    for width in 360, 1440:
        for theme in "dark", "light":
            browser.resize(width, theme)
            wait_for(lambda: browser.script(f"return matchMedia('(prefers-color-scheme: {theme})').matches"))
            excess = browser.script("const e = document.documentElement; return e.scrollWidth - e.clientWidth")
            equal((name, width, excess), (name, width, 0))
            backgrounds.add(browser.script("return getComputedStyle(document.body).backgroundColor"))
            if "PAGE_SCREENSHOTS" in os.environ:
                browser.driver.save_screenshot(f"{os.environ['PAGE_SCREENSHOTS']}/{name}-{width}-{theme}.png")
    equal(len(backgrounds), 2)
    equal(browser.script(UNNAMED), [])


def loaded_files(browser):
    """Maps the page's files to their transferred size, with headers, and their plain size."""
    return dict(browser.script("""return performance.getEntries()
        .filter(e => 'transferSize' in e && e.name.includes('/ui/'))
        .map(e => [new URL(e.name).pathname.slice(4) || 'index.html', [e.transferSize, e.decodedBodySize]])"""))


def test_a_browser_loads_at_most_150_KB_for_all_views(browser, cluster):
    web = pathlib.Path(SRCDIR, "web")
    files = {str(path.relative_to(web)) for path in web.rglob("*") if path.suffix in (".html", ".css", ".js", ".svg")}
    browser.driver.execute_cdp_cmd("Network.clearBrowserCache", {})
    browser.open(cluster.nodes[0])
    browser.script("performance.setResourceTimingBufferSize(100000)")
    browser.expect("#verdict")
    first = loaded_files(browser)
    assert "views/keys.js" not in first
    for view in browser.script("return [...document.querySelectorAll('#nav a')].map(a => a.id)"):
        browser.click("#" + view)
        browser.expect(f"#{view}[aria-current]")
    wait_for(lambda: set(loaded_files(browser)) == files, "all files")
    for name, sizes in ("the overview", first), ("all views", loaded_files(browser)):
        transferred, plain = map(sum, zip(*sizes.values()))
        note(f"{name}: {transferred} bytes transferred for {plain} bytes of source")
        assert plain / 5 < transferred <= 150000


def test_a_view_that_cannot_be_loaded_says_so(browser, cluster):
    node = cluster.follower()
    browser.open(node)
    browser.expect("#verdict", "is healthy")
    node.kill()
    browser.click("#nav-members")
    browser.expect("#view", "Add member")
    browser.click("#nav-roles")
    browser.expect("#view", "Cannot load this view")
    cluster.start()
    browser.click_button("Reload")
    browser.expect("#roles", "root")
    return "net::ERR_"


def check_banner(browser, width):
    def places():
        return [browser.place(selector) for selector in ("#nav-keys", "#edit", "#history")]

    browser.resize(width)
    browser.script("scrollTo(0, 0)")
    before = places()
    browser.cut_off("/node")
    browser.expect("#banner", "does not answer")
    equal(places(), before)
    top, bottom = browser.script("const r = document.querySelector('#banner p').getBoundingClientRect();"
                                 "return [r.top, r.bottom]")
    assert 0 < top < bottom <= 901, (top, bottom)
    if "PAGE_SCREENSHOTS" in os.environ:
        browser.driver.save_screenshot(f"{os.environ['PAGE_SCREENSHOTS']}/banner-{width}.png")
    browser.script("scrollTo(0, 1e6)")
    assert browser.script("return document.querySelector('#detail').getBoundingClientRect().bottom") <= top
    before = places()
    browser.cut_off(None)
    browser.expect_gone("#banner p")
    equal(places(), before)


def test_a_banner_moves_nothing_and_can_be_scrolled_past(browser, _):
    # A single node has no elections, which would bring banners of their own.
    with Cluster(1) as cluster:
        cluster.nodes[0].put("steady", "line\n" * 100)
        browser.open_key(cluster.nodes[0], "steady")
        browser.expect("#value", "line")
        for width in 360, 1440:
            check_banner(browser, width)
        browser.check_console()
        browser.reset()


def test_a_notice_below_a_long_form_is_in_the_window(browser, cluster):
    node = cluster.nodes[0]
    node.put("noticed", "base")
    browser.open_key(node, "noticed")
    browser.click("#edit")
    browser.expect("#save")
    node.put("noticed", "theirs")
    browser.expect("#key-news", "changed")
    for width in 360, 1440:
        browser.resize(width)
        browser.script("scrollTo(0, 0)")
        bottom = browser.script("return document.querySelector('#key-news').getBoundingClientRect().bottom")
        assert bottom <= 901, (width, bottom)


def test_each_view_fits_both_widths_and_themes(browser, cluster):
    node = cluster.leader()
    node.put(LONG, "v" * 1000000)
    browser.driver.get(node.url)
    browser.expect("#verdict")
    equal(browser.driver.current_url, node.url + "/ui/")
    for view, selector in VIEWS.items():
        browser.open(node, view)
        browser.expect(selector)
        check_layout(browser, view.split("/")[0])
    urls = browser.script("return performance.getEntriesByType('resource').map(entry => entry.name)")
    equal([url for url in urls if not url.startswith(node.url + "/")], [])


class EmptyPage(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.send_header("Content-Type", "text/html")
        self.end_headers()
        self.wfile.write(b"<!DOCTYPE html><title>other</title><body>")

    def log_message(self, *_):
        pass


def add_element(browser, tag, url):
    """Returns the name of the event that ends its loading."""
    return browser.script("""return new Promise(resolve => document.body.append(Object.assign(
        document.createElement(arguments[0]),
        {src: arguments[1], onload: e => resolve(e.type), onerror: e => resolve(e.type)})))""", tag, url)


def test_another_origin_can_neither_frame_nor_write(browser, cluster):
    node = cluster.nodes[0]
    body = '{"then":[{"put":{"key":"forged","value":"="}}]}'
    with http.server.ThreadingHTTPServer(("127.0.0.1", free_port()), EmptyPage) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        browser.driver.get(f"http://127.0.0.1:{server.server_port}/")
        server.shutdown()
    add_element(browser, "iframe", node.url + "/ui/")
    browser.driver.switch_to.frame(0)
    assert not browser.script("return document.querySelector('#view')")
    browser.driver.switch_to.default_content()
    browser.script("""const [url, body] = arguments; return Promise.allSettled([
        fetch(url + '/txn', {method: 'POST', mode: 'no-cors', body}),
        fetch(url + '/txn', {method: 'POST', mode: 'no-cors', referrerPolicy: 'no-referrer', body}),
        fetch(url + '/kv/forged', {method: 'PUT', body})]).then(() => 0)""", node.url, body)
    browser.script("""const form = Object.assign(document.createElement('form'),
                                                 {action: arguments[0], method: 'POST', enctype: 'text/plain'});
        const [name, value] = arguments[1].split('=');
        form.append(Object.assign(document.createElement('input'), {name, value}));
        document.body.appendChild(form).submit()""", node.url + "/txn", body)
    browser.expect("body", "origin_not_allowed")
    equal(node.get("forged"), None)
    # The same body is a valid write for a program.
    node.ask_settled("POST", "/txn", body)
    equal(node.get("forged"), b"=")
    return "."


def test_a_value_does_not_run_in_the_origin_of_the_page(browser, cluster):
    node = cluster.nodes[0]
    node.put("run.js", "window.ran = true")
    node.put("run.html", "<!DOCTYPE html><script>localStorage.ran = true</script>")
    browser.open(node)
    browser.expect("#verdict")
    equal(add_element(browser, "script", "/kv/run.js"), "error")
    browser.script("document.body.append(Object.assign(document.createElement('script'), {text: 'window.ran = 1'}))")
    browser.driver.get(node.url + "/kv/run.html")
    equal(browser.script("return [window.ran, localStorage.ran, location.pathname]"), [None, None, "/ui/"])
    return "MIME type|Content Security Policy"
