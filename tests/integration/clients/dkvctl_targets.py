"""dkvctl says which cluster it acts on, prints commands that reach it again, and refuses others."""
# stages: gcc full:asan
import contextlib
import http.server
import json
import os
import re
import shlex
import socket
import subprocess
import sys
import threading
import time
from pathlib import Path
from unittest import mock

import dkvctl
from nodes import BUILDDIR, PATIENCE_S, WORK, Cluster, Tap, equal, free_port, tests_of, wait_for

HOME = Path(WORK).resolve()

# Every command of dkvctl's table is in one of these lists. The changes run in this order.
CHANGES = ["import a.env", "snapshot restore a.backup", "apply --prefix b/ a.env", "del --prefix b/",
           "revert --prefix b/ --revision {before}", "txn two.json", "lease revoke {lease}",
           "compact --revision {before}", "purge", "bench --duration 10ms --connections 1",
           "token create t", "token limit t 5", "token revoke t", "role add r", "role grant r read k",
           "role revoke r k", "user add root --no-password", "user passwd root", "user limit root 5",
           "user grant root r", "user revoke root r", "role delete r", "user grant root root", "auth enable",
           "auth disable", "user delete root", "members add --learner n2", "members promote n2",
           "leader transfer n1", "members demote n2", "members remove n2"]
# These fail here after their question, for lack of a node and of an archive.
QUESTIONS = ["members replace n1", "archive takeover"]
# These fail or stop after the line with their target, because no node of the directory runs.
BUNDLES = ["bundle add n2=127.0.0.1", "bundle move n2=127.0.0.2", "bundle replace n2", "bundle renew",
           "bundle rotate-token", "bundle rotate-archive-key", "bundle sync a.env", "bundle revoke n2",
           "bundle client app", "bundle rotate-ca"]
# These read, or change one key or lease.
OTHERS = ["get k", "put k v", "add n", "append e/ v",
          "touch k", "list", "count", "diff a.env", "run b/ -- true", "history k",
          "purge status",
          "watch k", "lease grant 1h", "lease renew {lease}", "lease show {lease}", "lease list",
          "lock k -- true", "export", "status", "health", "certificates", "members list", "leader", "writers",
          "slowlog", "snapshot save b.backup", "snapshot list", "archive flush", "token list", "user list",
          "role list", "auth status", "auth login --user root", "debug bundle"]
WITHOUT_CLUSTER = ["init", "snapshot verify", "snapshot export", "snapshot from-etcd", "snapshot to-etcd",
                   "completion", "version"]


def shell(script, code=0, cwd=HOME, stdin="", **variables):
    """The user's own file names production. Returns both streams."""
    environment = dkvctl.environment() | dict(HOME=HOME, XDG_CONFIG_HOME="", DKVCTL_CONFIG="", DKVCTL_ENDPOINTS="",
                                              PATH=f"{BUILDDIR}:{os.environ['PATH']}")
    result = subprocess.run(["bash", "-c", script], cwd=cwd, env=environment | variables, input=stdin, text=True,
                            capture_output=True, timeout=PATIENCE_S)
    assert code in (None, result.returncode), (script, result.returncode, result.stderr)
    return result


def errors_of(*args, **options):
    return shell(*args, **options).stderr


def revision_of(node):
    return node.ask_settled("GET", "/revision").json()["revision"]


def grant(node):
    lease = node.ask_settled("POST", "/leases", {"ttl": "1h"}).json()["id"]
    node.put("leased", "", "?lease=" + lease)
    return lease


def test_the_lists_have_every_command(*_):
    names = re.findall(r"^\\fBdkvctl ([a-z-]+(?: [a-z][a-z-]*)?)", shell("dkvctl __manual").stdout.replace("\\-", "-"),
                       re.M)
    lines = CHANGES + QUESTIONS + BUNDLES + OTHERS + WITHOUT_CLUSTER
    listed = {max((name for name in names if (line + " ").startswith(name + " ")), key=len) for line in lines}
    equal(set(names) - listed, set())
    assert len(names) > 70, names


