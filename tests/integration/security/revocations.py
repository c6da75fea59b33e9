"""Revocations reach every node and stay, and the cluster warns of certificates that expire."""
# needs: openssl plugin:lmdb
# stages: gcc full:asan tsan
# order: first
import contextlib
import http.client
import json
import os
import shutil
import signal
import socket
import ssl
import subprocess
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from clocks import HOUR_S, shifted_clock
from nodes import BUILDDIR, PATIENCE_S, WORK, Cluster, Tap, equal, free_port, tests_of, wait_for


class Secure(Cluster):
    """Each node has its own copy of the revocation list, and n2 serves clients on workers."""

    def __init__(self, count, storage="lmdb", **options):
        super().__init__(count, storage, tls=True, tokens=True, **options)
        self.first_list = Path(self.certs, "crl.pem").read_text()

    def configuration(self, node):
        if not hasattr(node, "etcd"):
            node.etcd = free_port()
            Path(node.path + ".crl").write_text(self.first_list)
        section = '[transport "tls"]\n'
        options = f"client_certs = optional\ncrl = {node.path}.crl\n"
        text = super().configuration(node).replace(section, section + options)
        return text + f"[etcd]\nlisten = 127.0.0.1:{node.etcd}\n[threads]\nworkers = {2 * (node.name == 'n2')}\n"

    def make_certs(self, *options, nodes=(), clock=None):
        result = subprocess.run([BUILDDIR + "/dkv-make-certs", *options, self.certs, *nodes],
                                capture_output=True, env=shifted_clock(clock) if clock else None)
        assert result.returncode == 0, result

    def context(self, name):
        context = ssl.create_default_context(cafile=self.certs + "/ca.pem")
        context.load_cert_chain(f"{self.certs}/{name}.pem", f"{self.certs}/{name}.key")
        return context

    def client(self, name, *options, **more):
        self.make_certs("--client", name, *options, **more)
        return self.context(name)

    def serial(self, name):
        command = ["openssl", "x509", "-noout", "-serial", "-in", f"{self.certs}/{name}.pem"]
        return subprocess.check_output(command, text=True).strip().removeprefix("serial=")

    def ask_to_revoke(self, *names, query="", **options):
        node = self.nodes[0]
        entries = [{"issuer_key": known(node)["cas"][0]["key"], "serial": self.serial(name)} for name in names]
        return node.ask("POST", "/certificates/revocations" + query, {"revoked": entries}, **options)

    def grant(self, name):
        token = {"rules": ["allow read key", "allow write key"], "certificate": name}
        assert self.nodes[0].ask_settled("PUT", "/access/tokens/" + name, token).status < 300

    def revoke(self, name):
        answer = self.ask_to_revoke(name)
        equal(answer.status, 202)
        return answer.json()["added"]

    def dkvctl(self, *words):
        return subprocess.run([os.environ["TEST_DKVCTL"], "--endpoints", self.nodes[0].url, "--timeout", "60s",
                               "--cacert", self.certs + "/ca.pem", "--token-file", self.directory + "/token", *words],
                              capture_output=True, text=True).stdout


def known(node):
    return node.ask("GET", "/certificates").json()


def warnings(node):
    return node.ask("GET", "/node").json()["certificate_warnings"]


def await_log(node, *texts):
    wait_for(lambda: any(all(text in line for text in texts)
                         for line in Path(node.path + ".log").read_text().splitlines()), texts)


def connect(port, context):
    return http.client.HTTPSConnection("127.0.0.1", port, context=context, timeout=PATIENCE_S)


def answers(connection):
    try:
        connection.request("GET", "/livez")
        connection.getresponse().read()
        return True
    except OSError:
        return False


def is_closed(connection):
    """It must get no write through while it is still open."""
    try:
        connection.request("PUT", "/kv/key", "stolen")
        response = connection.getresponse()
        response.read()
    except OSError:
        connection.close()
        return True
    assert response.status in (401, 503), response.status


def accepts(node, context):
    with contextlib.closing(connect(node.port, context)) as connection:
        return answers(connection)


def start_alone(node):
    node.start()
    wait_for(lambda: accepts(node, node.cluster.context(node.name)), "an answer")


