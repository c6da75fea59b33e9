"""oapi-codegen makes a working client from /openapi.json with its default settings.  It downloads Go modules."""
# needs: go
# stages: full:gcc
import pathlib
import shutil
import subprocess

from nodes import SRCDIR, WORK, Cluster, Tap, equal

GENERATOR = "github.com/oapi-codegen/oapi-codegen/v2/cmd/oapi-codegen@v2.9.0"
MODULE = pathlib.Path(WORK, "client")


def go(*arguments):
    return subprocess.check_output(["go", *arguments], cwd=MODULE, text=True)


def test_the_generated_client_works():
    MODULE.mkdir()
    shutil.copy(SRCDIR + "/tests/integration/clients/generated/main.go", MODULE)
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        (MODULE / "api.json").write_bytes(node.ask("GET", "/openapi.json").body)
        go("mod", "init", "client")
        go("run", GENERATOR, "-generate", "types,client", "-package", "main", "-o", "api.go", "api.json")
        go("mod", "tidy")
        equal(go("run", "main.go", "api.go", node.url).splitlines(),
              ["404 not_found", "3600000 201 x", "a/b c true", "true x", "false x", "leader 1"])


tap = Tap()
tap.run(test_the_generated_client_works)
tap.finish()