def test_every_question_and_change_names_its_target(_, staging):
    target = f"Target: cluster staging at {staging.url} (from staging.conf)\n"
    shell("dkvctl --config staging.conf snapshot save a.backup")
    staging.cluster.start_joining()
    asked, values = [], {}
    for line in QUESTIONS + CHANGES:
        if line.startswith("del"):
            values = dict(before=revision_of(staging), lease=grant(staging))
        if line.startswith("members"):
            wait_for(lambda: "n2" in shell("dkvctl --config staging.conf members").stdout, "the second node")
        command = "dkvctl --config staging.conf " + line.format(**values)
        result = shell(command, code=None, stdin="password")
        if "add --yes" in result.stderr:
            asked.append(line)
            assert target in result.stderr, (line, result.stderr)
            if line in QUESTIONS:
                continue
            if line == "members remove n2":
                staging.cluster.nodes[1].kill()
            # The restore has left a backup, which may hold purged values.
            result = shell(command + " --yes -o json", code=1 if line == "purge" else 0)
        elif line.startswith(("members", "leader")) and result.returncode != 0:
            # A node may not have caught up yet.
            result = wait_for(lambda c=command: (again := shell(c, code=None)).returncode == 0 and again, line)
        assert result.returncode == (line == "purge"), (line, result)
        assert target in result.stderr and "Target" not in result.stdout, (line, result)
    equal(len(asked), 14, asked)


def test_every_command_refuses_a_node_of_another_cluster(_, staging):
    values = dict(before=revision_of(staging), lease=grant(staging))
    for line in CHANGES + QUESTIONS + OTHERS:
        if line.startswith("auth login"):
            continue
        result = shell("dkvctl --config staging.conf --cluster prod --yes --debug " + line.format(**values),
                       code=6, stdin="password")
        requests = re.findall(r"^curl .* (\S+)$", result.stderr, re.M)
        equal(set(requests), {staging.url + "/node"}, line)
        assert len(requests) <= 2, (line, requests)
        assert "cluster staging, but this command is for the cluster prod" in result.stdout + result.stderr


def test_a_bundle_names_its_directory_and_takes_no_other_target(*_):
    ports = f"--http-port {free_port()} --peer-port {free_port()} --etcd-port 0"
    printed = shell(f"dkvctl init --dir zebra {ports} n1=127.0.0.1", DKVCTL_CLUSTER="other").stdout
    assert " --cluster zebra\n" in printed, printed
    for line in BUNDLES:
        errors = errors_of(f"dkvctl --timeout 1s --dir zebra {line}", code=None)
        assert f"Target: cluster zebra in {HOME}/zebra (from --dir)\n" in errors, (line, errors)
    token = (HOME / "zebra/root.token").read_text()
    errors = errors_of("dkvctl bundle rotate-token", code=2, cwd=HOME / "zebra", DKVCTL_CLUSTER="staging")
    assert "cluster zebra, but this command is for the cluster staging" in errors, errors
    equal((HOME / "zebra/root.token").read_text(), token)
    errors = errors_of("dkvctl --config ../staging.conf bundle renew", code=2, cwd=HOME / "zebra")
    assert f"would act on {HOME}/zebra; name the directory with --dir" in errors, errors
    shell("dkvctl --config staging.conf bundle renew --dir zebra")


def test_the_steps_of_a_bundle_do_not_reach_a_cluster_of_the_same_name(prod, _):
    port, directory = free_port(), HOME / "twin"
    ports = f"--http-port {port} --peer-port {free_port()} --etcd-port 0"
    printed = shell(f"dkvctl init --dir twin --cluster prod {ports} n1=127.0.0.1").stdout
    errors = errors_of(printed.splitlines()[-1], code=6, cwd="/", DKVCTL_ENDPOINTS=prod.url)
    assert f"https://127.0.0.1:{port}: connection refused" in errors, errors
    assert "--setup twin/n1.bundle --root n1" in printed, printed
    on_terminal = "import os, pty, sys; sys.exit(os.waitstatus_to_exitcode(pty.spawn(sys.argv[1:])))"
    printed = shell(f"{sys.executable} -c '{on_terminal}' dkvctl bundle renew", cwd=directory).stdout
    assert f"--setup {directory}/n1.bundle --root {directory}/n1" in printed, printed
    shell("dkvctl bundle rotate-ca --yes", cwd=directory)
    errors = errors_of("dkvctl bundle renew --dir twin", code=4)
    assert f'"dkvctl bundle rotate-ca --dir {directory}"' in errors, errors


