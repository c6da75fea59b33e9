"""dkvctl and the Python package reach the cluster that was meant, and give their secrets to nobody else."""
# needs: module:h11 nginx
# stages: gcc
import concurrent.futures
import contextlib
import os
import shutil
import socket
import subprocess
import sys
import tempfile
from pathlib import Path
from unittest import mock

import dkvctl
from nodes import PATIENCE_S, SRCDIR, WORK, Cluster, Tap, equal, free_port, tests_of, wait_for
from python_lib import Relay, raises

sys.path.insert(0, SRCDIR + "/contrib/python")
import dkv  # noqa: E402

HOME = Path(WORK)


def run(*args, code=0, says="", stdin="", **variables):
    result = subprocess.run([os.environ["TEST_DKVCTL"], *map(str, args)], env=dkvctl.environment() | variables,
                            input=stdin, capture_output=True, text=True, timeout=PATIENCE_S, cwd=HOME)
    assert result.returncode == code and says in result.stdout + result.stderr, result
    return result


def afar(url):
    """A client cannot tell that this address leads to its own machine."""
    return url.replace("http://127.0.0.1", "0.0.0.0")


@contextlib.contextmanager
def nginx(target, location="/", limit=""):
    """Yields its URL. It removes the location from each path."""
    directory, port = tempfile.mkdtemp(dir=WORK), free_port()
    temporary = " ".join(f"{kind}_temp_path {kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    Path(directory, "nginx.conf").write_text(f"""
        daemon off; master_process off; pid nginx.pid; error_log log; events {{}}
        http {{ access_log off; {temporary} limit_req_zone all zone=slow:1m rate=8r/s;
            server {{ listen 127.0.0.1:{port}; {limit}
                location {location} {{ proxy_pass {target.url}/; proxy_http_version 1.1; proxy_buffering off; }}
            }} }}""")

    def listens():
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0
    with subprocess.Popen(["nginx", "-p", directory, "-c", "nginx.conf"], stderr=subprocess.DEVNULL) as process:
        try:
            wait_for(listens, "nginx")
            yield f"http://127.0.0.1:{port}{location}"
        finally:
            process.kill()


class Running:
    """A dkvctl in the background."""

    def __init__(self, stack, endpoints, *args):
        self.log = Path(tempfile.mkdtemp(dir=WORK), "log")
        with self.log.open("w") as log:
            self.process = stack.enter_context(dkvctl.started(endpoints, *args, stdout=log, stderr=log))

    def says(self, text):
        wait_for(lambda: text in self.log.read_text(), text)

    def ends(self, code, text):
        equal(self.process.wait(PATIENCE_S), code, self.log.read_text())
        assert text in self.log.read_text(), self.log.read_text()


def connect(*endpoints):
    return dkv.Client([endpoint.url for endpoint in endpoints], timeout=PATIENCE_S)


def has_waiters(target, count):
    return target.ask_settled("GET", "/locks?prefix=job").json()["locks"][0]["waiter_count"] == count


def test_a_secret_goes_out_in_clear_text_only_after_http():
    relay = Relay(node)
    far = afar(relay.url)
    (HOME / "far.conf").write_text(f"endpoints = {far}\ntoken = {cluster.token}\n")
    login = dict(DKVCTL_USER="shop", DKVCTL_PASSWORD="password")
    for words, variables in ((["--endpoints", far, "count"], dict(DKVCTL_TOKEN=cluster.token)),
                             (["--endpoints", f"{node.url},{far}", "count"], dict(DKVCTL_TOKEN=cluster.token)),
                             (["--endpoints", far, "status"], dict(DKVCTL_TOKEN=cluster.token)),
                             (["--config", "far.conf", "watch", "k"], {}),
                             (["count"], login | dict(DKVCTL_ENDPOINTS=far)),
                             (["--endpoints", far, "user", "add", "shop"], {}),
                             (["snapshot", "from-etcd", far, "etcd.backup"], login)):
        run(*words, code=2, says=f"{far} in clear text", stdin="password", **variables)
    for options in dict(token=cluster.token), dict(user="shop", password="password"), dict(config=HOME / "far.conf"):
        with raises(dkv.ConfigError, f"{far} in clear text"):
            dkv.Client(far, **options)
    equal(relay.connections, 0)
    run("--endpoints", far, "health")
    run("--config", "far.conf", "--endpoints", "http://" + far, "put", "k", "v")
    for endpoint in "http://" + far, f"localhost:{node.port}":
        equal(dkv.Client(endpoint, token=cluster.token, timeout=PATIENCE_S).get("k").value, b"v")


def test_the_address_of_a_member_gets_a_token_only_after_http():
    class Advertising(Cluster):
        def configuration(self, member):
            return super().configuration(member) + f"[http]\nadvertise = far.localhost:{member.port}\n"

    with Advertising(2, tokens=True) as pair:
        near, far = f"127.0.0.1:{pair.nodes[0].port}", f"far.localhost:{pair.nodes[1].port}"
        result = run("--debug", "--endpoints", near, "slowlog", says=f"{far} in clear text", DKVCTL_TOKEN=pair.token)
        assert f"{far}/" not in result.stderr, result
        run("--debug", "--endpoints", "http://" + near, "slowlog", says=f"{far}/node", DKVCTL_TOKEN=pair.token)


def test_a_path_is_no_host():
    for path in "/run/dkv", "./dkv", "run/dkv.sock", "unix:dkv", "unix:/run/dkv", "http:///run/dkv", "http://unix:/dkv":
        run("--endpoints", path, "count", code=2, says="a path or a Unix socket")
        with raises(dkv.ConfigError, "a path or a Unix socket"):
            dkv.Client(path)


def test_a_named_file_beats_the_variables():
    (HOME / "closed.conf").write_text(f"endpoints = {node.url}\ntoken = {cluster.token}\ncluster = dkv\n")
    (HOME / "address.conf").write_text(f"endpoints = {node.url}\n")
    (HOME / "token.conf").write_text(f"token = {cluster.token}\n")
    elsewhere = dict(DKVCTL_ENDPOINTS=other.url, DKVCTL_CLUSTER="other", DKVCTL_CACERT="absent")
    for name, variables in (("closed", elsewhere), ("closed", dict(DKVCTL_TOKEN="wrong", DKVCTL_CLUSTER="other")),
                            ("closed", dict(DKVCTL_USER="shop", DKVCTL_PASSWORD_FILE="absent")),
                            ("address", dict(DKVCTL_TOKEN=cluster.token)),
                            ("address", dict(DKVCTL_TOKEN=cluster.token, DKVCTL_ENDPOINTS=node.url)),
                            ("token", dict(DKVCTL_ENDPOINTS=node.url))):
        equal(run("--config", name + ".conf", "put", "named", name, **variables).stderr, "")
        with mock.patch.dict(os.environ, variables):
            assert dkv.Client(config=HOME / f"{name}.conf").delete("named"), (name, variables)
    # This token is meant for the endpoints of the variable.
    variables = dict(DKVCTL_ENDPOINTS=other.url, DKVCTL_TOKEN=cluster.token)
    run("--config", "address.conf", "count", code=8, says="taken from variables", **variables)
    with mock.patch.dict(os.environ, variables), raises(dkv.Error, "taken from variables", code="token_needed"):
        dkv.Client(config=HOME / "address.conf").get("named")
    run("put", "named", "other", DKVCTL_CONFIG="closed.conf", DKVCTL_ENDPOINTS=other.url)
    equal((node.get("named"), other.get("named")), (None, b"other"))


def test_a_key_behind_a_proxy_is_exact_or_refused():
    fragile = "/p/a", "p//é", "p/./a", "p/b/../a", "p/..", ".", "../cluster"
    for location in "/dkv/", "/":
        with nginx(other, location) as url:
            proxied = dkv.Client(url, timeout=PATIENCE_S)
            for key in fragile:
                for words in ["put", key, "v"], ["get", key], ["del", key], ["lock", key, "--", "true"]:
                    run("--endpoints", url, *words, code=2, says="slashes or dots")
                for call in proxied.get, proxied.delete, lambda name, one=proxied: one.lock(name).acquire():
                    with raises(dkv.Error, "slashes or dots", code="bad_key", may_have_applied=False):
                        call(key)
            for key in "p/...", "p/.a/", "p/%2F%2e", "p/a b+c?d", "p/#;\\é":
                run("--endpoints", url, "put", key, "v")
                equal((other.get(key), proxied.delete(key), other.get(key)), (b"v", True, None))
            assert proxied.txn([], [dkv.put("p//a", "v")])
            equal(run("--endpoints", url, "list", "p//").stdout.split()[-1], "p//a")
    run("--endpoints", other.url + "/dkv", "user", "delete", "--yes", "a/roles/b", code=2, says="decode the slash")
    for key in fragile:
        run("--endpoints", other.url, "put", key, "v")
        equal((other.get(key), connect(other).delete(key)), (b"v", True))


def test_retries_get_through_a_proxy_that_limits_the_rate():
    other.put("limited/a", "1")
    with nginx(other, limit="limit_req zone=slow;") as first, \
            nginx(other, limit="limit_req zone=slow; limit_req_status 429; keepalive_timeout 0;") as second:
        for url in first, second, f"{first},{second}":
            run("--endpoints", url, "export", "limited/", says="limited/a")
            run("--endpoints", url, "lock", "limited/lock", "--", "true")
            run("--endpoints", url, "watch", "--initial", "limited/a", "--", "sh", "-c", "exit 42", code=42)
            with dkv.Client(url, timeout=PATIENCE_S) as client:
                equal(next(client.mirror("limited/"))["limited/a"], b"1")


def test_an_error_names_the_proxy_that_causes_it():
    far, down, refusing = "http://" + afar(other.url), f"http://127.0.0.1:{free_port()}", Relay(other)
    refusing.on_request = lambda _: b"HTTP/1.1 407 Proxy Authentication Required\r\nContent-Length: 0\r\n\r\n"
    for variable, endpoint in ("http_proxy", far), ("ALL_PROXY", far), ("https_proxy", far.replace("http", "https")):
        for proxy in down, refusing.url:
            variables = {variable: proxy.replace("//", "//user:secret@"), "no_proxy": "", "NO_PROXY": ""}
            result = run("--endpoints", endpoint, "put", "k", "v", code=6, says="the proxy in " + variable, **variables)
            assert "secret" not in result.stderr, result
    run("--endpoints", "http://" + afar(down), "count", code=6, says="that dkvd runs", http_proxy=refusing.url,
        no_proxy="0.0.0.0")
    with nginx(other, limit="client_max_body_size 1;") as url:
        run("--endpoints", url, "put", "k", "long", code=9, says="client_max_body_size")
    with nginx(other, limit="large_client_header_buffers 2 1k;") as url:
        run("--endpoints", url, "get", "é" * 400, code=9, says="large_client_header_buffers")
    # One proxy has the port of the endpoint, and libcurl does not know the scheme of the other.
    for proxy in down, "unknown://127.0.0.1":
        for exempt in "", "other.test":
            run("--endpoints", "http://" + afar(down), "count", code=6, says="the proxy in http_proxy",
                http_proxy=proxy, no_proxy=exempt, NO_PROXY="")
    run("--endpoints", "http://" + afar(down), "count", code=6, says="that dkvd runs", http_proxy=down,
        no_proxy="other.test,0.0.0.0")


def test_a_client_does_not_move_to_a_cluster_of_the_same_name():
    with Cluster(1) as own, contextlib.ExitStack() as stack:
        twin = Cluster(1)
        first, stray = own.nodes[0], twin.nodes[0]
        first.put("twin", "own")
        first.ask_settled("POST", "/lock/job?ttl=1h")
        watch = Running(stack, [first, stray], "watch", "--initial", "twin")
        waiter = Running(stack, [first, stray], "lock", "job", "--", "true")
        hasty = Running(stack, [first, stray], "--timeout", "3s", "watch", "--initial", "twin")
        client = connect(first, stray)
        states = client.mirror("twin")
        equal(next(states)["twin"], b"own")
        for each, text in (watch, "own"), (hasty, "own"), (waiter, "Waiting"):
            each.says(text)
        stack.enter_context(twin)
        first.kill()
        client._transport.config.timeout = 1
        with raises(dkv.Unavailable, "make a new client", code="cluster_replaced"):
            wait_for(lambda: next(states) is None)
        with raises(dkv.Unavailable, may_have_applied=False):
            client.put("twin", "astray")
        hasty.ends(1, "start the command again")
        waiter.says("skipping")
        own.start()
        client.put("twin", "back", timeout=PATIENCE_S)
        watch.says("back")
        equal((waiter.process.poll(), stray.get("twin")), (None, None))


def test_nothing_goes_on_unaware_in_a_rebuilt_cluster():
    with Cluster(1) as own, nginx(own.nodes[0]) as url, contextlib.ExitStack() as stack:
        only, proxy = own.nodes[0], mock.Mock(url=url)
        only.put("app/gone", "old")
        only.ask_settled("POST", "/lock/job?ttl=1h")
        initial = Running(stack, [proxy], "watch", "--prefix", "--initial", "app/")
        ending = [Running(stack, [proxy], "watch", "--prefix", "--since", "1", *flags, "app/")
                  for flags in ([], ["--initial"])]
        only.put("app/gone", "seen")
        waiter = Running(stack, [proxy], "lock", "job", "--", "true")
        holder = Running(stack, [proxy], "lock", "--ttl", "1h", "held", "--", "sh", "-c", "echo holds; read line")
        client = stack.enter_context(connect(proxy))
        lock, states = client.lock("mine", ttl=3600), client.mirror("app/")
        equal((lock.acquire(), list(next(states))), (True, ["app/gone"]))
        waiting = concurrent.futures.ThreadPoolExecutor().submit(client.lock("job").acquire)
        wait_for(lambda: has_waiters(only, 2), "the waiters")
        for each, text in [(each, "seen") for each in (initial, *ending)] + [(holder, "holds")]:
            each.says(text)

        only.kill()
        shutil.rmtree(only.path)
        own.start()
        only.put("app/new", "fresh")
        wait_for(lambda: list(next(states)) == ["app/new"])
        initial.says("fresh")
        initial.says("delete")
        for each in *ending, waiter:
            each.ends(1, "rebuilt or replaced")
        holder.process.stdin.write("\n")
        holder.process.stdin.flush()
        holder.ends(1, "lost the lock")
        with raises(dkv.Error, code="cluster_replaced"):
            waiting.result(PATIENCE_S)
        with raises(dkv.LeaseLost, "rebuilt or replaced"):
            lock.release()
        with client.lock("job"):
            equal(client.get("app/new").value, b"fresh")


def test_a_watch_that_cannot_know_the_deletes_fails():
    for value in "1", "2", "3":
        other.put("lost/a", value)
    run("--endpoints", other.url, "--yes", "compact", "--revision", connect(other).put("lost/a", "4"))
    run("--endpoints", other.url, "watch", "--prefix", "--initial", "--since", "1", "lost/", code=1,
        says="list the keys")


def test_put_refuses_an_empty_input():
    run("--endpoints", other.url, "put", "piped", stdin="old")
    run("--endpoints", other.url, "put", "piped", code=2, says="standard input is empty")
    equal(other.get("piped"), b"old")
    run("--endpoints", other.url, "put", "piped", "")
    equal(other.get("piped"), b"")


def test_a_lock_that_is_lost_between_renewals_fails():
    for theft in "del stolen", "del --prefix --end-locks stol", "lease revoke $DKVCTL_LEASE":
        run("lock", "--ttl", "1h", "stolen", "--", "sh", "-c", f"$TEST_DKVCTL --yes {theft}", code=1,
            says="ended with exit code 0", DKVCTL_ENDPOINTS=other.url)
        other.ask_settled("DELETE", "/kv/stolen")


tap = Tap()
with Cluster(1, tokens=True) as cluster, Cluster(1) as open_cluster:
    node, other = cluster.nodes[0], open_cluster.nodes[0]
    for test in tests_of(dict(globals())):
        tap.run(test)
tap.finish()
