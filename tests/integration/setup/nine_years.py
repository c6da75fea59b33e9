"""A default cluster with an archive serves for nine years with no command of an operator, and then gets a new CA.

The clocks of the nodes, the client and the S3 server jump, so this shows what depends on dates and intervals.
"""
# needs: plugin:lmdb plugin:tls plugin:s3 module:swift cc curl
# stages: full:gcc
import contextlib
import http.client
import json
import os
import shutil
import struct
import sys
import time
from pathlib import Path

from buckets import BUCKET, Proxy, Request, Server, credentials, new_file
from bundles import (DKVCTL, HOSTS, HTTP, THREE, Load, admin, attempt, await_voters, bundle, context_of, init,
                     rotate_ca, run, run_tests, running, setup_command, start)
from nodes import PATIENCE_S, SRCDIR, WORK, equal, note, wait_for

NODES = dict(operand.split("=") for operand in THREE)
DAY_S, YEAR_DAYS, STEP_DAYS = 24 * 3600, 365, 73
WORLD_CLOCK, NODE_CLOCK = Path(WORK, "world.clock"), Path(WORK, "node.clock")
MIB = 1 << 20


def shift(clock, wall_s, boot_s):
    """Writes in place, because processes have the file mapped."""
    clock.touch()
    with clock.open("r+b") as file:
        file.write(struct.pack("qq", wall_s, boot_s))


def boot(*names, **environment):
    for name in names:
        start(name, env=dict(os.environ, MOVING_CLOCK=str(NODE_CLOCK), **environment))


def cut_power(*names):
    for name in names:
        running[name].kill()
    for name in names:
        running.pop(name).wait()


def log_of(name):
    return Path(name + ".log").read_text()


def status():
    return attempt(DKVCTL, "--config=prod/admin.conf", "status")


def usage_of(name):
    process = Path(f"/proc/{running[name].pid}")
    # A fixed pool of these threads starts on demand, and each keeps three descriptors.
    bucket_threads = attempt("ps", "-Lo", "comm", "-p", process.name).stdout.count("dkv-bucket")
    return {"disk": int(attempt("du", "-sB1", name + "/var/lib/dkv").stdout.split()[0]),
            "files": sum(len(files) for _, _, files in os.walk(name + "/var/lib/dkv")),
            "memory": int((process / "status").read_text().split("RssAnon:")[1].split()[0]) * 1024,
            "descriptors": len(os.listdir(process / "fd")) - 3 * bucket_threads}


