"""The key browser and its editor."""
import base64
import json

from selenium.webdriver.common.keys import Keys

from nodes import Cluster, equal, wait_for
from test_layout import check_layout

MARKUP = b'<img src=x onerror="window.ran=1"><script>window.ran=1</script>&amp;'
HOSTILE = [MARKUP, b"\x01\x1b[31m\x7f\r\ttab\x00", "abc\u202egnp.exe \u05e9\u05dc\u05d5\u05dd".encode(),
           b"\xff\xfe\xc3(\xed\xa0\x80", b"\xef\xbb\xbfa\r\nb\r\n", b"a\r\nb\nc\\x41 %41+?#", b".."]


def b64(data):
    return base64.b64encode(data).decode()


def transact(node, *operations):
    answer = node.ask_settled("POST", "/txn", {"then": list(operations)})
    equal(answer.status, 200)
    return answer.json()["results"]


def stored(node, key):
    item, = transact(node, {"get": {"key_b64": b64(key)}})[0]["items"]
    return item["value"].encode() if "value" in item else base64.b64decode(item["value_b64"])


def edit(browser, keys):
    browser.click("#edit")
    browser.click_button("Text")
    browser.type("#editor", keys)


def save(browser):
    browser.click("#save")
    browser.expect("#edit")


def requests(browser):
    return browser.script("return performance.getEntriesByType('resource').map(entry => entry.name)")


def test_the_tree_loads_one_level_at_a_time(browser, cluster):
    node = cluster.nodes[0]
    for start in range(0, 640, 128):
        transact(node, *({"put": {"key": f"tree/many/{i:04}", "value": ""}} for i in range(start, start + 128)))
    node.put("tree/config", '{"replicas":[1,2]}')
    browser.open(node, "keys")
    browser.click('[id="folder:tree/"]')
    browser.click('[id="key:tree/config"]')
    assert "\n" in browser.expect("#value", '"replicas"')
    browser.click_button("Text")
    browser.expect("#value", '{"replicas":[1,2]}')
    browser.click_button("Hex")
    browser.expect("#value", "7b 22 72 65")
    assert not browser.texts('[id^="key:tree/many/"]')
    browser.click('[id="folder:tree/many/"]')
    browser.expect('[id="key:tree/many/0000"]')
    first = len(browser.texts('[id^="key:tree/many/"]'))
    assert first < 640
    browser.click('[id="more:tree/many/"]')
    browser.expect(f'[id="key:tree/many/{first:04}"]')
    browser.type("#key-search", "tree/many/063")
    wait_for(lambda: browser.texts("[role=treeitem]") == [f"063{i}" for i in range(10)], "the search")
    lists = [url for url in requests(browser) if "/kv/" in url]
    assert lists and all("separator=" in url and ("keys=1" in url or "&limit=25&" in url) for url in lists), lists


def test_a_folder_hides_its_values_until_a_switch_that_is_remembered(browser, cluster):
    def expect_hidden():
        browser.expect("#values td.preview", "hidden")
        assert "s3cret" not in browser.script("return document.body.innerHTML")

    node = cluster.nodes[0]
    node.put("vault/password", "s3cret")
    browser.open(node, "keys/vault/")
    expect_hidden()
    check_layout(browser, "folder-hidden")
    browser.click("#values-toggle")
    browser.expect("#values", "s3cret")
    browser.script("sessionStorage.clear()")
    browser.driver.refresh()
    browser.expect("#values", "s3cret")
    browser.click("#values-toggle:checked")
    expect_hidden()
    browser.driver.refresh()
    expect_hidden()


