"""Staging runs beside production, and one of its nodes is among production's endpoints by mistake."""
import os
import shlex
import shutil
import subprocess
import tempfile
from pathlib import Path

import dkvctl
from nodes import PATIENCE_S, WORK, equal, wait_for


def deploy_and_undo(prod, staging):
    """The undo is pasted into a shell whose variable names production."""
    errors = dkvctl.run([staging], "apply", "--format", "env", "--prefix", "shop/", "-", stdin="DB=new").stderr
    assert "cluster staging" in errors, errors
    subprocess.run([os.environ["TEST_DKVCTL"], *shlex.split(errors.splitlines()[-1])[1:], "--yes"], check=True,
                   env=dkvctl.environment() | dict(DKVCTL_ENDPOINTS=prod.url), capture_output=True)
    equal((prod.get("shop/DB"), staging.get("shop/DB")), (b"prod", b"staging"))


def rebuild_from(node, backup):
    """The cluster gets a new identity, and keeps its name."""
    shutil.rmtree(node.path)
    node.cluster.conf += f"[backup]\nrestore_from = {backup}\n"
    node.cluster.start()


def staging_beside_production(setup):
    with setup.cluster(1, "[cluster]\nname = prod\n") as first, \
            setup.cluster(1, "[cluster]\nname = staging\n") as second:
        prod, staging = endpoints = first.nodes[0], second.nodes[0]
        directory = Path(tempfile.mkdtemp(dir=WORK))
        prod.put("shop/DB", "prod")
        staging.put("shop/DB", "staging")
        deploy_and_undo(prod, staging)
        prod.ask_settled("POST", "/lock/job?ttl=1h")
        dkvctl.run([prod], "snapshot", "save", directory / "backup")
        values, watch_log, lock_log = (directory / name for name in ("values", "watch.log", "lock.log"))
        with values.open("w") as output, watch_log.open("w") as watch_errors, lock_log.open("w") as lock_errors, \
                dkvctl.started(endpoints, "watch", "-o", "raw", "--initial", "shop/DB", stdout=output,
                               stderr=watch_errors), \
                dkvctl.started(endpoints, "lock", "job", "--", "printenv", "DKVCTL_LOCK_CLUSTER",
                               stderr=lock_errors) as waiter:
            wait_for(lambda: values.read_text() and "Waiting" in lock_log.read_text(), "the watch and the waiter")
            prod.stop()
            wait_for(lambda: waiter.poll() is not None or "staging" in values.read_text() or
                     all("belongs to the cluster staging" in log.read_text() for log in (watch_log, lock_log)),
                     "both at staging's node")
            equal((waiter.poll(), values.read_text()), (None, "prod\n"))
            rebuild_from(prod, directory / "backup")
            prod.put("shop/DB", "rebuilt")
            equal((waiter.communicate(timeout=PATIENCE_S)[0], waiter.returncode), ("", 1))
            wait_for(lambda: values.read_text().endswith("rebuilt\n"), "the watch on the rebuilt cluster")
            assert "staging" not in values.read_text()
