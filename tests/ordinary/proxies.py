"""nginx and HAProxy as load balancers that keep their connections to the nodes."""
import contextlib
import os
import socket
import subprocess
import tempfile
from pathlib import Path

from deployment import PATIENCE
from http_libraries import UPSTREAM
from nodes import WORK, free_port, wait_for


def nginx(directory, port, nodes):
    # By default nginx shuns a node for 10 s after a failure, in which a test has restarted all three.
    servers = " ".join(f"server 127.0.0.1:{node.port} max_fails=0;" for node in nodes)
    temporary = " ".join(f"{kind}_temp_path {kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    (directory / "nginx.conf").write_text(f"""
        {"user root;" if os.getuid() == 0 else ""}
        daemon off;
        pid nginx.pid;
        error_log stderr;
        events {{}}
        http {{
            access_log off;
            {temporary}
            upstream dkv {{ {servers} keepalive 16; }}
            server {{
                listen 127.0.0.1:{port};
                add_header {UPSTREAM} $upstream_addr always;
                location / {{
                    proxy_pass http://dkv;
                    proxy_http_version 1.1;
                    proxy_set_header Connection "";
                    proxy_read_timeout {PATIENCE};
                }}
            }}
        }}
""")
    return ["nginx", "-p", directory, "-c", directory / "nginx.conf"]


def haproxy(directory, port, nodes):
    # A health check serves to choose among nodes.
    check = "check" if len(nodes) > 1 else ""
    servers = "\n".join(f"server {node.name} 127.0.0.1:{node.port} {check}" for node in nodes)
    timeouts = "\n".join(f"timeout {kind} {PATIENCE}" for kind in ("connect", "client", "server", "check"))
    (directory / "haproxy.cfg").write_text(f"""
        global
            maxconn 200
        listen dkv
            bind 127.0.0.1:{port}
            mode http
            option httpchk GET /readyz
            option abortonclose
            option redispatch
            http-response set-header {UPSTREAM} %si:%sp
            {timeouts}
            {servers}
""")
    return ["haproxy", "-db", "-f", directory / "haproxy.cfg"]


class Proxy:
    """`configure` is one of the functions above."""

    def __init__(self, configure, nodes):
        directory, self.port = Path(tempfile.mkdtemp(dir=WORK)), free_port()
        self.url, self.log = f"http://127.0.0.1:{self.port}", directory / "log"
        with self.log.open("w") as log:
            self.process = subprocess.Popen(configure(directory, self.port, nodes), stdin=subprocess.DEVNULL,
                                            stdout=log, stderr=log)
        try:
            wait_for(self.listens, configure.__name__)
        except BaseException:
            self.close()
            raise

    def listens(self):
        assert self.process.poll() is None, self.log.read_text()
        with contextlib.suppress(ConnectionRefusedError), socket.create_connection(("127.0.0.1", self.port)):
            return True
        return False

    def close(self):
        self.process.terminate()
        self.process.wait()
