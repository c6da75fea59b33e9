"""The page over HTTPS, with access.mode = token."""
from selenium.webdriver.common.keys import Keys

from nodes import equal, quote, wait_for
from test_keys import edit, save
from test_layout import check_layout


def make_token(node, name, *rules, **fields):
    return node.ask_settled("PUT", "/access/tokens/" + name, {"rules": list(rules), **fields}).json()["token"]


def test_signing_in_and_out(browser, cluster):
    node = cluster.nodes[0]
    browser.open(node)
    browser.expect("#token")
    check_layout(browser, "sign-in")
    browser.check_console()
    browser.sign_in("dkv_wrong")
    browser.expect("#sign-in-error", "not valid")
    browser.replace("#token", cluster.token + Keys.ENTER)
    browser.expect("#verdict", "is healthy")
    equal(browser.texts("#account .name"), ["root"])
    assert cluster.token not in browser.script("return location.href + document.cookie + JSON.stringify(localStorage)")
    browser.driver.refresh()
    browser.click("#sign-out")
    browser.expect("#token")
    equal(browser.script("return sessionStorage.length"), 0)
    return "status of 401"


def test_the_links_stay_in_place_while_the_header_fills(browser, cluster):
    def positions():
        found = []
        for width in 360, 1000, 1280, 1440:
            browser.resize(width)
            found.append(browser.script("const {x, y} = document.querySelector('#nav-leases').getBoundingClientRect();"
                                        "return [x, y]"))
        return found

    browser.open(cluster.nodes[0], "locks")
    browser.expect("#token")
    browser.cut_off("/node")
    browser.sign_in(cluster.token)
    browser.expect("#nav-leases")
    before = positions()
    browser.cut_off(None)
    browser.expect("#where", "via")
    equal(positions(), before)


def test_changes_name_their_writers_and_are_filtered_by_them(browser, cluster):
    node = cluster.nodes[0]
    node.put("written/a", "1")
    node.put("written/a", "2")
    node.ask_settled("DELETE", "/kv/written/a", token=make_token(node, "cleaner", "allow write written/"))
    node.ask_settled("DELETE", "/access/tokens/cleaner")
    browser.open(node, "keys/written/")
    browser.sign_in(cluster.token)
    browser.click("#deleted summary")
    browser.expect("#deleted-keys", "cleaner")
    browser.click("#changed summary")
    wait_for(lambda: browser.texts("#changed-keys td:last-child") == ["cleaner", "root", "root"])
    check_layout(browser, "changes")
    browser.type("#changed-by", "cleaner")
    wait_for(lambda: browser.texts("#changed-keys td:last-child") == ["cleaner"])
    browser.click("#changed-keys a")
    browser.expect("#versions", "cleaner")
    browser.type("#history-by", "root")
    wait_for(lambda: browser.texts("#versions td:nth-child(3)") == ["root"])


def test_a_token_is_created_and_revoked(browser, cluster):
    node = cluster.nodes[0]
    browser.open(node, "tokens")
    browser.sign_in(cluster.token)
    browser.click("#create-token")
    browser.type("#token-name", "made")
    browser.type("#token-rules", "allow read <i>shop/\n<b>nonsense")
    browser.click("#dialog-confirm")
    browser.expect("#dialog-error", "<b>nonsense")
    browser.replace("#token-rules", "allow read <i>shop/")
    browser.click("#dialog-confirm")
    secret = browser.expect("#token-secret", "dkv_")
    browser.confirm("not shown again")
    browser.expect("#tokens", "allow read <i>shop/")
    check_layout(browser, "tokens")
    assert secret not in browser.driver.page_source
    wait_for(lambda: node.ask("GET", "/access/self", token=secret).json().get("name") == "made")
    browser.click('[aria-label="Revoke made"]')
    browser.confirm("Revoke made?")
    browser.expect_gone('[aria-label="Revoke made"]')
    equal(node.ask_settled("GET", "/node", token=secret).status, 401)
    return "status of 400"