def test_a_folder_shows_the_beginnings_of_its_values(browser, cluster):
    node = cluster.nodes[0]
    values = {"binary": b"\xff\x00\x1b", "empty": b"", "json": b'{\n\t"a": 1\n}', "markup": MARKUP,
              "long": ("x" + "é" * 5000).encode(), "reversed": "abc\u202egnp.exe".encode(), "sub/key": b"below"}
    transact(node, *({"put": {"key": "shown/" + name, "value_b64": b64(value)}} for name, value in values.items()))
    browser.open(node, "keys/shown/")
    browser.click("#values-toggle")
    browser.expect("#values", "sub/")
    equal(browser.texts("#values a"), ["binary", "empty", "json", "long", "markup", "reversed", "sub/"])
    equal(browser.texts("#values td.preview"),
          [r"\xff\x00\x1b", "empty", '{\n\t"a": 1\n}', "x" + "é" * 99 + "…",
           MARKUP.decode(), r"abc\xe2\x80\xaegnp.exe", "folder"])
    assert not browser.script("return window.ran || document.querySelector('main img, main script')")
    check_layout(browser, "folder")
    node.put("shown/empty", "filled")
    browser.expect("#values td.preview", "filled")
    browser.click('#values [href$="/sub/"]')
    browser.expect("#values td.preview", "below")
    browser.click("#values a")
    browser.expect("#value", "below")


def test_a_folder_of_large_values_is_read_a_page_at_a_time(browser, cluster):
    node = cluster.nodes[0]
    names = [f"{i}" for i in range(6)]
    for name in names:
        node.put("heavy/" + name, name * 600_000)
    browser.open(node, "keys/heavy/")
    browser.click("#values-toggle")
    browser.expect("#values td.preview", "000")
    first = browser.texts("#values a")
    assert len(first) <= 2, first
    browser.click_button("Next")
    browser.expect("#values td.preview", names[len(first)] * 3)
    sizes = browser.script("return performance.getEntriesByType('resource').map(entry => entry.decodedBodySize)")
    assert 600_000 < max(sizes) < 2 << 20, max(sizes)
    transact(node, {"delete": {"prefix": "heavy/"}})
    browser.expect("#detail", "No keys")


def test_changes_appear_live(browser, cluster):
    node, other = cluster.nodes[:2]
    node.put("live/a", "first")
    browser.open_key(node, "live/a")
    browser.expect("#value", "first")
    browser.expect("#live", "Live")
    other.put("live/a", "second")
    other.put("live/folder/b", "")
    browser.expect("#value", "second")
    browser.expect('[id="folder:live/folder/"]')
    transact(other, {"delete": {"key": "live/folder/b"}}, {"delete": {"key": "live/a"}},
             {"put": {"key": "live/c", "value": ""}})
    browser.expect("#detail", "No such key")
    wait_for(lambda: browser.texts('[id*=":live/"][aria-level="2"]') == ["c"], "the deletions in the tree")


def test_a_key_is_created_with_a_ttl_edited_and_deleted(browser, cluster):
    node = cluster.follower()
    browser.open(node, "keys")
    browser.click("#new-key")
    browser.replace("#key-name", "made/käse")
    browser.type("#editor", "one")
    browser.click("#expiry option[value=ttl]")
    browser.type("#ttl", "soon")
    browser.click("#save")
    browser.expect("#edit-error", "soon")
    browser.replace("#ttl", "1h")
    save(browser)
    browser.expect("#key-expires", "TTL")
    lease = node.ask_settled("GET", "/kv/made/k%C3%A4se").headers["Dkv-Lease"]
    edit(browser, Keys.END + " two")
    save(browser)
    answer = node.ask_settled("GET", "/kv/made/k%C3%A4se")
    equal((answer.body, answer.headers["Dkv-Lease"]), (b"one two", lease))
    browser.click("#delete")
    browser.confirm("made/käse")
    browser.expect("#detail", "No such key")
    equal(node.get("made/käse"), None)
    return "status of 400|/leases/.* status of 404"


def test_a_prefix_is_deleted_after_a_count(browser, cluster):
    node = cluster.nodes[0]
    for key in "old/1", "old/2", "old/deep/3", "older":
        node.put(key, "x")
    browser.open(node, "keys/old/")
    browser.click("#delete-prefix")
    browser.expect("#dialog", "Delete 3 keys?")
    browser.expect("#dialog", "brings them back")
    browser.click("#dialog-cancel")
    equal(node.get("old/1"), b"x")
    for batch in range(9):
        node.ask_settled("POST", "/txn", json.dumps(
            {"then": [{"put": {"key": f"old/many/{batch}-{i}", "value": ""}} for i in range(111)]}))
    browser.click("#delete-prefix")
    browser.expect("#dialog", "002 keys?")
    node.put("old/uncounted", "x")
    browser.complete("002 keys?")
    browser.expect("#toast", "002 keys")
    equal(node.ask_settled("GET", "/kv/?prefix=old&keys=1").json()["keys"], ["old/uncounted", "older"])


