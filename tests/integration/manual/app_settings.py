"""Runs the commands and units of docs/app-settings.md, each also with its obvious mistake. There are three nodes, whose
leader is killed on the way, and two hosts.

A test cannot install units, so a script in place of systemctl runs their ExecStart and ExecStartPost lines."""
# needs: curl git nginx plugin:lmdb
import contextlib
import os
import re
import shutil
import signal
import subprocess
from pathlib import Path

import dkvctl
from nodes import BUILDDIR, PATIENCE_S, SRCDIR, WORK, Cluster, Tap, equal, free_port, wait_for

HOME, PORT = Path(WORK), free_port()
HOSTS = [HOME / "host1", HOME / "host2"]
PAGE = (Path(SRCDIR, "docs/app-settings.md").read_text(encoding="utf-8")
        .replace("\\\n", " ").replace("/etc/nginx", WORK).replace(":8081", f":{PORT}"))
SECTIONS = dict(re.findall(r"^## ([^\n]+)(.*?)(?=^## |\Z)", PAGE, re.M | re.S))
COMMAND = re.compile(r"^\$ (.*\n)", re.M)
RULES = {"ci": ["allow read prod/shop/", "allow list prod/shop/", "allow write prod/shop/", "allow write locks/",
                *re.findall("`(deny .*?)`", SECTIONS["Apply them from CI"])],
         "host": ["allow read prod/shop/", "allow list prod/shop/", "allow write locks/"]}
# What the service runs with after each section that restarts it.
STARTS = {"Restart it after each change": "db1 Sale correct horse", "Change a setting": "db2 none correct horse",
          "Undo it": "db1 Sale correct horse"}


def block(title, language):
    found = re.search(f"^```{language}\n(.*?)^```", SECTIONS[title], re.M | re.S)
    return found[1] if found else ""


def commands(title):
    return "".join(COMMAND.findall(block(title, "console")))


def setting(title, name):
    return re.search(f"^{name}=(.*)", block(title, "systemd"), re.M)[1]


# Each host is a directory, which is ~ for its units.
PROGRAMS = {
    "sudo": f'for host in {HOSTS[0]} {HOSTS[1]}; do HOME=$host DKVCTL_TOKEN=$HOST_TOKEN "$@"; done',
    "server": '[ "$WORKERS" -gt 0 ] || { echo bad >>~/starts; exit 1; }\n'
              'echo "$DB_HOST ${BANNER-none} $SECRETS_DB" >>~/starts; touch ~/up; exec tail -f /dev/null',
    "shop.service": "exec " + setting("Start the service", "ExecStart").replace("/opt/shop/", ""),
    "shop.post": setting("Start the service", "ExecStartPost").replace("--retry 30", "--retry 0")
                                                              .replace("localhost:8080/health", "file://$HOME/up"),
    "shop-settings.service": "exec " + setting("Restart it after each change", "ExecStart")
                             .replace("sleep 5", "sleep 0.3"),
    "systemctl": '[ ! -e ~/up ] || { rm ~/up; kill "$(cat ~/shop.pid)"; }\n'
                 "setsid sh -c 'shop.service & echo $! >~/shop.pid; wait; touch ~/ended.$0' $$ <&- >&- 2>&- &\n"
                 'until [ -e ~/up ] || [ -e ~/ended.$$ ]; do sleep 0.05; done\n'
                 '[ "$1" = restart ] || { shop-settings.service >~/journal 2>&1 & echo $! >~/watch.pid; }\n'
                 'shop.post 2>&-',
    "nginx": f'exec {shutil.which("nginx")} -e stderr -c {WORK}/nginx.conf "$@"'}


def starts(host):
    return (host / "starts").read_text().splitlines()


def wait_for_hosts(settings):
    wait_for(lambda: all(starts(host)[-1] == settings for host in HOSTS), f"hosts with {settings}")


def served():
    return subprocess.run(["curl", "-s", "--noproxy", "*", f"127.0.0.1:{PORT}"], capture_output=True, text=True).stdout


