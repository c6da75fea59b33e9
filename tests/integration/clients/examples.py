"""The programs of contrib/examples lose and repeat nothing through a killed leader and a rolling restart."""
# needs: go node plugin:lmdb
import contextlib
import json
import os
import subprocess
from pathlib import Path

from nodes import PATIENCE_S, SRCDIR, WORK, Cluster, Tap, equal, note, tests_of, wait_for

PROGRAMS = {"go": [f"{WORK}/example"], "js": ["node", f"{SRCDIR}/contrib/examples/example.mjs"]}
PREFIX = "a b+ü/"
COUNTERS = {"swap": PREFIX + "swapped", "lock": PREFIX + "locked"}


class LateCluster(Cluster):
    """Only one node runs at first, so the programs meet a cluster that has no identity yet."""
    is_founded = False

    def __enter__(self):
        self.nodes[0].start()
        wait_for(self.nodes[0].listens, "the first node")
        return self

    def start(self):
        super().start()
        self.is_founded = True

    def first_endpoint(self):
        return self.leader() if self.is_founded else self.nodes[0]


def environment(cluster, **more):
    endpoints = ",".join(node.url for node in (cluster.first_endpoint(), *cluster.nodes))
    return os.environ | {"DKVCTL_ENDPOINTS": endpoints, "DKVCTL_TOKEN": cluster.token} | more


@contextlib.contextmanager
def running(cluster, language, *arguments):
    """Yields a function that gives the whole lines of the output so far.  The program begins at any leader."""
    path = Path(WORK, f"{language}-{arguments[0]}")
    errors = path.with_suffix(".err")
    with path.open("w") as stdout, errors.open("w") as stderr, subprocess.Popen(
            [*PROGRAMS[language], *arguments], stdout=stdout, stderr=stderr, env=environment(cluster)) as process:
        def lines():
            assert process.poll() is None, f"{path.name} has ended"
            return [line.decode() for line in path.read_bytes().split(b"\n")[:-1]]
        try:
            yield lines
        except Exception:
            note(f"{path.name}: {errors.read_text()[-1000:]}")
            raise
        finally:
            process.kill()


def values_of(lines, key):
    start = f"put {json.dumps(key, ensure_ascii=False)} "
    return [json.loads(line.removeprefix(start)) for line in lines if line.startswith(start)]


def await_progress(writers):
    before = {name: len(lines()) for name, lines in writers.items()}
    wait_for(lambda: all(len(lines()) > before[name] for name, lines in writers.items()), "a write of each program")


def check_counter(node, key, writers, followers):
    """Each value was written by one program, which knows that, and each follower saw it once."""
    last = int(node.get(key))
    wait_for(lambda: all(any(int(value) > last for value in lines()) for lines in writers), "later writes")
    equal(sorted(int(value) for lines in writers for value in lines() if int(value) <= last), list(range(1, last + 1)))
    for lines in followers:
        equal(lines().count("reset"), 1)
        wait_for(lambda: str(last + 1) in values_of(lines(), key), "the last change")
        equal(values_of(lines(), key)[:last + 1], [str(value) for value in range(1, last + 2)])


def test_a_kill_and_a_rolling_restart(cluster):
    long_text = "€\n" * 40_000
    with contextlib.ExitStack() as stack:
        followers = [stack.enter_context(running(cluster, language, "follow", PREFIX)) for language in PROGRAMS]
        wait_for(lambda: all("no identity" in Path(WORK, f"{name}-follow.err").read_text() for name in PROGRAMS))
        cluster.start()
        wait_for(lambda: all("synced" in lines() for lines in followers))
        cluster.leader().put(PREFIX + "long", long_text.encode())
        cluster.leader().put(PREFIX + "binary", b"\xff")
        writers = {(language, command): stack.enter_context(running(cluster, language, command, key, "1000000"))
                   for language in PROGRAMS for command, key in COUNTERS.items()}
        await_progress(writers)
        cluster.leader().kill()
        await_progress(writers)
        cluster.start()
        for node in cluster.nodes:
            node.stop()
            await_progress(writers)
            cluster.start()
        for command, key in COUNTERS.items():
            check_counter(cluster.nodes[0], key, [writers[language, command] for language in PROGRAMS], followers)
        for lines in followers:
            equal(values_of(lines(), PREFIX + "long")[-1:], [long_text])
            assert f'put "{PREFIX}binary" base64:/w==' in lines()


def test_a_program_ends_with_its_result_or_the_cause(cluster):
    cluster.start()
    cluster.leader().put("text", "x")
    for language, program in PROGRAMS.items():
        for arguments, variables, code, text in (
                (("lock", language, "2"), {}, 0, "1\n2\n"), (("swap", "text"), {}, 1, "not a whole number"),
                (("follow", ""), {"DKVCTL_TOKEN": ""}, 1, "status 401"), (("swap",), {}, 1, "usage"),
                (("swap", "k"), {"DKVCTL_ENDPOINTS": "localhost"}, 1, "http://")):
            done = subprocess.run([*program, *arguments], env=environment(cluster, **variables), text=True,
                                  capture_output=True, timeout=PATIENCE_S)
            assert done.returncode == code and text in (done.stderr if code else done.stdout), done


def main():
    # Go compiles its standard library once, into a cache that clients.sh uses too.
    subprocess.run(["go", "build", "-o", *PROGRAMS["go"], f"{SRCDIR}/contrib/examples/example.go"], check=True,
                   env={"HOME": WORK} | os.environ | {"CGO_ENABLED": "0", "GO111MODULE": "off"})
    tap = Tap()
    with LateCluster(3, "lmdb", tokens=True) as cluster:
        for test in tests_of(globals()):
            tap.run(test, cluster)
    tap.finish()


main()