def test_the_delete_of_a_prefix_ends_locks_only_on_request(browser, cluster):
    node = cluster.nodes[0]
    node.put("jobs/" + "x" * 4091, "x")
    equal(node.ask_settled("POST", "/lock/jobs/report?ttl=1h").status, 200)
    browser.open(node, "keys/jobs/")
    browser.click("#delete-prefix")
    browser.complete("Delete 2 keys?")
    browser.expect("#toast", "Deleted 1 key, and left 1 held lock.")
    browser.open(node, "keys/jobs/")
    browser.click("#delete-prefix")
    browser.click("#delete-locks option[value=end]")
    browser.complete("Delete 1 key?")
    browser.expect("#toast", "Deleted 1 key.")
    equal(node.get("jobs/report"), None)


def test_a_prefix_that_is_too_large_to_undo_says_so(browser, _):
    with Cluster(1, conf="[history]\ndisk_size = 1MiB\n") as cluster:
        for key in "large/1", "large/2":
            cluster.nodes[0].put(key, bytes(500_000))
        browser.open(cluster.nodes[0], "keys/large/")
        browser.click("#delete-prefix")
        assert "dkvctl revert" not in browser.expect("#dialog", "too large to undo")
        browser.driver.get("about:blank")


def test_a_lost_edit_shows_both_values(browser, cluster):
    node, other = cluster.nodes[:2]
    node.put("contested", "base")
    browser.open_key(node, "contested")
    edit(browser, Keys.END + " mine")
    before = browser.place("#save")
    other.put("contested", "theirs")
    browser.expect("#key-news", "changed")
    equal(browser.place("#save"), before)
    browser.click("#save")
    equal((browser.expect("#conflict-theirs"), browser.expect("#conflict-mine")), ("theirs", "base mine"))
    equal(node.get("contested"), b"theirs")
    # Overwriting replaces only the value that was shown.
    other.put("contested", "theirs again")
    browser.click("#conflict-overwrite")
    browser.expect("#conflict-theirs", "theirs again")
    browser.click("#conflict-overwrite")
    browser.expect("#value", "base mine")
    equal(node.get("contested"), b"base mine")


def lease_of(node, key):
    return node.ask_settled("GET", "/kv/" + key).headers["Dkv-Lease"]


def test_a_conflict_keeps_the_lease_or_asks(browser, cluster):
    node = cluster.nodes[0]
    node.put("leased", "base")
    browser.open_key(node, "leased")
    edit(browser, Keys.END + " mine")
    node.put("leased", "theirs", "?ttl=1h")
    lease = lease_of(node, "leased")
    browser.expect("#key-news", "changed")
    browser.click("#save")
    browser.expect("#conflict .facts", lease)
    browser.expect("#conflict #expiry", "With its present lease")
    check_layout(browser, "conflict-lease")
    browser.click("#conflict-overwrite")
    browser.expect("#value", "base mine")
    equal(lease_of(node, "leased"), lease)

    edit(browser, Keys.END + " again")
    equal(node.ask_settled("DELETE", "/leases/" + lease).status, 204)
    browser.expect("#key-news", "deleted")
    browser.click("#save")
    browser.click("#conflict-back")
    browser.click("#save")
    browser.click("#conflict-overwrite")
    browser.expect("#conflict #expiry:invalid:focus", "Choose")
    equal(node.get("leased"), None)
    browser.click("#expiry option[value=ttl]")
    browser.type("#ttl", "1h")
    browser.click("#conflict-overwrite")
    browser.expect("#value", "base mine again")
    assert lease_of(node, "leased") not in (None, lease)
    return "/leases/.* status of 404"


