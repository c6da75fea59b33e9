"""Runs each console block of docs/tutorial.md in a shell, on three nodes like those of scripts/demo."""
# needs: curl plugin:lmdb
import os
import re
import signal
import subprocess

from nodes import BUILDDIR, PATIENCE_S, SRCDIR, WORK, Cluster, Tap, equal

# A command goes on in the indented lines below it.
COMMAND = re.compile(r"^\$ (.*\n(?: .*\n)*)", re.M)


def pid_to_kill(node):
    node.process.expected.add(-signal.SIGKILL)
    return str(node.process.pid)


def for_cluster(script, cluster):
    script = re.sub(r"localhost:850(\d)", lambda match: cluster.nodes[int(match[1])].url, script)
    assert "localhost" not in script, "the block names an address that the test cannot replace"
    return re.sub(r"\bPID\b", lambda _: pid_to_kill(cluster.leader()), script)


def run_block(block, cluster):
    environment = {name: value for name, value in os.environ.items() if not name.startswith("DKVCTL_")}
    environment.update(PATH=f"{BUILDDIR}:{os.environ['PATH']}", DKVCTL_TIMEOUT=f"{PATIENCE_S}s",
                       DKVCTL_ENDPOINTS=",".join(node.url for node in cluster.nodes))
    script = for_cluster("".join(COMMAND.findall(block)), cluster)
    result = subprocess.run(["bash", "-e", "-o", "pipefail", "-c", script], cwd=WORK, env=environment,
                            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                            encoding="utf-8", timeout=2 * PATIENCE_S)
    assert result.returncode == 0, f"exit code {result.returncode}:\n{result.stdout}"
    shown = re.escape(" ".join(COMMAND.sub("", block).split())).replace("…", ".+")
    assert re.fullmatch(shown, " ".join(result.stdout.split())), f"the page does not show:\n{result.stdout}"


def main():
    with open(SRCDIR + "/docs/tutorial.md", encoding="utf-8") as file:
        page = file.read()
    steps = re.findall(r"^## ([^\n]+).*?^```console\n(.*?)^```", page, re.M | re.S)
    assert steps, "the page has no commands"
    equal(2 * len(steps), page.count("```"))
    tap = Tap()
    with Cluster(3, storage="lmdb") as cluster:
        for title, block in steps:
            tap.run(run_block, block, cluster, name=title)
    tap.finish()


main()
