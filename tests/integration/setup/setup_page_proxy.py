"""The proxy of docs/certificates.md serves the page to a browser that refuses long certificates."""
# needs: curl socat plugin:lmdb
# stages: full:gcc full:asan
import re
import subprocess
from pathlib import Path

from bundles import HTTP, admin, init, install, run_tests, running, until_done
from nodes import SRCDIR, equal, free_port


def test_the_page_loads_and_writes():
    # In the certificate, this address follows ::1, as that of any other machine does.
    init("n1=127.0.0.2")
    install("n1")
    port = free_port()
    page = Path(SRCDIR, "docs/certificates.md").read_text().replace("\\\n", "")
    line = re.search(r"^socat .*", page, re.M)[0]
    line, count = re.subn(r"OPENSSL:[^,]*", f"OPENSSL:127.0.0.2:{HTTP}", line.replace("8080", str(port)))
    equal(count, 1)
    running["proxy"] = subprocess.Popen(line.split(), stderr=subprocess.DEVNULL)
    origin, token = f"http://localhost:{port}", Path("prod/root.token").read_text().strip()
    curl = ("curl", "-fsSL", "--noproxy", "*", "--compressed")
    assert "<html" in until_done(*curl, "-H", "Accept: text/html", origin)
    until_done(*curl, "-H", "Origin: " + origin, "-H", "Sec-Fetch-Site: same-origin", "--oauth2-bearer", token,
               "-X", "PUT", "--data", "world", origin + "/kv/hello")
    equal(admin("get", "hello"), "world")


run_tests(globals())