def test_six_windows_follow_their_keys(browser, cluster):
    node, driver = cluster.nodes[0], browser.driver
    windows = []
    try:
        for i in range(6):
            if windows:
                driver.switch_to.new_window("window")
            windows.append(driver.current_window_handle)
            node.put(f"windows/{i}", "first")
            browser.open_key(node, f"windows/{i}")
            browser.expect("#value", "first")
        for i in range(6):
            node.put(f"windows/{i}", "second")
        node.put("windows/new", "")
        for window in windows:
            driver.switch_to.window(window)
            browser.expect("#value", "second")
            browser.expect('[id="key:windows/new"]')
    finally:
        for window in windows[1:]:
            driver.switch_to.window(window)
            driver.close()
        driver.switch_to.window(windows[0])
    browser.expect("#live", "Live")


def test_a_key_is_polled_while_its_watch_fails(browser, cluster):
    node = cluster.nodes[0]
    node.put("polled", "first")
    browser.open(node, "keys")
    browser.cut_off("/watch")
    browser.click('[id="key:polled"]')
    browser.expect("#value", "first")
    browser.expect("#key-news", "Not live")
    node.put("polled", "second")
    browser.expect("#value", "second")
    browser.cut_off(None)
    browser.expect_gone("#key-news .notice")


def test_what_cannot_be_read_again_is_marked(browser, cluster):
    node = cluster.nodes[0]
    node.put("marked/a", "old")
    browser.open_key(node, "marked/a")
    browser.expect('[id="key:marked/a"]')
    edit(browser, Keys.END + " new")
    browser.cut_off('"get"|prefix=marked/')
    save(browser)
    node.put("marked/b", "")
    browser.expect("#key-news", "does not answer. This may be out of date")
    equal(browser.texts(".is-old #value"), ["old"])
    browser.expect('[id="note:marked/"]', "May be out of date")
    browser.cut_off(None)
    browser.expect("#value", "old new")
    browser.expect('[id="key:marked/b"]')
    browser.expect_gone("#key-news .notice, #detail .is-old, #tree .note")


def test_different_keys_look_different(browser, cluster):
    node = cluster.nodes[0]
    shown = {" ": r"\x20", " a": r"\x20a", "a b": "a b", "a b ": r"a b\x20", "a /": r"a\x20/",
             "a\u00a0b": r"a\xc2\xa0b", "a b\U000e0041": r"a b\xf3\xa0\x81\x81", "\u3164": r"\xe3\x85\xa4",
             "\u2764\ufe0f\u200d\U0001f525": "\u2764\ufe0f\u200d\U0001f525"}
    transact(node, *({"put": {"key": "blank/" + name, "value": "v"}} for name in shown))
    browser.open(node, "keys/blank/")
    browser.expect('[id="key:blank/%20"]')
    equal(sorted(browser.texts('[id*=":blank/"][aria-level="2"]')), sorted(shown.values()))
    browser.type("#key-search", r"blank/a b\x20" + Keys.ENTER)
    browser.expect("#key-title", r"blank/a b\x20")
    browser.expect("#value", "v")


def test_hostile_keys_and_values_stay_text_and_survive_an_edit(browser, cluster):
    node = cluster.nodes[0]
    pairs = [(b"hostile/" + text.replace(b"/", b"|"), text) for text in HOSTILE]
    transact(node, *({"put": {"key_b64": b64(key), "value_b64": b64(value)}} for key, value in pairs))
    for key, value in pairs:
        browser.open_key(node, key)
        browser.expect("#value")
        if value == MARKUP:
            equal(browser.expect("#value"), MARKUP.decode())
            equal(browser.expect("#key-title"), key.decode())
        shown = browser.expect("body")
        assert not set(shown) & set("\x00\x01\x1b\x7f\r\u202e\ufffd"), shown
        assert not browser.script("return window.ran || document.querySelector('main img, main script')")
        edit(browser, Keys.CONTROL + Keys.END + Keys.NULL + "!")
        save(browser)
        equal(stored(node, key), value + b"!")
    equal(node.ask_settled("GET", "/kv/?prefix=hostile/&count=1").json()["count"], len(pairs))
    equal(len(browser.texts('[id^="key:hostile/"]')), len(pairs))


