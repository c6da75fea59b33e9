"""A node is closed unless somebody opens it: what it refuses, and how an unset mode follows the cluster."""
# needs: namespace:net-if-root plugin:tls setpriv
import os
import signal
import subprocess
import tempfile
from pathlib import Path

from intruder import intruding
from nodes import SRCDIR, WORK, Cluster, Tap, equal, tests_of, wait_for

DKVD = os.environ["TEST_DKVD"]
# With these, the modes of files apply to root too.
UNPRIVILEGED = ["setpriv", "--bounding-set=-dac_override,-dac_read_search"] if os.geteuid() == 0 else []


class MixedCluster(Cluster):
    """Each node has its own [access] section, which is empty unless `access` has its name."""

    def __init__(self, count, **modes):
        super().__init__(count)
        self.access, self.listen = {}, "127.0.0.1"
        self.token_file = self.directory + "/token"
        subprocess.run([DKVD, "--make-token", self.token_file], check=True)
        self.token = Path(self.token_file).read_text().strip()
        for name, mode in modes.items():
            self.set_mode(name, mode)

    def set_mode(self, name, mode):
        self.access[name] = f"mode = {mode}\ntoken_file = {self.token_file}\n" if mode else ""

    def configuration(self, node):
        text = super().configuration(node).replace(f"127.0.0.1:{node.port}", f"{self.listen}:{node.port}")
        return f"{text}[access]\n{self.access.get(node.name, '')}"

    def reload(self, node, mode, event="conf.reloaded"):
        log = Path(node.path + ".log")
        count = log.read_text().count(event)
        self.set_mode(node.name, mode)
        Path(node.path + ".conf").write_text(self.configuration(node))
        node.process.send_signal(signal.SIGHUP)
        wait_for(lambda: log.read_text().count(event) > count, event)


def anonymous(node):
    wait_for(node.listens)
    return node.ask_settled("GET", "/kv/key?consistency=stale", token=None).status


def enable_auth(node):
    for method, path, body in (("POST", "users", {"name": "root", "password": "secret"}),
                               ("POST", "roles", {"name": "root"}), ("PUT", "users/root/roles/root", None),
                               ("PUT", "auth", {"enabled": True})):
        answer = node.ask_settled(method, "/access/" + path, body)
        assert answer.status < 300, (path, answer.body)


def new_directory():
    return Path(tempfile.mkdtemp(dir=WORK))


