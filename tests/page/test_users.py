"""Users and roles, and signing in with a password."""
from selenium.webdriver.common.keys import Keys

from nodes import Cluster, equal, quote
from test_keys import edit, save
from test_layout import check_layout

USER, ROLE = "<b>zoë/a?%", "<i>shop/#"


def add_user(browser, name, password):
    browser.click("#add-user")
    browser.press(name, Keys.TAB, password, Keys.TAB, password, Keys.ENTER)


def grant_role(browser, user, role):
    browser.click_labelled("Grant role " + user)
    browser.choose("#user-role", role)
    browser.complete("Grant a role")


def log_in(browser, name, password):
    browser.click_button("Use a password")
    browser.press(name, Keys.TAB, password, Keys.ENTER)


def test_roles_and_users_are_edited(browser, cluster):
    def stored(kind, name):
        return node.ask_settled("GET", f"/access/{kind}/{quote(name)}").json()

    def login_status(password):
        return node.ask_settled("POST", "/access/login", {"name": USER, "password": password}, token=None).status

    node = cluster.nodes[0]
    browser.open(node, "roles")
    browser.sign_in(cluster.token)
    browser.click("#add-role")
    browser.press(ROLE, Keys.ENTER)
    for right, kind, keys in (("Read and list", "All keys", ""), ("Write", "A prefix", r"b\xfe/"),
                              ("Write", "One key", "<c>"), ("Read, list and write", "A range", "d\tf")):
        browser.click_labelled("Grant permission " + ROLE)
        browser.choose("#permission-type", right)
        browser.choose("#permission-kind", kind)
        if keys:
            browser.type("#permission-key", keys)
        browser.complete("Grant a permission")
    wanted = [{"type": "read", "prefix": ""}, {"type": "write", "key": "<c>"}, {"type": "write", "prefix_b64": "Yv4v"},
              {"type": "readwrite", "key": "d", "range_end": "f"}]
    equal(stored("roles", ROLE)["permissions"], wanted)

    browser.click("#nav-users")
    browser.expect("#view", "No users")
    add_user(browser, USER, "first")
    grant_role(browser, USER, ROLE)
    grant_role(browser, USER, "root")
    equal((stored("users", USER)["roles"], login_status("first")), ([ROLE, "root"], 200))
    check_layout(browser, "users")
    browser.click_labelled("Set password " + USER)
    browser.press("second", Keys.TAB, "secon", Keys.ENTER)
    browser.expect("#dialog-error", "differ")
    browser.press("d", Keys.ENTER)
    browser.click_labelled(f"Revoke root from {USER}")
    browser.complete("Revoke root")
    equal((stored("users", USER)["roles"], login_status("first"), login_status("second")), ([ROLE], 401, 200))

    browser.click("#nav-roles")
    browser.expect("#roles", f"readwrite from d to before f×{USER}")
    check_layout(browser, "roles")
    for permission in "read all keys", r"write prefix b\xfe/":
        browser.click_labelled(f"Revoke {permission} from {ROLE}")
        browser.complete(permission)
    equal(stored("roles", ROLE)["permissions"], wanted[1::2])
    browser.click_labelled("Delete " + ROLE)
    browser.complete(USER)
    browser.click("#nav-users")
    browser.click_labelled("Delete " + USER)
    browser.complete("Delete the user")
    equal((stored("roles", ROLE)["status"], stored("users", USER)["status"]), (404, 404))

    add_user(browser, "..", "")
    browser.click_labelled("Delete ..")
    browser.confirm("Delete the user")
    browser.expect("#dialog-error", "Use dkvctl")


def test_a_user_signs_in_and_edits_a_key_of_its_range(browser, cluster):
    node = cluster.nodes[0]
    node.put("m", "old")
    node.ask_settled("POST", "/access/users", {"name": "ranged", "password": "secret"})
    node.ask_settled("POST", "/access/roles", {"name": "range"})
    node.ask_settled("POST", "/access/roles/range/grant", {"type": "readwrite", "key": "k", "range_end": "p"})
    node.ask_settled("PUT", "/access/users/ranged/roles/range")
    browser.open_key(node, "m")
    log_in(browser, "ranged", "wrong")
    browser.expect("#sign-in-error", "password")
    check_layout(browser, "password")
    browser.replace("#password", "secret" + Keys.ENTER)
    edit(browser, Keys.END + "er")
    save(browser)
    equal(node.get("m"), b"older")
    browser.open_key(node, "p")
    browser.expect("#detail", "No right to read")
    browser.open(node, "users")
    browser.expect("#view", "Not allowed")
    return "status of 401"


def test_authentication_is_enabled_and_root_is_shown_as_root(browser, _):
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        browser.open(node, "users")
        browser.click("#set-auth")
        browser.confirm("Enable authentication")
        browser.expect("#dialog-error", "root")
        browser.press(Keys.ESCAPE)
        add_user(browser, "root", "secret")
        grant_role(browser, "root", "root")
        browser.click("#set-auth")
        browser.confirm("Enable authentication")
        log_in(browser, "root", "secret")
        equal((browser.expect("#account .name"), node.ask_settled("GET", "/node").status), ("root", 401))
        node.ask_settled("POST", "/leases", {"ttl": "1h"}, token=browser.script("return sessionStorage['dkv.token']"))
        browser.click("#nav-leases")
        equal(browser.expect("[data-title=Owner]"), "root user")
        browser.click("#nav-users")
        browser.click_button("Disable…")
        browser.confirm("Disable authentication")
        browser.expect("#auth", "Authentication is off")
        equal(node.ask_settled("GET", "/node").status, 200)
        browser.check_console("status of 40[19]")
        browser.reset()


def test_an_open_node_with_a_token_file_asks_for_it_to_add_a_user(browser, _):
    cluster = Cluster(1, tokens=True)
    cluster.conf = cluster.conf.replace("mode = token", "mode = off")
    with cluster:
        browser.open(cluster.nodes[0], "users")
        add_user(browser, "early", "")
        browser.expect("#dialog-error", "token")
        browser.press(Keys.ESCAPE)
        browser.click('#view [href="#/tokens"]')
        browser.sign_in(cluster.token)
        browser.expect("#view", "No tokens")
        browser.click("#nav-users")
        add_user(browser, "early", "")
        browser.expect("#users", "early no password")
        browser.check_console("status of 403")
        browser.reset()


def test_a_writer_is_limited_and_keeps_its_limit_with_a_new_secret(browser, cluster):
    def limit():
        return node.ask_settled("GET", "/access/tokens/runaway").json().get("max_writes")

    node = cluster.nodes[0]
    secret = node.ask_settled("PUT", "/access/tokens/runaway", {"rules": ["allow write *"]}).json()["token"]
    node.ask_settled("DELETE", "/kv/absent", token=secret)
    browser.open(node, "writers")
    browser.sign_in(cluster.token)
    browser.click_labelled("Limit runaway")
    browser.type("#max-writes", "250")
    browser.complete("Limit the token")
    browser.expect("#writers", "250")
    check_layout(browser, "writers")
    browser.click("#nav-tokens")
    browser.expect("#tokens", "at most 250")
    browser.click_labelled("New secret runaway")
    browser.click_button("Replace")
    browser.complete("The token runaway")
    equal(limit(), 250)
    browser.click("#nav-writers")
    browser.click_labelled("Limit runaway")
    browser.type("#max-writes", Keys.END + 3 * Keys.BACKSPACE)
    browser.complete("Limit the token")
    equal(limit(), None)
    node.ask_settled("DELETE", "/access/tokens/runaway")
