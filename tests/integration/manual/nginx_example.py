"""The watch of docs/dkvctl.md that feeds nginx outlasts a typo."""
# needs: curl nginx
import os
import re
import shutil
import subprocess
from pathlib import Path

import dkvctl
from nodes import BUILDDIR, SRCDIR, WORK, Cluster, Tap, free_port, wait_for

HOME, PORT = Path(WORK), free_port()
EXAMPLE = re.search(r"```sh\n(dkvctl watch --initial config/nginx.*?)```", Path(SRCDIR, "docs/dkvctl.md").read_text(),
                    re.S)[1].replace("/etc/nginx", WORK)


def install_nginx():
    paths = " ".join(f"{kind}_temp_path {WORK}/{kind};" for kind in "client_body proxy fastcgi uwsgi scgi".split())
    (HOME / "conf.d").mkdir()
    (HOME / "conf.d/app.conf").write_text("# stale\n")
    (HOME / "nginx.conf").write_text(f"daemon off; pid {WORK}/nginx.pid; error_log stderr; events {{}}\n"
                                     f"http {{ access_log off; {paths} include conf.d/*.conf; }}\n")
    (HOME / "nginx").write_text(f'#!/bin/sh\nexec {shutil.which("nginx")} -c {WORK}/nginx.conf "$@"\n')
    (HOME / "nginx").chmod(0o700)


def served():
    return subprocess.run(["curl", "-s", "--noproxy", "*", f"127.0.0.1:{PORT}"], capture_output=True, text=True).stdout


def files():
    return "".join(path.read_text() for path in HOME.glob("conf.d/*.conf"))


def test_the_file_of_a_key_that_was_deleted_meanwhile_is_emptied():
    wait_for(lambda: files() == "", "an empty file")


def test_a_typo_leaves_the_old_file_and_its_correction_arrives(node, log):
    for number in 1, 2:
        before, value = files(), f"server {{ listen 127.0.0.1:{PORT}; return 200 v{number}; }}"
        node.put("config/nginx", value.replace("; }", " }"))
        wait_for(lambda: log.read_text().count("keeps its old") == number, "the refusal")
        assert files() == before
        node.put("config/nginx", value)
        wait_for(lambda: served() == f"v{number}", "the corrected value")
    node.ask_settled("DELETE", "/kv/config/nginx")
    wait_for(lambda: served() == "", "the end of the server")


def main():
    tap, log = Tap(), HOME / "watch.log"
    install_nginx()
    with Cluster(1) as cluster, log.open("w") as errors:
        node = cluster.leader()
        variables = dkvctl.environment() | dict(PATH=f"{WORK}:{BUILDDIR}:{os.environ['PATH']}",
                                                DKVCTL_ENDPOINTS=node.url)
        programs = [subprocess.Popen([HOME / "nginx"])]
        try:
            wait_for((HOME / "nginx.pid").exists)
            programs.append(subprocess.Popen("exec " + EXAMPLE, shell=True, env=variables, stderr=errors))
            tap.run(test_the_file_of_a_key_that_was_deleted_meanwhile_is_emptied)
            tap.run(test_a_typo_leaves_the_old_file_and_its_correction_arrives, node, log)
        finally:
            for program in programs:
                program.terminate()
                program.wait()
    tap.finish()


main()
