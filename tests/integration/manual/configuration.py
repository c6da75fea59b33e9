"""Runs the files and commands of docs/configuration.md, and the README's lines, in a network of their own."""
# needs: cc etcdctl make pkg-config redis-cli redis-server namespace:net
# needs: plugin:lmdb plugin:cache plugin:redis plugin:tls
# stages: gcc full:asan
import contextlib
import os
import re
import shutil
import subprocess
import tempfile
from pathlib import Path

from daemons import Daemon
from nodes import BUILDDIR, PATIENCE_S, SRCDIR, WORK, Tap, end_strictly, equal, note, tests_of, wait_for

# dkv trusts loopback addresses, so they would not show that a file works between machines.
NET = "192.0.2."
BLOCK = re.compile(r"^```\w+\n(.*?)^```", re.M | re.S)
PAGE = Path(SRCDIR, "docs/configuration.md").read_text().replace("10.0.0.", NET)
# A new section, or a new block in one, fails here until a test runs it.
[], [ONE, PUT], [TCP, PUT_TCP], [MAKE_CERTS, INSTALL_CERTS, TLS, PUT_TLS], [CACHE], [BUILD, OWN], [] = (
    BLOCK.findall(section) for section in PAGE.split("\n## "))


def shell(script):
    result = subprocess.run(["sh", "-ec", script], stdin=subprocess.DEVNULL, capture_output=True, text=True)
    equal(result.returncode, 0, script + result.stderr)
    return result.stdout


def for_node(text, number):
    text = re.sub(r"\bn1\b(?!=)", f"n{number}", text).replace(f"listen = {NET}1", f"listen = {NET}{number}")
    return text.replace("/srv/dkv", os.getcwd())


@contextlib.contextmanager
def running(text, count=1, flags="", **environment):
    for number in range(1, count + 1):
        Path(f"n{number}.conf").write_text(for_node(text, number))
        command = [os.environ["TEST_DKVD"], "--config", f"n{number}.conf"]
        subprocess.run(command + ["--check-config"], env=os.environ | environment, stdout=subprocess.PIPE, check=True)
        Daemon(command, f"n{number}.log", env=os.environ | environment)
    try:
        wait_for(lambda: subprocess.run(["dkvctl", *flags.split(), "health"], capture_output=True).returncode == 0)
        yield
    except Exception:
        note(shell("tail -n 8 n?.log"))
        end_strictly(has_failed=True)
        raise
    end_strictly()


def check_cluster(text, put, flags):
    with running(text, 3, flags.format(NET + "2")):
        shell(put)
        for number in "123":
            equal(shell(f"dkvctl {flags.format(NET + number)} get hello"), "world")


def test_the_lines_of_the_readme():
    [text] = BLOCK.findall(Path(SRCDIR, "README.md").read_text())
    with running(ONE + text):
        equal(shell(PUT), "hello\nworld\n")


def test_one_node_grows_to_three_and_keeps_its_key() -> None:
    with running(ONE):
        shell(PUT)
    Path("single").rename("n1")
    [add] = re.findall(r"`(dkvctl .* members add) n2`", PAGE)
    with running(TCP, 3, f"--endpoints {NET}1:8500"):
        for number in "23":
            wait_for(lambda: "node.joining" in Path(f"n{number}.log").read_text())
            shell(f"{add} n{number}")
            wait_for(lambda: shell(f"dkvctl --endpoints {NET}{number}:8500 get hello || :") == "world")


def test_three_nodes_on_tcp_and_then_on_tls():
    check_cluster(TCP, PUT_TCP, "--endpoints {}:8500")
    shell(MAKE_CERTS + "".join(for_node(INSTALL_CERTS, number) for number in (1, 2, 3)))
    check_cluster(TLS, PUT_TLS, "--endpoints https://{}:8500 --cacert certs/ca.pem --token-file certs/token")


def install_own_plugins():
    """The source tree's headers stand for the installed ones, which plugin_outside.sh tests."""
    shutil.copytree(SRCDIR + "/tests/plugins/outside", "tests/plugins/outside")
    shutil.copytree(os.environ["DKV_PLUGIN_PATH"], "plugins")
    os.mkdir("build")
    shell(f"chmod -R u+w,go-w tests plugins; unset MAKEFLAGS; export PKG_CONFIG_PATH={BUILDDIR} "
          f"PKG_CONFIG='pkg-config --define-variable=includedir={SRCDIR}/include' PLUGINS_DIR=$PWD/plugins\n"
          + BUILD.replace("sudo ", ""))


def test_one_node_keeps_its_key_on_redis_with_tls_and_on_own_plugins():
    with running(ONE):
        shell(PUT)
    with contextlib.ExitStack() as stack:
        command = ["redis-server", "--bind", "127.0.0.1", "--save", "", "--logfile", "redis.log"]
        stack.callback(stack.enter_context(subprocess.Popen(command)).kill)
        with running(CACHE):
            equal(shell("dkvctl get hello"), "world")
            assert "dkv:" in shell("redis-cli --scan")
        shell(MAKE_CERTS + for_node(INSTALL_CERTS, 1))
        redis_alone = re.sub(r'cache\n\n\[storage "cache"\][^[]*', "redis\n", CACHE)
        assert "cache" not in redis_alone
        flags = "--endpoints https://127.0.0.1:8500 --cacert certs/ca.pem"
        with running(redis_alone + TLS[TLS.index("[transport]"):], flags=flags):
            equal(shell(f"dkvctl {flags} get hello"), "world")
    install_own_plugins()
    with running(OWN, DKV_PLUGIN_PATH=os.path.abspath("plugins")):
        equal(shell("dkvctl get hello"), "world")
        assert "tiny" in shell("dkvctl status || :")


os.environ.update(PATH=f"{BUILDDIR}:{os.environ['PATH']}", DKVCTL_TIMEOUT=f"{PATIENCE_S}s",
                  ETCDCTL_DIAL_TIMEOUT=f"{PATIENCE_S}s", ETCDCTL_COMMAND_TIMEOUT=f"{PATIENCE_S}s")
shell(f"for i in 1 2 3; do ip address add {NET}$i/32 dev lo; done")
tap = Tap()
for test in tests_of(dict(globals())):
    os.chdir(tempfile.mkdtemp(dir=WORK))
    tap.run(test)
tap.finish()
