"""Runs the program in writer/ as a pod in a namespace of its own."""
import contextlib
import http.client
import json
import secrets

import kube_images
from kube import BIN, PATIENCE_S, pod_spec, wait_for
from nodes import equal, note


class Client:
    """A context manager that writes to `url` all the time, and checks its acknowledged writes at the end."""

    def __init__(self, kube, url, ca, token):
        self.kube, self.name, self.failures_taken = kube, "client-" + secrets.token_hex(3), 0
        self.variables = {"URL": f"{url}/kv/{self.name}/", "CA": ca, "TOKEN": token.strip()}

    def __enter__(self):
        with contextlib.ExitStack() as stack:
            namespace = stack.enter_context(self.kube.namespace(self.name))
            namespace.create("pods", "writer", spec={"restartPolicy": "Never", **pod_spec(
                kube_images.load_program("writer:test", BIN / "writer"),
                env=[{"name": name, "value": value} for name, value in self.variables.items()],
                startupProbe={"tcpSocket": {"port": 8080}, "periodSeconds": 1, "failureThreshold": 600})})
            wait_for(namespace.ready_pods, "the client's pod")
            self.address = namespace.get("pods", "writer")["status"]["podIP"]
            self.await_writes()
            self.take_failures()
            self.cleanup = stack.pop_all()
        return self

    def __exit__(self, failure, *_):
        with self.cleanup:
            if not failure:
                self.check()
            state = self.ask("state")
            note(f"the client had {len(state['acknowledged'])} acknowledged writes "
                 f"and {len(state['failures'])} failed requests")
            if failure:
                note("\n".join(state["failures"][-5:]))

    def ask(self, command):
        with contextlib.closing(http.client.HTTPConnection(self.address, 8080, timeout=PATIENCE_S)) as connection:
            connection.request("POST", "/" + command)
            return json.load(connection.getresponse())

    def await_writes(self, count=5):
        wanted = len(self.ask("state")["acknowledged"]) + count
        wait_for(lambda: len(self.ask("state")["acknowledged"]) >= wanted, "acknowledged writes")

    def take_failures(self):
        """Returns the requests that have failed since the last call."""
        failures = self.ask("state")["failures"][self.failures_taken:]
        self.failures_taken += len(failures)
        return failures

    def pause(self):
        """Returns when no request is in flight."""
        self.ask("pause")

    def resume(self):
        self.ask("resume")

    def check(self):
        wait_for(lambda: self.ask("check")["checked"], "answers to the reads of all acknowledged writes")
        equal(self.ask("state")["lost"], [], "acknowledged writes were missing")
