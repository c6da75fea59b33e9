"""A prefix, and the directory into which dkvctl export --dir writes it."""
import base64
import json
import os
import shutil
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
        """What a reader finds, who follows links."""
        found = {}
        for folder, folders, names in os.walk(self.path, followlinks=True):
            folders[:] = [name for name in folders if not name.startswith(("..data", "..dkv-"))]
            found |= {os.fsencode(path.relative_to(self.path)): path.read_bytes()
                      for name in names if (path := Path(folder, name)).is_file()}
        found.pop(MANIFEST, None)
        return found

    def expect(self, pairs):
        """The directory has these files, and nothing else is left in it or beside it."""
        equal(self.files(), {os.fsencode(name): os.fsencode(value) for name, value in pairs.items()})
        own = [MANIFEST, b"..data", os.fsencode(os.readlink(self.path / "..data"))] if pairs else []
        equal(set(os.listdir(os.fsencode(self.path))), {*own, *(os.fsencode(name).split(b"/")[0] for name in pairs)})
        equal(os.listdir(self.parent), ["conf"])

    def write_as_0_10(self, pairs):
        """That release wrote plain files and folders. The names are bytes with at most one slash."""
        shutil.rmtree(self.path, ignore_errors=True)
        for name, value in pairs.items():
            (self.path / name.decode()).parent.mkdir(parents=True, exist_ok=True)
            (self.path / name.decode()).write_bytes(value)
        listed = sorted({*pairs, *(name.split(b"/")[0] + b"/" for name in pairs if b"/" in name)})
        lines = b"# dkvctl export --dir has written these, and replaces them.", *listed, b""
        (self.path / MANIFEST.decode()).write_bytes(b"\n".join(lines))