def test_a_value_of_2_MiB_is_laid_out_in_parts_and_survives_an_edit(browser, cluster):
    node = cluster.nodes[0]
    document = json.dumps(list(range(1000000, 1240000))).encode()
    for key, value, typed in ("large/json", document, " "), ("large/bytes", bytes(range(256)) * 8192, "!"):
        assert len(value) >= 2 << 20
        node.put(key, value)
        browser.open_key(node, key)
        # It is the layout of megabytes of text that freezes a page.
        assert len(browser.expect("#value")) < 200000
        edit(browser, Keys.CONTROL + Keys.HOME + Keys.NULL + typed)
        assert len(browser.expect("#editor")) < 200000
        save(browser)
        assert node.get(key) == typed.encode() + value
    transact(node, {"delete": {"prefix": "large/"}})


def test_a_pasted_value_of_2_MiB_is_laid_out_in_parts(browser, cluster):
    node = cluster.nodes[0]
    browser.open(node, "keys/pasted?new")
    browser.type("#editor", "<>" + Keys.LEFT)
    browser.paste("#editor", r"'0123456789abcde\n'.repeat(1 << 17)")
    assert len(browser.expect("#editor", "<0123")) < 200000
    browser.expect("#detail", "Part 1 of")
    # Text that arrives in another way is split when the format changes.
    browser.script("document.querySelector('#editor').value = 'x'.repeat(100000) + "
                   "document.querySelector('#editor').value")
    browser.click_button("Hex")
    assert len(browser.expect("#editor", "78 78")) < 200000
    save(browser)
    assert node.get("pasted") == b"x" * 100000 + b"<" + b"0123456789abcde\n" * (1 << 17) + b">"
    transact(node, {"delete": {"key": "pasted"}})


def test_a_key_is_found_and_edited_by_keyboard(browser, cluster):
    def tab_to(name):
        for _ in range(40):
            if browser.script("return document.activeElement.id") == name:
                assert browser.script("return document.activeElement.matches(':focus-visible')")
                return
            browser.press(Keys.TAB)
        raise AssertionError(f"Tab does not reach #{name}")

    node = cluster.nodes[0]
    node.put("typed/folder/key", "old")
    browser.open(node)
    browser.expect("#nav-keys")
    tab_to("nav-keys")
    browser.press(Keys.ENTER)
    browser.expect("#tree")
    browser.press("/", "typed/")
    wait_for(lambda: browser.texts("[role=treeitem]") == ["folder/"], "the search")
    tab_to("tree")
    browser.press(Keys.ARROW_RIGHT)
    browser.expect('[id="key:typed/folder/key"]')
    browser.press(Keys.ARROW_DOWN, Keys.ENTER)
    browser.expect("#value", "old")
    tab_to("edit")
    browser.press(Keys.ENTER, "not ")
    tab_to("save")
    browser.press(Keys.ENTER)
    browser.expect("#value", "not old")
    tab_to("delete")
    browser.press(Keys.ENTER)
    browser.expect("#dialog")
    browser.press(Keys.ESCAPE)
    browser.expect_gone("#dialog")
    equal((browser.script("return document.activeElement.id"), node.get("typed/folder/key")), ("delete", b"not old"))


def test_json_is_formatted_on_request_and_keeps_every_token(browser, cluster):
    node = cluster.nodes[0]
    value = '\ufeff{"b":12345678901234567890,"2":[1.10,-0,1E400],"b":"\\u00e9\\/ é,:{ }","1":{\r\n}}\r\n'.encode()
    lines = ('{\n  "b": 12345678901234567890,\n  "2": [\n    1.10,\n    -0,\n    1E400\n  ],\n'
             '  "b": "\\u00e9\\/ é,:{ }",\n  "1": {}\n}\n')
    node.put("format", value)
    browser.open_key(node, "format")
    browser.click("#edit")
    unformatted = browser.expect("#editor", '{"b":1')
    browser.click("#format-json")
    equal(browser.texts("#editor"), [lines])
    browser.click_button("Undo")
    equal(browser.texts("#editor"), [unformatted])
    browser.click("#format-json")
    equal(node.get("format"), value)
    save(browser)
    equal(node.get("format"), ("\ufeff" + lines.replace("\n", "\r\n")).encode())