def test_a_revocation_ends_connections_and_reaches_absent_nodes():
    with Secure(3) as cluster:
        n1, n2, n3 = cluster.nodes
        stolen = cluster.client("app")
        stolen.maximum_version = ssl.TLSVersion.TLSv1_2
        cluster.grant("app")
        n3.stop()
        held = [connect(port, stolen) for node in (n1, n2) for port in (node.port, node.etcd)]
        assert all(answers(connection) for connection in held)
        session = held[0].sock.session
        equal(cluster.revoke("app"), 1)
        wait_for(lambda: is_closed(held[0]), "the end of a busy connection")
        equal(cluster.revoke("app"), 0)
        for connection in held[1:]:
            # Python 3.14 also raises one connection's EPIPE for the other connections of its thread.
            with ThreadPoolExecutor(1) as thread:
                thread.submit(wait_for, lambda: not answers(connection), "the end of an open connection").result()
        with socket.create_connection(("127.0.0.1", n1.port)) as plain, contextlib.suppress(OSError):
            stolen.wrap_socket(plain, server_hostname="127.0.0.1", session=session)
            raise AssertionError("a session was resumed")
        await_log(n2, "was revoked", f"(app, serial {cluster.serial('app')})")

        cluster.start()
        wait_for(lambda: not accepts(n3, stolen), "the refusal by a node that was down")
        cluster.make_certs(nodes=["n4=127.0.0.1"])
        n4 = cluster.start_joining()
        wait_for(lambda: n1.ask("POST", "/cluster/members", {"name": "n4"}).status < 300, "a new member")
        wait_for(n4.is_ready, "its start")
        assert not accepts(n4, stolen) and accepts(n4, cluster.client("app"))
        wait_for(lambda: all(known(node)["replicated"] for node in cluster.nodes), "the record on all nodes")

        wait_for(lambda: cluster.ask_to_revoke("n3").status == 202, "a quorum without n3")
        for node in n1, n2, n4:
            wait_for(lambda: "n3" not in [peer["name"] for peer in known(node)["peers"]], "the end of n3's links")
            await_log(node, "net.peer_refused", "was revoked", "(n3, serial")


def test_a_request_needs_an_admin_and_spares_the_quorum():
    cluster = Secure(3)
    cluster.conf = cluster.conf.replace("mode = token", "mode = off")
    with cluster:
        n1 = cluster.nodes[0]
        partial = n1.ask_settled("PUT", "/access/tokens/team", {"rules": ["allow admin team/"]}).json()["token"]
        equal([cluster.ask_to_revoke("n3", token=token).status for token in (None, partial)], [401, 403])
        wait_for(lambda: len(known(n1)["peers"]) == 2, "the links")
        equal(cluster.ask_to_revoke("n2", "n3").json()["code"], "majority_at_risk")
        equal(known(n1)["revoked"], [])
        wait_for(lambda: cluster.ask_to_revoke("n3").status == 202, "a quorum without n3")
        equal([cluster.ask_to_revoke(name).status for name in ("n1", "n2", "n3")], [409, 409, 202])
        n1.put("key", "value")
        equal(cluster.ask_to_revoke("n2", query="?force=yes").status, 202)
        cluster.client("app")
        equal(cluster.revoke("app"), 1)


def test_a_list_on_one_node_counts_without_a_quorum_and_for_good():
    cluster = Secure(4)
    with contextlib.ExitStack() as stack:
        stack.push(cluster)
        n1, n2 = cluster.nodes[:2]
        stolen = cluster.client("app")
        start_alone(n1)
        start_alone(n2)
        assert accepts(n2, stolen)
        cluster.make_certs("--revoke", "app")
        # A directory in the way of the temporary file stands for a disk that takes no writes.
        obstacle = Path(n2.path, "CERTIFICATES.tmp")
        wait_for(Path(n2.path, "CERTIFICATES").exists, "the first file")
        (obstacle / "full").mkdir(parents=True)
        Path(n1.path + ".crl").write_text(cluster.first_list + Path(cluster.certs, "crl.pem").read_text())
        n1.process.send_signal(signal.SIGHUP)
        await_log(n2, "certificate.not_stored")
        assert not accepts(n2, stolen) and not known(n2)["stored"]
        shutil.rmtree(obstacle)
        for node in n1, n2:
            wait_for(lambda: known(node)["stored"], "the file")
            assert not known(node)["replicated"]
            node.kill()
        Path(n1.path + ".crl").write_text(cluster.first_list)
        for node in n1, n2:
            start_alone(node)
            assert not accepts(node, stolen)
            node.kill()


def test_backups_carry_revocations_and_take_none_back():
    with Secure(1) as cluster:
        node, stolen, backup = cluster.nodes[0], cluster.client("app"), Path(cluster.directory, "backup")
        before = node.ask_settled("GET", "/snapshot").body
        cluster.revoke("app")
        wait_for(lambda: known(node)["replicated"], "the record")
        equal(node.ask_settled("PUT", "/snapshot", before).status, 200)
        assert not accepts(node, stolen)
        wait_for(lambda: known(node)["replicated"], "the record after the restore")
        backup.write_bytes(node.ask_settled("GET", "/snapshot").body)
        node.stop()
        shutil.rmtree(node.path)
        cluster.conf += f"[backup]\nrestore_from = {backup}\n"
        cluster.start()
        wait_for(lambda: not accepts(node, stolen), "the refusal by a new cluster")
        assert accepts(node, cluster.client("app"))


def test_the_archive_carries_revocations():
    bucket = tempfile.mkdtemp(dir=WORK)
    with Secure(1, conf=f"[archive]\nurl = file://{bucket}\nencrypt = no\nrestore = if-present\n") as cluster:
        node, stolen = cluster.nodes[0], cluster.client("app")
        node.put("key", "value")
        cluster.revoke("app")
        wait_for(lambda: known(node)["replicated"], "the record")
        equal(node.ask_settled("POST", "/archive/flush").status, 200)
        node.kill()
        shutil.rmtree(node.path)
        cluster.start()
        equal(node.get("key"), b"value")
        wait_for(lambda: not accepts(node, stolen), "the refusal by a new cluster")