def test_the_name_comes_from_a_flag_a_variable_or_the_file(prod, staging):
    (HOME / "both.conf").write_text(f"endpoints = {staging.url}, {prod.url}\ncluster = prod\n")
    errors = errors_of("dkvctl --config both.conf put where file")
    assert f"skipping {staging.url}" in errors, errors
    shell("dkvctl put where variable", DKVCTL_CONFIG="both.conf", DKVCTL_CLUSTER="staging")
    equal((prod.get("where"), staging.get("where")), (b"file", b"variable"))
    errors = errors_of("dkvctl --config both.conf --cluster other get where", code=6, DKVCTL_CLUSTER="staging")
    equal(re.findall(r"belongs to the cluster (\w+)", errors), ["staging", "prod"])
    shell("dkvctl get where", code=6, DKVCTL_CONFIG="both.conf", DKVCTL_ENDPOINTS=staging.url)
    assert "at most 63" in errors_of(f"dkvctl --cluster {'n' * 64} count", code=2)


def test_only_the_flag_costs_a_round_trip(*_):
    for line in "put k v", "get k", "list k", "del k", "txn one.json":
        equal(errors_of("dkvctl --debug " + line).count("curl "), 1, line)
    equal(errors_of("dkvctl --debug --cluster prod put k v").count("curl "), 2)


def test_any_token_and_any_user_may_insist(*_):
    with Cluster(1, conf="[cluster]\nname = closed\n", tokens=True) as cluster:
        node = cluster.nodes[0]
        token = node.ask_settled("PUT", "/access/tokens/t", {"rules": ["allow write k"]}).json()["token"]
        dkvctl.run([node], "--cluster", "closed", "put", "k", "v", token=token)
        assert "needs a token" in dkvctl.run([node], "--cluster", "closed", "put", "k", "v", code=8).stderr
        dkvctl.run([node], "user", "add", "u", stdin="password", token=cluster.token)
        for line in "auth login", "health":
            for name, code in ("closed", 0), ("prod", 6):
                shell(f"dkvctl --endpoints {node.url} --cluster {name} --user u {line}", code,
                      DKVCTL_PASSWORD="password")

        # The credentials of a printed command are found from another directory, and are not printed.
        (HOME / "closed.token").write_text(cluster.token)
        (HOME / "closed.conf").write_text(f"endpoints = {node.url}\ntoken = {cluster.token}\n")
        for variables in dict(DKVCTL_CONFIG="closed.conf"), dict(DKVCTL_ENDPOINTS=node.url,
                                                                 DKVCTL_TOKEN_FILE="closed.token"):
            errors = errors_of("dkvctl del --yes --prefix k", **variables)
            assert cluster.token not in errors
            shell(errors.split("To undo: ")[1], cwd="/", DKVCTL_YES="1")
            equal(node.get("k"), b"v")


def test_an_undo_reaches_its_cluster_from_any_shell(prod, staging):
    prod.put("it's/A", "prod")
    for prefix, variables in ("--config staging.conf", {}), ("", dict(DKVCTL_ENDPOINTS=staging.url)):
        for elsewhere in {}, dict(DKVCTL_ENDPOINTS=prod.url), dict(DKVCTL_CONFIG="both.conf", DKVCTL_CLUSTER="prod"):
            staging.put("it's/A", "old")
            errors = errors_of(f"dkvctl {prefix} apply --yes --prefix \"it's/\" a.env", **variables)
            equal(staging.get("it's/A"), b"1")
            assert "--cluster staging" in errors and "warning" not in errors, errors
            shell(errors.splitlines()[-1], DKVCTL_YES="1", **elsewhere)
            equal((staging.get("it's/A"), prod.get("it's/A")), (b"old", b"prod"))


def test_status_prints_a_command_that_admits_a_node_to_its_own_cluster(prod, _):
    joiner = prod.cluster.start_joining()
    command = wait_for(lambda: re.search(r'run "(dkvctl members add .*)"', shell("dkvctl status", code=None).stdout))[1]
    equal(shlex.split(command)[3:], ["--endpoints", prod.url, "--cluster", "prod", "n2"])
    assert 'run \\"dkvctl members add n2\\"' in shell("dkvctl status -o json").stdout
    # A node that asks to join is no second cluster.
    shell(f"dkvctl status --endpoints {prod.url},{joiner.url}")
    joiner.stop()


def test_a_command_does_not_take_its_name_from_a_node_that_has_not_joined(prod, _):
    with mock.patch.object(prod.cluster, "conf", ""):
        joiner = prod.cluster.start_joining()
    wait_for(joiner.listens)
    equal(joiner.ask_settled("GET", "/node").json()["cluster_name"], "dkv")
    errors = errors_of(f"dkvctl --endpoints {joiner.url},{prod.url} del --yes --prefix absent")
    assert f"Target: cluster prod at {prod.url}" in errors, errors
    joiner.stop()