def check(text, directory=None, mode=0o600, action="--check-config", **environment):
    """The exit code and the output of dkvd with this file."""
    directory = directory or new_directory()
    conf = directory / "dkv.conf"
    conf.write_text(f"[node]\nname = n1\ndata_dir = {directory}/data\n{text}\n")
    conf.chmod(mode)
    result = subprocess.run([*UNPRIVILEGED, DKVD, "--config", conf, *action.split()], text=True,
                            env=os.environ | {"DKV_STORAGE_PLUGIN": "trie"} | environment,
                            stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    return result.returncode, result.stdout


def is_refused(result, *texts):
    equal(result[0], 78, result[1])
    assert all(text in result[1] for text in texts), result[1]


def is_accepted(result):
    equal(result[0], 0, result[1])


def has_plugin(name):
    return Path(os.environ["DKV_PLUGIN_PATH"], name + ".so").exists()


def test_a_port_beyond_loopback_needs_a_mode():
    port = Cluster(1).nodes[0].port
    for listen in (port, f"0.0.0.0:{port}", f"127.0.0.1:{port + 1}, [::]:{port}"):
        for action in ("--check-config", ""):
            is_refused(check(f"[http]\nlisten = {listen}", action=action), "http.listen", "mode = token", "mode = off")
    is_refused(check(f"[etcd]\nlisten = {port}"), "etcd.listen = ", "mode = off")
    is_accepted(check(f"[http]\nlisten = {port}\n[access]\nmode = off"))
    is_accepted(check(f"[http]\nlisten = {port}", DKV_ACCESS_MODE="off"))
    is_accepted(check(f"[http]\nlisten = 127.0.0.1:{port}"))


def test_a_token_file_needs_a_mode():
    cluster = MixedCluster(1)
    text = f"[http]\nlisten = 127.0.0.1:{cluster.nodes[0].port}\n[access]\ntoken_file = {cluster.token_file}\n"
    is_refused(check(text), "access.token_file is set", "mode = token")
    is_accepted(check(text + "mode = off"))


def test_required_certificates_count_as_closed():
    certs, port = new_directory(), Cluster(1).nodes[0].port
    subprocess.run([SRCDIR + "/scripts/make-certs", certs, "n1=127.0.0.1"], check=True, capture_output=True)
    text = (f'[http]\nlisten = {port}\ntransport = tls\n[transport "tls"]\nca = {certs}/ca.pem\n'
            f"cert = {certs}/n1.pem\nkey = {certs}/n1.key\nclient_ca = {certs}/ca.pem\n")
    is_refused(check(text, DKV_ACCESS_MODE="off"), "client_certs = required", "client_certs = off")
    is_accepted(check(text + "client_certs = off", DKV_ACCESS_MODE="off"))
    is_refused(check(text + "client_certs = optional"), "access.mode is not set")
    is_accepted(check(text + "client_certs = required"))
    is_refused(check(text + f"client_certs = required\n[etcd]\nlisten = {port + 1}\ntransport = tcp"), "etcd.listen")


def test_a_forgotten_tls_section_is_refused_beyond_loopback():
    certs, port = new_directory(), Cluster(1).nodes[0].port
    subprocess.run([SRCDIR + "/scripts/make-certs", certs, "n1=127.0.0.1"], check=True, capture_output=True)
    files = f"ca = {certs}/ca.pem\ncert = {certs}/n1.pem\nkey = {certs}/n1.key\n[access]\nmode = off\n"
    for name, section in ("tls", f'[transport "tls"]\n{files}'), ("web", f'[transport "web"]\nplugin = tls\n{files}'):
        text = f"{section}[http]\nlisten = {port}\n"
        is_refused(check(text), "http.listen", f'"transport = {name}"', '"transport = tcp"')
        is_refused(check(text, action=""), "without TLS")
        for remedy in f"transport = {name}", "transport = tcp", "[transport]\nplugin = tcp":
            is_accepted(check(text + remedy))
        text = f"{section}[http]\nlisten = 127.0.0.1:{port}\n"
        is_accepted(check(text))
        is_refused(check(f"{text}[etcd]\nlisten = {port + 1}"), "etcd.listen", "without TLS")
        is_accepted(check(f"{text}[etcd]\nlisten = {port + 1}\ntransport = tcp"))


def test_etcds_essential_variables_need_their_equivalents():
    port = Cluster(1).nodes[0].port
    text = f"[http]\nlisten = 127.0.0.1:{port}\n"
    for name, value, key, remedy in (
            ("ETCD_INITIAL_CLUSTER", "hidden", "cluster.peers", f"[cluster]\npeers = n1=127.0.0.1:{port + 1}"),
            ("ETCD_INITIAL_CLUSTER_STATE", "existing", "cluster.join", None),
            ("ETCD_CERT_FILE", "hidden", "http.transport", "transport = tcp"),
            ("ETCD_CLIENT_CERT_AUTH", "true", "client_certs", None),
            ("ETCD_PEER_AUTO_TLS", "1", "peer.transport", "[transport]\nplugin = tcp"),
            ("ETCD_ROOT_PASSWORD", "hidden", "access.mode", "[access]\nmode = off")):
        result = check(text, **{name: value})
        is_refused(result, name, key, "unset the variable")
        assert "hidden" not in result[1], result[1]
        if remedy:
            is_accepted(check(text + remedy, **{name: value}))
    is_refused(check(text, action="", ETCD_INITIAL_CLUSTER="n1=a"), "a cluster of its own")
    is_accepted(check(text, action="--dump-config", ETCD_INITIAL_CLUSTER="n1=a"))
    assert "not ready" in check(text, action="--health", ETCD_INITIAL_CLUSTER="n1=a")[1]
    is_accepted(check(text, ETCD_DATA_DIR="/a", ETCD_CERT_FILE="", ETCD_AUTO_TLS="false", ETCD_SERVICE_HOST="h",
                      ETCD_DISCOVERY_PORT="tcp://h:1", ETCD_INITIAL_CLUSTER_STATE="new", ETCDCTL_CERT="/a"))
    empty = new_directory() / "dkv.conf"
    empty.write_text(text)
    for words, code in (["--config", empty], 78), (["--dev", "--set", f"http.listen=127.0.0.1:{port}"], 0):
        result = subprocess.run([DKVD, *words, "--check-config"], env=os.environ | {"ETCD_DATA_DIR": "/a"},
                                capture_output=True, text=True)
        equal((result.returncode, "another directory" in result.stderr), (code, code != 0), result.stderr)


def test_an_unreadable_directory_of_a_pattern_is_refused():
    for pattern, closed, mode in (("a/b/*.conf", "a/b", 0o300), ("a/b/*.conf", "a", 0o600),
                                  ("a/*/access.conf", "a/b", 0o600), ("*/*/*.conf", "a/b", 0o300)):
        directory = new_directory()
        (directory / "a/b").mkdir(parents=True)
        text = f"[http]\nlisten = 127.0.0.1:{Cluster(1).nodes[0].port}\ninclude = {pattern}, absent/*.conf"
        is_accepted(check(text, directory))
        (directory / closed).chmod(mode)
        is_refused(check(text, directory), f"cannot read the directory {directory}/{closed}")
        (directory / closed).chmod(0o700)


def test_a_secret_that_everybody_can_read_is_refused():
    directory = new_directory()
    secret, listen = directory / "secret", f"[http]\nlisten = 127.0.0.1:{Cluster(1).nodes[0].port}\n"
    cases = [("ab" * 32, f"[archive]\nurl = file://{directory}/archive\nkey_file = {secret}", {})]
    if has_plugin("s3"):
        cases += [("[default]\naws_access_key_id = a\naws_secret_access_key = b",
                   f"[archive]\nurl = s3://bucket\nendpoint = http://127.0.0.1:9\nencrypt = no\n"
                   f"credentials_file = {secret}", {})]
    if has_plugin("redis"):
        redis = {"DKV_STORAGE_PLUGIN": "redis"}
        cases += [("sesame", "", redis | {"DKV_STORAGE_REDIS_PASSWORD_FILE": str(secret)})]
        cases += [(f'[storage "redis"]\n{line}', f"include = {secret}", redis) for line in (
            "password = sesame", "server = redis://:sesame@127.0.0.1:9", "server = redis://sesame@127.0.0.1:9")]
        cases += [('[storage "redis"]\n' + line, f"include = {secret}", environment) for line, environment in (
            ("password = sesame", {}), ("password = sesame", redis | {"DKV_STORAGE_REDIS_PASSWORD": "a"}),
            ("user = shop:sesame", redis | {"DKV_STORAGE_REDIS_PASSWORD": "a"}))]
        for line in ("user = shop", "server = redis://shop@127.0.0.1:9"):
            is_accepted(check(f'{listen}[storage "redis"]\n{line}', mode=0o644,
                              DKV_STORAGE_REDIS_PASSWORD="a", **redis))
    for content, text, environment in cases:
        secret.write_text(content + "\n")
        secret.chmod(0o640)
        is_accepted(check(listen + text, **environment))
        secret.chmod(0o644)
        is_refused(check(listen + text, **environment), f"may read or write {secret}", "chmod 600")
        code, output = check(listen + text, action="", **environment)
        assert code in (77, 78) and "sesame" not in output, output


def test_a_new_member_demands_tokens_before_it_has_data():
    with MixedCluster(1, n1="token") as cluster:
        first = cluster.nodes[0]
        first.put("secret", "value")
        second = cluster.start_joining()
        with intruding(second) as statuses:
            wait_for(lambda: first.ask("POST", "/cluster/members", {"name": "n2"}).status == 200)
            wait_for(lambda: 401 in statuses and second.is_ready())
        assert statuses <= {401, 503, 504}, statuses
        equal(first.get("secret"), b"value")
        wait_for(Path(second.path, "CLOSED").exists)
        first.kill()
        second.stop()
        second.start()
        equal(anonymous(second), 401)


def test_a_member_that_was_away_takes_no_anonymous_write():
    with MixedCluster(3) as cluster:
        *others, away = cluster.nodes
        away.stop()
        cluster.reload(others[0], "token")
        wait_for(lambda: anonymous(others[1]) == 401)
        others[0].put("secret", "value")
        with intruding(away) as statuses:
            away.start()
            wait_for(lambda: 401 in statuses and away.is_ready())
        assert not statuses & {200, 201, 204}, statuses
        equal(others[0].get("secret"), b"value")


def test_an_open_leader_passes_the_demand_on():
    with MixedCluster(3) as cluster:
        leader = cluster.leader()
        closed, unset = (node for node in cluster.nodes if node is not leader)
        cluster.reload(leader, "off")
        equal(anonymous(unset), 404)
        cluster.reload(closed, "token")
        wait_for(lambda: anonymous(unset) == 401)
        equal(anonymous(leader), 404)


def test_only_a_written_off_opens_a_node():
    with MixedCluster(1, n1="token") as cluster:
        node = cluster.nodes[0]
        cluster.reload(node, None)
        equal(anonymous(node), 401)
        node.stop()
        node.start()
        equal(anonymous(node), 401)
        cluster.reload(node, "off")
        wait_for(lambda: not Path(node.path, "CLOSED").exists())
        cluster.reload(node, None)
        equal(anonymous(node), 404)


def test_a_reload_opens_no_port_beyond_loopback():
    cluster = MixedCluster(1, n1="off")
    cluster.listen = "0.0.0.0"
    with cluster:
        node = cluster.nodes[0]
        cluster.reload(node, None, "conf.rejected")
        equal(anonymous(node), 404)
        # The port moves only at the next start.
        cluster.listen = "127.0.0.1"
        cluster.reload(node, None)
        equal(anonymous(node), 401)


def test_auth_enable_counts_as_closed_and_auth_disable_gives_no_consent():
    with MixedCluster(2, n1="off") as cluster:
        first, second = cluster.nodes
        enable_auth(first)
        wait_for(Path(second.path, "AUTH").exists)
        equal(first.ask_settled("PUT", "/access/auth", {"enabled": False}).status // 100, 2)
        wait_for(lambda: anonymous(second) == 404 and not Path(second.path, "AUTH").exists())
        equal(first.ask_settled("PUT", "/access/auth", {"enabled": True}).status // 100, 2)
        wait_for(Path(second.path, "AUTH").exists)
        second.stop()
        cluster.listen = "0.0.0.0"
        cluster.start()
        equal(anonymous(second), 401)
        equal(first.ask_settled("PUT", "/access/auth", {"enabled": False}).status // 100, 2)
        wait_for(lambda: not Path(second.path, "AUTH").exists())
        equal(anonymous(second), 401)
        wait_for(lambda: "access.needs_mode" in Path(second.path + ".log").read_text())
        command = [os.environ["TEST_DKVCTL"], "--endpoints", second.url, "--user", "root", "auth", "status"]
        wait_for(lambda: "until its access.mode is off" in subprocess.run(
            command, env=os.environ | {"DKVCTL_PASSWORD": "secret"}, capture_output=True, text=True).stderr)


def test_the_package_opens_no_data_and_removes_the_logs():
    root = new_directory()
    conf, log = root / "etc/dkv/dkv.conf", root / "var/log/dkv/dkvd.log"

    def dpkg(script, *words):
        subprocess.run(["sh", f"{SRCDIR}/debian/dkv.{script}", *words], env=os.environ | {"DPKG_ROOT": str(root)},
                       check=True, capture_output=True)
    for file in (conf, log, root / "usr/share/dkv/dkv.conf", root / "var/lib/dkv/FORMAT"):
        file.parent.mkdir(parents=True)
        file.write_text(str(file))
    dpkg("postrm", "purge")
    dpkg("postinst", "configure", "")
    equal((conf.read_text(), log.parent.exists()), (str(conf), False))
    conf.unlink()
    dpkg("postinst", "configure", "")
    assert not conf.exists(), "the sample serves the data"
    (root / "var/lib/dkv/FORMAT").unlink()
    dpkg("postinst", "configure", "")
    assert conf.exists()
    dpkg("postrm", "purge")
    assert not conf.exists()


tap = Tap()
for test in tests_of(dict(globals())):
    tap.run(test)
tap.finish()