def test_a_bad_request_revokes_nothing():
    with Secure(1) as cluster:
        node = cluster.nodes[0]
        ca = known(node)["cas"][0]
        good = {"issuer_key": ca["key"], "serial": "7f"}
        for bad, cause in (({"serial": "7g"}, "hex digits"), ({"serial": "1" * 41}, "hex digits"),
                           ({"serial": 7}, "serial"), ({"issuer_key": "0" * 64}, "no such CA"),
                           ({"serial": ca["serial"]}, "rotate it"), ({"name": "app"}, "name")):
            answer = node.ask("POST", "/certificates/revocations", {"revoked": [good, good | bad]})
            assert answer.status == 400 and cause in answer.json()["detail"], answer.body
        many = [good | {"serial": f"{i:x}"} for i in range(8193)]
        equal(node.ask("POST", "/certificates/revocations", {"revoked": many}).status, 409)
        equal(node.ask("POST", "/certificates/revocations", {"revoked": [good]}, token=None).status, 401)
        equal(known(node)["revoked"], [])


def test_all_nodes_warn_of_a_client_until_it_has_renewed():
    with Secure(2) as cluster:
        n1, n2 = cluster.nodes
        assert accepts(n1, cluster.client("app", "--days", "1", clock=-20 * HOUR_S))
        await_log(n2, "certificate.expiring", "client", "app", "expires at")
        n1.stop()
        n2.stop()
        cluster.start()
        equal(json.loads(cluster.dkvctl("status", "-o", "json"))["warnings"].count(warnings(n1)[0]), 1)
        assert b'dkv_tls_certs_expiring{kind="client"} 1' in n2.ask("GET", "/metrics").body
        assert accepts(n2, cluster.client("app"))
        wait_for(lambda: warnings(n1) == [], "the end of the warning")
        rows = [line.split("\t") for line in cluster.dkvctl("certificates", "-o", "raw").splitlines()]
        equal([(row[0], row[1][:5], row[3]) for row in rows],
              [("ca", "CA of", "ok"), ("node", "n1", "ok"), ("node", "n2", "ok"),
               ("client", "app", "renewed"), ("client", "app", "ok")])


def test_the_name_of_a_client_stays_text():
    names = ["a\x1b[2J\r\nforged", "b\x9b2J", "c" + "\U0001f511" * 63]
    with Secure(1) as cluster:
        node, certs = cluster.nodes[0], cluster.certs
        for name in names:
            subprocess.run(["openssl", "req", "-x509", "-utf8", "-newkey", "ed25519", "-nodes", "-days", "1",
                            "-subj", "/CN=" + name, "-addext", "basicConstraints=CA:FALSE", "-CA", "ca.pem",
                            "-CAkey", "ca.key", "-keyout", "odd.key", "-out", "odd.pem"],
                           cwd=certs, env=shifted_clock(-20 * HOUR_S), capture_output=True, check=True)
            assert accepts(node, cluster.context("odd"))
            await_log(node, "certificate.expiring", 'client \\"' + name[0])
        wait_for(lambda: len(warnings(node)) == len(names), "a warning for each")
        for text in cluster.dkvctl("status"), cluster.dkvctl("certificates"), Path(node.path + ".log").read_text():
            assert "forged" in text and "\nforged" not in text and not set(text) & set("\x1b\x9b"), ascii(text)


def test_links_change_to_new_certificates_without_a_failed_write():
    def write(node):
        with contextlib.closing(connect(node.port, context)) as connection:
            while not is_done:
                connection.request("PUT", "/kv/key", "value")
                response = connection.getresponse()
                assert (response.read(), response.status // 100) == (b"", 2), response.status

    with Secure(2) as cluster, ThreadPoolExecutor() as pool:
        is_done, context = False, cluster.client("app")
        cluster.grant("app")
        writers = [pool.submit(write, cluster.follower()) for _ in range(2)]
        try:
            for node, other in cluster.nodes, reversed(cluster.nodes):
                cluster.make_certs("--days", "1", nodes=[node.name], clock=-20 * HOUR_S)
                node.process.send_signal(signal.SIGHUP)
                serial = cluster.serial(node.name)
                wait_for(lambda: [peer["serial"] for peer in known(other)["peers"]] == [serial], "new links")
                assert any(f'node "{node.name}"' in sentence for sentence in warnings(other))
        finally:
            is_done = True
        for writer in writers:
            writer.result()
        for node in cluster.nodes:
            await_log(node, "certificate.expiring", "certificate of node")
            assert node.ask("GET", "/node").json()["certificate_expires_soon"]
            equal(Path(node.path + ".log").read_text().count("net.connected"), 1)


if __name__ == "__main__":
    tap = Tap()
    for test in tests_of(dict(globals())):
        tap.run(test)
    tap.finish()