def test_a_command_takes_its_name_from_a_cluster_that_is_being_founded(*_):
    cluster = Cluster(2, conf="[cluster]\nname = new\n")
    first = cluster.nodes[0]
    first.start()
    wait_for(first.listens)
    command = dkvctl.command([first], "--debug", "lock", "k", "--", "printenv", "DKVCTL_LOCK_CLUSTER")
    with subprocess.Popen(command, env=dkvctl.environment(), text=True, stdout=subprocess.PIPE,
                          stderr=subprocess.PIPE) as lock:
        # The check has been answered when the next request is sent.
        next(line for line in lock.stderr if "curl " in line and "/node" not in line)
        with cluster:
            equal(lock.communicate()[0], "new\n")


def test_status_is_not_healthy_for_two_clusters(prod, _):
    for name in "prod", "other":
        with Cluster(1, conf=f"[cluster]\nname = {name}\n") as stray:
            for flag in "", "--cluster prod":
                command = f"dkvctl status -o json {flag} --endpoints {prod.url},{stray.nodes[0].url}"
                report = json.loads(shell(command, code=5).stdout)
                assert report["health"] == "degraded" and "two clusters" in report["summary"], report


def test_status_is_not_healthy_if_only_a_stray_node_refuses_the_token(prod, _):
    with Cluster(1, conf="[cluster]\nname = prod\n", tokens=True) as stray:
        report = json.loads(shell(f"dkvctl status -o json --endpoints {prod.url},{stray.nodes[0].url}", code=5).stdout)
        assert report["health"] == "degraded" and "two clusters" in report["summary"], report
    shell(f"dkvctl status --endpoints {prod.url},{stray.nodes[0].url}")


def test_status_is_not_healthy_if_only_a_stray_node_has_another_ca(*_):
    with Cluster(1, tls=True) as own, Cluster(1, tls=True) as stray:
        command = f"dkvctl status -o json --cacert {own.certs}/ca.pem --endpoints {own.nodes[0].url},"
        report = json.loads(shell(command + stray.nodes[0].url, code=5).stdout)
        assert report["health"] == "degraded" and "has another CA" in report["summary"], report
        # The certificate does not list this name of the same node.
        shell(command + own.nodes[0].url.replace("127.0.0.1", "other.localhost"))


def test_a_command_under_the_lock_of_another_cluster_must_name_its_own(prod, staging):
    errors = errors_of("dkvctl --config staging.conf lock job -- dkvctl put schema 2", code=2)
    assert f"go to cluster prod at {prod.url}" in errors and f"lock of cluster staging at {staging.url}" in errors
    equal(prod.get("schema"), None)
    equal(errors_of(f"dkvctl --config staging.conf lock job -- dkvctl --endpoints {prod.url} put schema 2"), "")
    register = "dkvctl lock job -- sh -c 'dkvctl put --lease $DKVCTL_LEASE k v'"
    equal(errors_of(register, DKVCTL_CONFIG="staging.conf"), "")
    equal(errors_of(f"dkvctl lock job -- env DKVCTL_ENDPOINTS=localhost:{prod.port} dkvctl count"), "")
    equal(errors_of("dkvctl lock job -- dkvctl --debug put k v").count("curl "), 1)
    with Cluster(1, conf="[cluster]\nname = prod\n") as twin:
        errors = errors_of(f"dkvctl lock job -- env DKVCTL_ENDPOINTS={twin.nodes[0].url} dkvctl count", code=2)
        assert f"lock of cluster prod at {prod.url}" in errors, errors
    errors = errors_of(f"dkvctl lock job -- env DKVCTL_ENDPOINTS={twin.nodes[0].url} dkvctl --timeout 1s count", code=6)
    assert twin.nodes[0].url in errors and "lock" not in errors, errors


class HidesNode(http.server.BaseHTTPRequestHandler):
    """Answers GET /node with the server's status, or for None closes the connection."""

    def do_GET(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if self.path != "/node":
            answer = self.server.node.ask_settled(self.command, self.path, body, self.headers)
            self.answer(answer.status, answer.body, answer.headers.items())
        elif self.server.status:
            self.answer(self.server.status, b"<html>", [])

    do_PUT = do_POST = do_DELETE = do_GET

    def answer(self, status, body, headers):
        self.send_response_only(status)
        for name, value in headers:
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)


