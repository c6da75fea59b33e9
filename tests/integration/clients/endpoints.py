"""dkvctl and the Python package reach the cluster that was meant, and give their secrets to nobody else."""
# needs: module:urllib3 nginx
# stages: main gcc
import os
import subprocess
import sys
from pathlib import Path

import dkvctl
from nodes import PATIENCE_S, SRCDIR, WORK, Cluster, Tap, equal, tests_of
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


tap = Tap()
with Cluster(1, tokens=True) as cluster:
    node = cluster.nodes[0]
    for test in tests_of(dict(globals())):
        tap.run(test)
tap.finish()