def test_a_token_is_edited(browser, cluster):
    def stored(name="edited"):
        return node.ask_settled("GET", "/access/tokens/" + name).json()

    node = cluster.nodes[0]
    odd = ["allow list *", {"literal": "deny list irc/#"}, {"literal": "deny list a\u202e "}]
    secret = make_token(node, "edited", *odd, ttl="30d")
    node.ask_settled("PUT", "/access/tokens/anna", {"rules": [], "certificate": "anna"})
    before = stored()
    browser.open(node, "tokens")
    browser.sign_in(cluster.token)
    browser.click_labelled("Edit edited")
    browser.type("#token-rules", Keys.CONTROL + Keys.END + Keys.NULL + "\nallow read new\\x2f")
    browser.complete("Edit edited")
    browser.expect("#tokens", "allow read new/")
    equal((stored()["rules"], stored()["expires"]), (odd + ["allow read new/"], before["expires"]))
    equal(node.ask_settled("GET", "/kv/new/a", token=secret).status, 404)

    browser.click_labelled("Edit anna")
    browser.choose("#token-expiry", "After…")
    check_layout(browser, "token-edit")
    browser.complete("Edit anna")
    browser.expect("[data-key=anna]", "in 90 d")
    equal(stored("anna")["certificate"], "anna")

    browser.click_labelled("New secret edited")
    browser.confirm("Replace the secret")
    tokens = secret, browser.expect("#token-secret", "dkv_")
    browser.complete("not shown again")
    equal([node.ask_settled("GET", "/kv/new/a", token=token).status for token in tokens], [401, 404])
    equal(stored()["expires"], before["expires"])

    browser.click_labelled("Edit edited")
    make_token(node, "edited", "allow read theirs/")
    browser.confirm("Edit edited")
    browser.expect("#dialog-error", "changed or revoked meanwhile")
    equal(stored()["rules"], ["allow read theirs/"])


def test_the_right_to_back_up_offers_no_restore(browser, cluster):
    node = cluster.nodes[0]
    browser.open(node, "backups")
    browser.sign_in(make_token(node, "saver", "allow backup *"))
    browser.expect(".list", "No backups on this node")
    browser.expect("#archive", "There is none")
    equal(browser.texts("#nav a, #view button"), ["Overview", "Members", "Backups", "Download backup"])
    browser.click("#backup-download")
    browser.expect("#backup-status", "Downloaded")


def test_a_restricted_token_sees_only_its_keys(browser, cluster):
    node = cluster.nodes[0]
    for key in "shop/open", "shop/prices/tea", "hidden/key":
        node.put(key, "value of " + key)
    secret = make_token(node, "shop", "allow list shop/", "allow read shop/", "allow write shop/",
                        "deny write shop/prices/")
    browser.open(node, "keys")
    browser.sign_in(secret)
    browser.click('[id="key:shop/open"]')
    equal(browser.texts("#nav a"), ["Overview", "Keys", "Leases", "Locks", "Members"])
    assert "hidden" not in browser.expect("body")
    edit(browser, "new ")
    save(browser)
    assert b"new " in node.get("shop/open")
    browser.open_key(node, "shop/prices/tea")
    browser.expect("#value", "value of shop/prices/tea")
    equal(browser.texts("#edit, #delete"), [])
    browser.open(node, "keys/shop/prices/")
    browser.click("#values-toggle")
    browser.expect("#values", "value of shop/prices/tea")
    browser.open_key(node, "hidden/key")
    browser.expect("#detail", "No right to read")
    browser.open(node, "members")
    browser.expect("#members", "n3")
    equal(browser.texts("#view button"), [])
    browser.open(node, "backups")
    browser.expect("#view", "Not allowed")


def test_an_edit_survives_an_expired_token(browser, cluster):
    node = cluster.nodes[0]
    rules = ["allow list *", "allow read *", "allow write *"]
    node.put("draft", "old")
    browser.open_key(node, "draft")
    browser.sign_in(make_token(node, "brief", *rules))
    edit(browser, Keys.END + " unsaved")
    node.ask_settled("PUT", "/access/tokens/brief", {"rules": rules, "ttl": "2s", "keep_secret": True})
    browser.expect("#sign-in-error", "expired")
    equal(browser.texts("#view, #nav a"), [])
    browser.script("""const banner = document.querySelector('#banner');
        window.banners = '';
        new MutationObserver(() => { banners += banner.textContent; }).observe(banner, { childList: true })""")
    browser.sign_in(cluster.token)
    save(browser)
    equal(node.get("draft"), b"old unsaved")
    assert "token" not in (banners := browser.script("return banners")), banners
    return "status of 401"