def test_a_new_line_feed_after_one_line_is_asked_about(browser, cluster):
    node = cluster.nodes[0]
    node.put("host", "db1")
    browser.open_key(node, "host")
    browser.click("#edit")
    browser.replace("#editor", "db2" + Keys.ENTER)
    browser.type("#editor", Keys.CONTROL + Keys.ENTER)
    browser.expect("#dialog-cluster", "dkv")
    equal(node.get("host"), b"db1")
    browser.complete("ends in a line feed")
    browser.click("#edit")
    equal(node.get("host"), b"db2\n")
    browser.replace("#editor", "db3" + Keys.ENTER)
    save(browser)
    equal(node.get("host"), b"db3\n")


def test_invalid_json_is_pointed_at_also_in_a_later_part(browser, cluster):
    node = cluster.nodes[0]
    value = ("[\r\n" + '  "an item of a long list",\r\n' * 1500 + '  {"é😀": 1}]').encode()
    node.put("invalid", value)
    browser.open_key(node, "invalid")
    browser.click("#edit")
    browser.click_button("Next")
    browser.type("#editor", Keys.CONTROL + Keys.END + Keys.NULL + Keys.LEFT * 2 + ";")
    browser.click_button("Previous")
    browser.click("#format-json")
    browser.expect("#editor-message", "line 1502, column 11: expected “,” or “}”")
    equal(browser.script("const e = document.activeElement;"
                         "return [e.value.slice(e.selectionStart, e.selectionEnd), e.scrollTop > 0]"), [";", True])
    check_layout(browser, "invalid-json")
    browser.click("#save")
    browser.expect("#dialog", "line 1502, column 11")
    equal(node.get("invalid"), value)


def test_the_formatter_agrees_with_the_parser_of_the_browser(browser, cluster):
    browser.open(cluster.nodes[0])
    equal(browser.script(r"""const [sample, chars] = arguments;
        return import('/ui/lib/json.js').then(({ formatJson }) => {
            const format = text => new TextDecoder().decode(formatJson(new TextEncoder().encode(text)));
            const outcome = parse => { try { return JSON.stringify(parse()); } catch (e) { return e.name; } };
            const texts = [...sample].flatMap((_, i) => ['', ...chars].flatMap(char =>
                [i, i + 1, 999].map(rest => sample.slice(0, i) + char + sample.slice(rest))));
            return [...texts, '['.repeat(100000)].filter(text => outcome(() => JSON.parse(format(text))) !==
                outcome(() => JSON.parse(text)).replace('SyntaxError', 'Error'));
        })""", r'{"a":[-1.5e+3,0,true,null,{},[]],"\u00e9\n":"x"} ', '{}[],:"\\0-.e \n\x7f\xa0\u2028'), [])


def test_keys_are_found_by_a_part_of_their_name(browser, cluster):
    node = cluster.nodes[0]
    names = [f"part/{i:03}/Needle" for i in range(120)]
    transact(node, *({"put": {"key": name, "value": name}} for name in names))
    node.put(b"part/\xff<b>needle", "odd")
    browser.open(node, "keys")
    browser.type("#key-contains", "eEdl")
    browser.expect("#match-status", "100 keys found so far")
    browser.cut_off("contains=")
    browser.click("#more-matches")
    browser.expect(".finder .notice", "does not answer")
    browser.cut_off(None)
    browser.click("#more-matches")
    browser.expect("#match-status", "121 keys found.")
    equal(browser.texts("#matches a"), names + [r"part/\xff<b>needle"])
    browser.type("#key-search", "part/11")
    browser.expect("#match-status", "10 keys found.")
    equal(browser.texts("#prefix-link"), [])
    check_layout(browser, "matches")
    equal(browser.script("return new Set([...document.querySelectorAll('#matches a')].map(e => e.offsetTop)).size"), 10)
    browser.type("#matches a", Keys.DOWN)
    browser.press(Keys.ENTER)
    browser.expect("#value", names[111])
    browser.click_button("Delete")
    browser.complete(names[111])
    browser.expect("#match-status", "9 keys found.")
    browser.type("#key-contains", "x")
    browser.expect(".finder", "No name contains")
    browser.replace("#key-contains", "")
    browser.expect('[id="folder:part/110/"]')
