"""A real S3 server on loopback, a proxy that makes it fail, and the archive's tools."""
import hashlib
import http.client
import http.server
import os
import socket
import ssl
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path

from nodes import BUILDDIR, PATIENCE_S, SRCDIR, WORK, equal, free_port, wait_for

BUCKET = "dkv-test"
KEY_ID, SECRET = "dkv:archiver", "s3cr3t/of+the/bucket"
KEY, OTHER_KEY = "5a1f" * 16, "C0DE" * 16
VERSION_HEADERS = "x-amz-version-id", "x-amz-delete-marker"

# No request may use the proxy or the credentials of whoever runs the tests.
for variable in [name for name in os.environ if name.startswith("AWS_") or name.lower().endswith("_proxy")]:
    del os.environ[variable]


def new_directory():
    return Path(tempfile.mkdtemp(dir=WORK))


def replace_file(path, text):
    """A node may read the file at any moment."""
    path.with_suffix(".new").touch(0o600)
    path.with_suffix(".new").write_text(text)
    return path.with_suffix(".new").replace(path)


def new_file(text):
    return replace_file(new_directory() / "file", text)


def credentials(key_id=KEY_ID, secret=SECRET):
    return f"[default]\naws_access_key_id = {key_id}\naws_secret_access_key = {secret}\n"


def assert_no_secret(text):
    for secret in SECRET, KEY, OTHER_KEY:
        assert secret not in text, text


def run(*command, **environment):
    """Returns the exit code and all output."""
    done = subprocess.run(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True, env={**os.environ, **environment})
    assert_no_secret(done.stdout)
    return done.returncode, done.stdout


def expect(result, code, *texts):
    assert result[0] == code and all(text in result[1] for text in texts), f"wanted {code} {texts}, got {result}"
    return result[1]


def dkvctl(node, *arguments):
    token = {"DKVCTL_TOKEN": node.cluster.token} if node.cluster.token else {}
    if node.cluster.certs:
        arguments = "--cacert", node.cluster.certs + "/ca.pem", *arguments
    return run(BUILDDIR + "/dkvctl", "--endpoints", node.url, "--timeout", f"{PATIENCE_S}s", *arguments, **token)


def flush(node):
    return int(expect(dkvctl(node, "archive", "flush", "-o", "raw"), 0).split()[-1])


class Archive(dict):
    """The keys of [archive].  Without a server it is a directory."""

    def __init__(self, server=None, **keys):
        self.directory = new_directory()
        super().__init__(url=f"file://{self.directory}", key_file=new_file(KEY + "\n"))
        if server:
            self.update(url=f"s3://{BUCKET}/{self.directory.name}", endpoint=server.endpoint,
                        credentials_file=new_file(credentials()))
        self.update(keys)

    def conf(self, **changes):
        keys = {**self, **changes}
        assert not keys["url"].startswith("s3:") or "127.0.0.1" in keys["endpoint"], "the default endpoint is AWS"
        return "[archive]\n" + "".join(f'{key} = "{value}"\n' for key, value in keys.items())

    def dkvd(self, *arguments, environment=None, **changes):
        conf = new_file(f"[node]\nname = tool\ndata_dir = {new_directory()}\n" + self.conf(**changes))
        return run(os.environ["TEST_DKVD"], "--config", conf, *arguments, **environment or {})


class Server:
    """Swift, or the program that VERSITYGW names, with one bucket.  A context manager."""

    def __init__(self, environment=()):
        self.environment = dict(environment)

    def __enter__(self):
        self.port, directory = free_port(), new_directory()
        self.endpoint = f"http://127.0.0.1:{self.port}"
        command = [sys.executable, "-B", SRCDIR + "/tests/integration/harness/swift_server.py", directory,
                   str(self.port), KEY_ID, SECRET]
        if "VERSITYGW" in os.environ:
            command = [os.environ["VERSITYGW"], "--port", f"127.0.0.1:{self.port}", "--access", KEY_ID,
                       "--secret", SECRET, "--quiet", "posix", "--versioning-dir", new_directory(), directory]
        self.log = Path(f"{directory}.log")
        with self.log.open("w") as log:
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                            env=self.environment)
        try:
            wait_for(self.listens, "the S3 server")
            self.put_empty("")
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()

    def listens(self):
        assert self.process.poll() is None, self.log.read_text()
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.port)) == 0

    def ask(self, method, path, body=""):
        """curl signs this request, so it does not depend on the plugin.  Only a URL lets a user have a colon."""
        user = KEY_ID.replace(":", "%3A") + ":" + SECRET.replace("/", "%2F")
        code, output = run("curl", "-q", "-sS", "--aws-sigv4", "aws:amz:us-east-1:s3", "-X", method,
                           *(["--data-binary", body] if body else ["-H", "Content-Length: 0"]),
                           "-H", "x-amz-content-sha256: " + hashlib.sha256(body.encode()).hexdigest(),
                           "-w", "%{http_code}", f"http://{user}@127.0.0.1:{self.port}{path}")
        equal((code, output[-3:]), (0, "200"), output)
        return output[:-3]

    def put_empty(self, path):
        self.ask("PUT", f"/{BUCKET}{path}")


def refusal(status, code, message="", **headers):
    """An answer for Proxy.fault.  Like those of AWS, it repeats what must not reach a log."""
    body = f'<?xml version="1.0"?>\n<Error><Code>{code}</Code><Message>{message}{SECRET}</Message></Error>'
    return status, {name.replace("_", "-"): value for name, value in headers.items()}, body.encode()


class Request(http.server.BaseHTTPRequestHandler):
    disable_nagle_algorithm = True
    protocol_version = "HTTP/1.1"

    def forward(self):
        connection = http.client.HTTPConnection("127.0.0.1", self.server.target.port, timeout=PATIENCE_S)
        try:
            connection.request(self.command, self.path, self.body, dict(self.headers))
            answer = connection.getresponse()
            versions = {name: answer.headers[name] for name in VERSION_HEADERS if name in answer.headers}
            return answer.status, {"ETag": answer.headers.get("ETag", ""), **versions}, answer.read()
        finally:
            connection.close()

    def drop(self):
        raise ConnectionAbortedError

    def hang(self):
        self.server.is_hanging = True
        while self.server.fault is Request.hang:
            time.sleep(0.1)
        self.drop()

    def answer(self):
        self.body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.requests.append((self.command, self.path, self.headers))
        status, headers, body = self.server.fault(self) or self.forward()
        self.send_response_only(status)
        for name, value in {**headers, "Content-Length": len(body)}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_POST = do_PUT = do_DELETE = do_CONNECT = answer

    def log_message(self, *_):
        pass


class Proxy(http.server.ThreadingHTTPServer):
    """Forwards each request to the target, unless fault(request) gives an answer."""
    request_queue_size = 64

    def __init__(self, target, fault=Request.forward, certificate=None):
        super().__init__(("127.0.0.1", 0), Request)
        self.target, self.fault, self.requests, self.is_hanging = target, fault, [], False
        self.endpoint = f"{'https' if certificate else 'http'}://127.0.0.1:{self.server_port}"
        if certificate:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(f"{certificate}.pem", f"{certificate}.key")
            self.socket = context.wrap_socket(self.socket, server_side=True)
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def handle_error(self, request, client_address):
        if not isinstance(sys.exc_info()[1], OSError):
            super().handle_error(request, client_address)
