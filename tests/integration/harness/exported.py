"""A prefix, and the directory into which dkvctl export --dir writes it."""
import base64
import json
import os
import subprocess
import tempfile
from pathlib import Path

import dkvctl
from nodes import PATIENCE_S, WORK, equal

MANIFEST = b".dkv-export"


def encode(data):
    return base64.b64encode(os.fsencode(data)).decode()


class Exported:
    """Names and values are text or bytes. The directory is the only entry of its parent."""

    def __init__(self, node, pairs, parent=None):
        self.node, self.parent = node, Path(parent or tempfile.mkdtemp(dir=WORK))
        self.path, self.prefix = self.parent / "conf", os.urandom(4).hex() + "/"
        self.set_keys(pairs)

    def set_keys(self, pairs):
        lines = "".join(json.dumps({"key_b64": encode(self.prefix.encode() + os.fsencode(name)),
                                    "value_b64": encode(value)}) + "\n" for name, value in pairs.items())
        self.node.ask_settled("DELETE", "/kv/?prefix=" + self.prefix)
        dkvctl.run([self.node], "import", "--format=dkv", "-", stdin=lines)

    def arguments(self, *check, path=None, flags=()):
        return ["export", *flags, "--dir", path or self.path, self.prefix, *(("--", *check) if check else ())]

    def export(self, *check, code=0, says="", path=None, flags=(), through=(), **options):
        """`through` is a command that starts dkvctl."""
        command = [*through, *dkvctl.command([self.node], *self.arguments(*check, path=path, flags=flags))]
        result = subprocess.run(command, env=dkvctl.environment(), capture_output=True, text=True,
                                timeout=2 * PATIENCE_S, **options)
        assert code in (None, result.returncode) and says in result.stderr, result
        return result

    def files(self):
        found = {os.fsencode(path.relative_to(self.path)): path.read_bytes()
                 for path in self.path.rglob("*") if path.is_file()}
        found.pop(MANIFEST, None)
        return found

    def expect(self, pairs):
        """The directory has these files, and nothing is left beside it."""
        equal(self.files(), {os.fsencode(name): os.fsencode(value) for name, value in pairs.items()})
        equal(os.listdir(self.parent), ["conf"])