class Reader:
    def __init__(self, cluster):
        self.cluster, self.revisions = cluster, None
        nodes = sorted(cluster.nodes, key=lambda node: node is not cluster.leader())
        self.tokens = {name: dkvctl.run(nodes, "token", "create", name, *rules, token=cluster.token).stdout.strip()
                       for name, rules in RULES.items()}
        self.environment = dkvctl.environment(cluster.token) | dict(
            HOME=WORK, PATH=f"{WORK}/bin:{BUILDDIR}:{os.environ['PATH']}", HOST_TOKEN=self.tokens["host"],
            DKVCTL_ENDPOINTS=",".join(node.url for node in nodes))
        (HOME / ".gitconfig").write_text("[user]\nname = test\nemail = test@example.com\n")
        for folder in *HOSTS, HOME / "bin":
            folder.mkdir()
        for name, script in PROGRAMS.items():
            (HOME / "bin" / name).write_text(f"#!/bin/sh\n{script}\n")
            (HOME / "bin" / name).chmod(0o700)

    def shell(self, script, code=0):
        result = subprocess.run(["sh", "-ec", "[ ! -d settings ] || cd settings\n" + script], cwd=WORK,
                                env=self.environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                stderr=subprocess.STDOUT, encoding="utf-8", timeout=2 * PATIENCE_S)
        equal(result.returncode, code, result.stdout)
        return " ".join(result.stdout.split())

    @contextlib.contextmanager
    def started(self, script, **options):
        with subprocess.Popen(script, shell=True, env=self.environment, text=True, **options) as process:
            try:
                yield process
            finally:
                process.terminate()

    def follow(self, title):
        if title == "Change a setting":
            self.cluster.leader().kill()
        script = commands(title)
        if title == "Undo it":
            self.changes_nothing(script, 2)
            script = script.replace("--revision BEFORE --only APPLIED", self.revisions)
            self.changes_nothing(script, 2)
            script = "export DKVCTL_YES=1\n" + script
        output = self.shell(script)
        shown = re.escape(" ".join(COMMAND.sub("", block(title, "console")).split()))
        match = re.fullmatch(shown.replace("…", ".+").replace(re.escape("--revision 12 --only 13"),
                                                              r"(--revision \d+ --only \d+)"), output)
        assert match, f"the page does not show:\n{output}"
        if match.groups():
            self.revisions = match[1]
        if title in STARTS:
            wait_for_hosts(STARTS[title])

    def changes_nothing(self, script, code):
        listing = "dkvctl list --values prod/; dkvctl list --values qa/"
        before = self.shell(listing)
        self.shell(script, code)
        equal(self.shell(listing), before)

    def job(self):
        return f"export DKVCTL_TOKEN={self.tokens['ci']}; exec " + block("Apply them from CI", "sh")

    def two_jobs_take_turns_and_the_newest_commit_wins(self):
        # Most CI systems check out a commit, and no branch.
        self.shell("git clone -q . ../old; git -C ../old checkout -q --detach")
        self.shell("echo WORKERS=8 >>base.env; git commit -qam More; git clone -q . ../new")
        pipes = dict(stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        hold = "exec dkvctl lock locks/deploy-shop -- sh -c 'echo; cat'"
        with contextlib.ExitStack() as stack:
            holder = stack.enter_context(self.started(hold, **pipes))
            equal(holder.stdout.readline(), "\n")
            jobs = []
            for clone in "new", "old":
                jobs.append(stack.enter_context(self.started(self.job(), cwd=HOME / clone, **pipes)))
                assert "Waiting for the lock" in jobs[-1].stdout.readline()
            holder.stdin.close()
            equal([("Nothing differs" in job.stdout.read(), job.wait()) for job in jobs], [(False, 0), (True, 0)])
        equal(self.shell("dkvctl get prod/shop/WORKERS"), "8")

    def a_job_reads_no_password(self) -> None:
        self.shell(f"DKVCTL_TOKEN={self.tokens['ci']} dkvctl get prod/shop/secrets/db", 8)

    def a_job_deletes_no_password_and_empties_no_prefix(self):
        self.changes_nothing("cd ../new\n" + self.job().replace("--exclude secrets/", ""), 8)
        self.shell("seq -f 'MORE_%g=1' 6 | dkvctl import --format env --prefix prod/shop/ -")
        self.changes_nothing("cd ../new\n" + self.job(), 9)
        self.shell("dkvctl del --yes --prefix prod/shop/MORE_")

    def a_bad_value_stops_only_one_host(self):
        def is_spared(host):
            return "bad" not in starts(host) and "Waiting for the lock" in (host / "journal").read_text()[sizes[host]:]

        sizes = {host: (host / "journal").stat().st_size for host in HOSTS}
        wait_for(lambda: not self.shell("dkvctl list locks/"), "the end of the restarts")
        self.shell("dkvctl put prod/shop/WORKERS four")
        wait_for(lambda: any(starts(host).count("bad") > 1 for host in HOSTS), "a host that tries again")
        wait_for(lambda: any(map(is_spared, HOSTS)), "a host that waits")
        self.shell("printf 'WORKERS=8\\nBANNER=Fixed\\n' | dkvctl apply --yes --prefix prod/shop/ -")
        wait_for_hosts("db1 Fixed correct horse")
        equal(sorted("bad" in starts(host) for host in HOSTS), [False, True])

    def nginx_outlasts_a_typo(self):
        title, log, source = "Give nginx a directory", HOME / "nginx.log", HOME / "settings/nginx/shop.conf"
        paths = " ".join(f"{kind}_temp_path {WORK}/{kind};" for kind in "client_body proxy fastcgi uwsgi scgi".split())
        include = re.search("`(include .*?)`", SECTIONS[title])[1]
        (HOME / "nginx.conf").write_text(f"daemon off; pid {WORK}/nginx.pid; error_log stderr; events {{}}\n"
                                         f"http {{ access_log off; {paths} {include} }}\n")
        apply, right = commands(title).splitlines()[-1], source.read_text()
        with log.open("w") as errors, self.started("exec nginx"):
            wait_for((HOME / "nginx.pid").exists)
            with self.started("exec " + block(title, "sh"), stderr=errors) as watch:
                wait_for(lambda: served() == "shop", "the first file")
                source.write_text(right.replace("; }", " }"))
                self.shell(apply)
                assert watch.wait(PATIENCE_S) != 0 and "as it was before" in log.read_text()
            equal(((HOME / "dkv/shop.conf").read_text(), served()), (right, "shop"))
            source.write_text(right.replace("shop", "corrected"))
            self.shell(apply)
            # The unit starts the watch again.
            with self.started("exec " + block(title, "sh"), stderr=errors):
                wait_for(lambda: served() == "corrected", "the corrected file")

    def the_other_mistakes_change_nothing(self):
        copy, copy_files = commands("Copy or promote an environment").splitlines()
        wait_for(lambda: not self.shell("dkvctl list locks/"), "the end of the restarts")
        equal(self.shell("dkvctl list qa/"), "qa/nginx/shop.conf qa/shop/BANNER qa/shop/DB_HOST qa/shop/WORKERS")
        for script, right, wrong, code in ((copy, "prod/", "prdo/", 1), (copy_files, "prod/", "prdo/", 3),
                                           (copy_files, "../files", "nginx", 1),
                                           (commands("Start the service"), "shop/", "shpo/", 3),
                                           (commands("Start the service"), "shop/", "shop", 2),
                                           (commands("Apply the settings"), "shop/", "shop", 2),
                                           (commands("Apply the settings"), "secrets/", "secrets", 2),
                                           (commands("Apply the settings"), "secrets/", "secret/", 2),
                                           (commands("Apply the settings"), "prod.env", "/dev/null", 1)):
            self.changes_nothing(script.replace(right, wrong), code)

    def staging_is_refreshed_every_night(self):
        job = block("Refresh staging every night", "sh")
        for _ in range(2):
            self.shell(job)
            equal(self.shell("dkvctl list staging/"), "staging/shop/BANNER staging/shop/DB_HOST staging/shop/WORKERS")
            self.shell("dkvctl put staging/shop/LEFT 1")
        self.shell(job.replace("prod/", "prdo/"), 1)
        equal(self.shell("dkvctl get staging/shop/LEFT"), "1")


def stop_hosts():
    for name in "watch.pid", "shop.pid":
        for host in HOSTS:
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                os.kill(int((host / name).read_text()), signal.SIGTERM)


def main():
    after = {"Apply them from CI": [Reader.two_jobs_take_turns_and_the_newest_commit_wins,
                                    Reader.a_job_reads_no_password,
                                    Reader.a_job_deletes_no_password_and_empties_no_prefix],
             "Undo it": [Reader.a_bad_value_stops_only_one_host],
             "Give nginx a directory": [Reader.nginx_outlasts_a_typo],
             "Copy or promote an environment": [Reader.the_other_mistakes_change_nothing],
             "Refresh staging every night": [Reader.staging_is_refreshed_every_night]}
    assert STARTS.keys() | after.keys() < SECTIONS.keys()
    equal(sum(bool(commands(title)) for title in SECTIONS), PAGE.count("```console"))
    tap = Tap()
    with Cluster(3, storage="lmdb", tokens=True) as cluster:
        reader = Reader(cluster)
        try:
            for title in SECTIONS:
                if commands(title):
                    tap.run(reader.follow, title, name=title)
                for test in after.get(title, ()):
                    tap.run(test, reader)
        finally:
            stop_hosts()
    tap.finish()


main()