def test_a_weaker_token_sees_nothing_of_the_previous_one(browser, cluster):
    def replace_token(name, secret):
        node.ask_settled("DELETE", "/access/tokens/" + name)
        browser.sign_in(secret)

    node = cluster.nodes[0]
    node.put("own/key", "old")
    node.put("other/key", "theirs")
    browser.open_key(node, "own/key")
    browser.sign_in(make_token(node, "wide", "allow list *", "allow read *", "allow write *"))
    browser.expect('[id="folder:other/"]')
    edit(browser, Keys.END + " unsaved")
    replace_token("wide", make_token(node, "narrow", "allow list own/", "allow read own/", "allow write own/"))
    browser.expect("#account", "narrow")
    browser.expect('[id="key:own/key"][aria-selected=true]')
    equal((browser.texts("#editor"), browser.texts('[id="folder:other/"]')), (["old unsaved"], []))
    replace_token("narrow", make_token(node, "weak", "allow list other/", "allow write own/"))
    browser.expect("#detail", "No right to read")
    browser.expect("#toast", "discarded")
    browser.expect('[id="key:other/key"]')
    equal(browser.texts('#editor, #save, [id="key:own/key"]'), [])
    browser.open(node, "keys/other/")
    browser.expect("#count")
    equal(browser.texts("#detail .list"), [])
    return "status of 40[13]"


def test_a_revoked_token_closes_a_dialog_unless_it_has_a_secret(browser, cluster):
    node = cluster.nodes[0]
    rules = [f"allow {right} *" for right in ("list", "read", "write", "admin")]
    node.put("asked", "x")
    browser.open_key(node, "asked")
    browser.sign_in(make_token(node, "first", *rules))
    browser.click("#delete")
    browser.expect("#dialog", "asked")
    node.ask_settled("DELETE", "/access/tokens/first")
    browser.expect("#token")
    browser.expect_gone("#dialog")
    browser.sign_in(make_token(node, "second", *rules))
    browser.click("#nav-tokens")
    browser.click("#create-token")
    browser.type("#token-name", "third" + Keys.ENTER)
    secret = browser.expect("#token-secret", "dkv_")
    node.ask_settled("DELETE", "/access/tokens/second")
    browser.expect("#token")
    equal((browser.texts("#token-secret"), node.get("asked")), ([secret], b"x"))
    return "status of 401"


def test_the_rule_that_refuses_a_list_is_named(browser, cluster):
    node = cluster.nodes[0]
    node.put("app/key", "x")
    browser.open(node, "keys")
    browser.sign_in(make_token(node, "most", "allow list *", "deny list secret/"))
    browser.expect(".finder", "deny list secret/")
    browser.type("#key-search", "app/")
    browser.expect('[id="key:app/key"]')


def test_a_search_stays_within_permissions(browser, cluster):
    node = cluster.nodes[0]
    for folder in "one", "two", "two/open", "two/secret", "three":
        node.put(folder + "/wanted", "")
    browser.open(node, "keys")
    browser.sign_in(make_token(node, "finder", "allow list one/", "allow list two/", "allow list two/open/",
                               "deny list two/secret/"))
    browser.replace("#key-search", "")
    browser.type("#key-contains", "want")
    browser.expect("#match-status", "2 keys found.")
    equal(browser.texts("#matches a"), ["one/wanted", "two/open/wanted"])
    browser.expect(".finder .notice", "deny list two/secret/")
    browser.type("#key-search", "three/")
    browser.expect(".finder .notice", "Nothing was searched")


def test_a_reader_sees_the_time_that_a_key_has_left(browser, cluster):
    node = cluster.nodes[0]
    node.put("timed/käse", "x", "?ttl=150m")
    browser.open(node, "keys/timed/k%C3%A4se")
    browser.sign_in(make_token(node, "timer", "allow read timed/", "allow list timed/"))
    browser.expect("#key-expires", "in 2 h")
    node.ask_settled("DELETE", "/access/tokens/timer")
    # A later scenario on this cluster expects no lease.
    node.ask_settled("DELETE", "/kv/" + quote("timed/käse"))
    wait_for(lambda: not node.ask_settled("GET", "/leases").json()["leases"], "the end of the key's lease")
    return "status of 401"