class Life:
    def __init__(self, server):
        self.day, self.written, self.revision, self.proxy = 0, {}, 0, Proxy(server)
        init(*THREE, f"--archive=s3://{BUCKET}/years", "--archive-endpoint=" + self.proxy.endpoint,
             f"--archive-credentials={new_file(credentials())}")
        for name in NODES:
            run(*setup_command(name))
        boot(*NODES)
        await_voters(3)
        bundle("client", "--all", "app")
        self.client = context_of("app")
        self.root = {"Authorization": "Bearer " + Path("prod/root.token").read_text().strip()}

    def ask(self, name, method, path, body=None, headers=()):
        """Repeats the request during a start or an election, which a jump of the clocks can cause."""
        def answered():
            equal(running[name].poll(), None)
            link = http.client.HTTPSConnection(NODES[name], HTTP, context=self.client, timeout=PATIENCE_S)
            with contextlib.closing(link), contextlib.suppress(ConnectionError):
                link.request(method, path, body, dict(headers))
                answer = link.getresponse()
                content = answer.read()
                assert answer.status < 300 or answer.status in (503, 504), (self.day, path, content)
                return answer.status < 300 and (content, answer.headers)
        return wait_for(answered, f"{name} on day {self.day}")

    def write_and_read(self):
        for name in running:
            key, value = f"/kv/days/{len(self.written)}", f"day {self.day} on {name}".encode()
            self.revision = int(self.ask(name, "PUT", key, value)[1]["ETag"].strip('"'))
            self.written[key] = value
            for reader in running:
                equal(self.ask(reader, "GET", key)[0], value)

    def archives(self):
        return [json.loads(self.ask(name, "GET", "/node", headers=self.root)[0])["archive"] for name in running]

    def await_archive(self):
        try:
            wait_for(lambda: all(archive["recoverable"] and archive["revision"] >= self.revision and
                                 not archive["error"] for archive in self.archives()), f"the archive on day {self.day}")
        except AssertionError:
            note(status().stdout)
            raise

    def await_archive_error(self):
        wait_for(lambda: any(archive["error"] for archive in self.archives()), "an error of the archive")

    def jump(self, days):
        self.day += days
        for clock in WORLD_CLOCK, NODE_CLOCK:
            shift(clock, self.day * DAY_S, self.day * DAY_S)
        self.write_and_read()

    def live_until(self, year):
        while self.day < year * YEAR_DAYS:
            self.jump(min(STEP_DAYS, year * YEAR_DAYS - self.day))
            self.await_archive()
        note(f"year {year}: {usage_of('n1')}")

    def boot_in_1970(self):
        cut_power(*NODES)
        shift(NODE_CLOCK, self.day * DAY_S - int(time.time()) + 10, self.day * DAY_S)
        boot(*NODES)
        wait_for(lambda: all("1970-01-01" in log_of(name) and "node.waiting" in log_of(name) for name in NODES))
        self.jump(0)

    def boot_without_credentials(self):
        cut_power(*NODES)
        files = [Path(name, "etc/dkv/archive.credentials").rename(f"{name}.late") for name in NODES]
        boot(*NODES)
        self.jump(1)
        self.await_archive_error()
        for file in files:
            file.rename(f"{file.stem}/etc/dkv/archive.credentials")

    def lose_the_bucket_for_a_week(self):
        self.proxy.fault = Request.drop
        for _ in range(7):
            self.jump(1)
            self.await_archive_error()
        self.proxy.fault = Request.forward

    def stay_bounded_until(self, year):
        before = {name: usage_of(name) for name in NODES}
        self.live_until(year)
        for name in NODES:
            after = usage_of(name)
            for resource, slack in {"disk": 8 * MIB, "files": 10, "memory": 6 * MIB, "descriptors": 10}.items():
                assert after[resource] <= before[name][resource] + slack, (name, before[name], after)

    def get_the_warning(self):
        wait_for(lambda: status().returncode == 0, "a healthy cluster")
        assert "expires" not in status().stdout and not any("certificate.expiring" in log_of(name) for name in NODES)
        self.jump(YEAR_DAYS - 179)
        wait_for(lambda: "rotate-ca" in status().stdout, "the warning")
        wait_for(lambda: all("certificate.expiring" in log_of(name) for name in NODES), "the warning in the logs")
        self.await_archive()

    def rotate(self):
        await_voters(3)
        with Load("app") as load:
            rotate_ca(load)
        self.written |= {"/kv/load/" + host: str(load.written[host]).encode() for host in HOSTS}
        self.client = context_of("app")
        note(f"{sum(load.written.values())} writes and as many reads during the rotation")

    def recover(self):
        cut_power(*NODES)
        for name in NODES:
            shutil.rmtree(name)
            run(*setup_command(name))
        boot(*NODES)
        await_voters(3)
        admin("archive", "flush")
        for key, value in self.written.items():
            equal(self.ask("n2", "GET", key)[0], value)


def test_nine_years_without_an_operator():
    with Server({name: os.environ[name] for name in ("LD_PRELOAD", "MOVING_CLOCK")}) as server:
        life = Life(server)
        life.live_until(1)
        life.boot_in_1970()
        life.live_until(2)
        life.boot_without_credentials()
        life.lose_the_bucket_for_a_week()
        life.live_until(3)
        cut_power("n3")
        life.live_until(4)
        boot("n3")
        life.live_until(5)
        life.stay_bounded_until(9)
        life.get_the_warning()
        life.rotate()
        life.live_until(11)
        assert "expire" not in status().stdout, status()
        life.recover()


if "MOVING_CLOCK" not in os.environ:
    run("cc", "-shared", "-fPIC", "-o", WORK + "/clock.so", SRCDIR + "/tests/integration/harness/moving_clock.c")
    shift(WORLD_CLOCK, 0, 0)
    shift(NODE_CLOCK, 0, 0)
    os.execve(sys.executable, sys.orig_argv,
              dict(os.environ, LD_PRELOAD=WORK + "/clock.so", MOVING_CLOCK=str(WORLD_CLOCK)))
run_tests(globals())