def test_a_proxy_that_hides_the_name_refuses_only_a_client_that_insists(prod, staging):
    with http.server.HTTPServer(("127.0.0.1", 0), HidesNode) as proxy, contextlib.ExitStack() as stack:
        proxy.node, url = prod, f"http://127.0.0.1:{proxy.server_port}"
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        stack.callback(proxy.shutdown)
        for proxy.status in 200, 401, 404, 502, None:
            prod.put("hidden", "v")
            errors = errors_of(f"dkvctl --endpoints {url} del --yes --prefix hidden")
            assert f"Target: the cluster at {url} (from --endpoints)" in errors and "--cluster" not in errors, errors
            # A stall of a busy machine looks like a node that is down.
            export = f"dkvctl --endpoints {url},{staging.url} --debug export"
            wait_for(lambda: f"{staging.url}/" not in errors_of(export))
        proxy.status = 502
        errors = errors_of(f"dkvctl --endpoints {url} --debug apply --yes --prefix proxied/ a.env")
        assert errors.count(f"{url}/node") <= 2, errors
        for proxy.status in 200, 404:
            errors = errors_of(f"dkvctl --endpoints {url} --cluster prod put hidden v", code=6)
            assert "gives no name" in errors, errors
        equal(prod.get("hidden"), None)


class ClosesItsPort(HidesNode):
    """Stops listening before it answers, as a node does for a moment when it is admitted."""

    def do_GET(self):
        self.server.socket.close()
        self.answer(200, self.server.node.ask("GET", "/node").body, [])


def test_an_endpoint_that_has_answered_the_check_is_tried_again(prod, _):
    with http.server.HTTPServer(("127.0.0.1", 0), ClosesItsPort) as proxy:
        proxy.node, url = prod, f"http://127.0.0.1:{proxy.server_port}"
        threading.Thread(target=proxy.handle_request, daemon=True).start()
        errors = errors_of(f"dkvctl --endpoints {url} --cluster prod --debug get k", code=6)
        equal(errors.count(f"{url}/node"), 2, errors)


class HasNoNode(HidesNode):
    def do_GET(self):
        """Closes the connection, as a tunnel does whose node is down."""


def test_a_tunnel_without_a_node_is_reported_at_once(*_):
    with http.server.HTTPServer(("127.0.0.1", 0), HasNoNode) as proxy, contextlib.ExitStack() as stack:
        url = f"http://127.0.0.1:{proxy.server_port}"
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        stack.callback(proxy.shutdown)
        errors = errors_of(f"dkvctl --endpoints {url} --debug export", code=6)
        equal(errors.count(f"{url}/node"), 1, errors)


class FailsSlowly(HidesNode):
    def do_GET(self):
        """HAProxy takes seconds to give up on a node that is down."""
        if self.path == "/node":
            time.sleep(1.1)
        super().do_GET()


def test_a_slowly_failed_check_goes_on_to_the_next_endpoint_and_comes_back(prod, _):
    with http.server.HTTPServer(("127.0.0.1", 0), FailsSlowly) as proxy, contextlib.ExitStack() as stack:
        proxy.node, url = prod, f"http://127.0.0.1:{proxy.server_port}"
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        stack.callback(proxy.shutdown)
        closed = stack.enter_context(socket.socket())
        closed.bind(("127.0.0.1", 0))
        down = f"http://127.0.0.1:{closed.getsockname()[1]}"
        for proxy.status in 503, None:
            errors = errors_of(f"dkvctl --endpoints {url},{prod.url} --debug export")
            assert errors.count(f"{url}/") == 1 and f"{prod.url}/node" in errors, errors
            errors_of(f"dkvctl --endpoints {url},{down} export")


def main():
    (HOME / ".config/dkv").mkdir(parents=True)
    (HOME / "a.env").write_text("A=1\nB=2\n")
    for name, keys in ("one", "a"), ("two", "ab"):
        (HOME / f"{name}.json").write_text(json.dumps({"then": [{"put": {"key": key, "value": ""}} for key in keys]}))
    tap = Tap()
    # Staging is open too, but has a root token, with which tokens and users can be made.
    second = Cluster(1, conf="[cluster]\nname = staging\n", tokens=True)
    second.conf = second.conf.replace("mode = token", "mode = off")
    with Cluster(1, conf="[cluster]\nname = prod\n") as first, second:
        prod, staging = first.nodes[0], second.nodes[0]
        (HOME / ".config/dkv/dkvctl.conf").write_text(f"endpoints = {prod.url}\n")
        (HOME / "staging.conf").write_text(f"endpoints = {staging.url}\ntoken = {second.token}\n")
        for test in tests_of(dict(globals())):
            tap.run(test, prod, staging)
    tap.finish()


main()
