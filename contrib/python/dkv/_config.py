"""Reads dkvctl's configuration by dkvctl's rules. Messages quote no line, because any may hold a secret."""
from __future__ import annotations

import codecs
import ipaddress
import os
import re
import urllib.parse
from pathlib import Path

from ._errors import ConfigError
from ._tls import TlsFiles

PATHS = {"cacert", "cert", "key", "token_file", "password_file"}
IDENTITIES = {"token", "token_file", "user"}
NAMES = PATHS | IDENTITIES | {"endpoints", "cluster", "timeout", "output"}
DEFAULT_TIMEOUT_SECONDS = 15
LOCAL = "127.0.0.1:8500"
SYSTEM_FILES = "/etc/dkv/dkvctl.conf", "/usr/local/etc/dkv/dkvctl.conf"
# The first word of such a path would be taken for a host.
SOCKET_PATH = re.compile(r"^(https?://)?[/.~]|^unixs?:|^(https?://)?[^:/]*:/(?!/)|^(?!https?://).*\.sock(et)?$", re.I)
SECONDS = {"ns": 1e-9, "us": 1e-6, "µs": 1e-6, "ms": 1e-3, "s": 1, "m": 60, "h": 3600, "d": 86400}


def read_text(path: str) -> str:
    try:
        raw = Path(path).read_bytes()
    except OSError as error:
        raise ConfigError(f"{path}: cannot read it: {error.strerror}") from None
    if raw[:2] in (codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE):
        return raw.decode("utf-16", "replace")
    return raw.decode("utf-8-sig", "surrogateescape")


def read_file(path: str) -> dict[str, str]:
    settings: dict[str, str] = {}
    for number, line in enumerate(map(str.strip, re.split(r"\r\n?|\n", read_text(path))), 1):
        if not line or line[0] in "#;":
            continue
        match = re.fullmatch(r'([\w-]+)\s*=\s*(?:"([^"]+)"|([^\s"\'#;][^"]*?))(?:\s+[#;].*)?', line)
        if not match:
            raise ConfigError(f'{path}:{number}: expected NAME = VALUE or NAME = "VALUE"')
        name, value = match[1].lower().replace("-", "_"), match[2] or match[3]
        if name not in NAMES or name in settings:
            raise ConfigError(f"{path}:{number}: {'repeated' if name in settings else 'unknown'} setting")
        # The files lie beside the target of a symbolic link, so a link can select a cluster.
        settings[name] = str(Path(path).resolve().parent / os.path.expanduser(value)) if name in PATHS else value
    if len(IDENTITIES & settings.keys()) > 1:
        raise ConfigError(f"{path}: token, token_file and user exclude each other")
    return settings


def default_file(folder: str) -> str | None:
    own = os.path.join(os.path.expanduser(folder), "dkv/dkvctl.conf")
    # A broken link is an error, or the calls would go to another cluster.
    if os.path.lexists(own):
        return own
    return next((path for path in SYSTEM_FILES if os.access(path, os.R_OK)), None)


def endpoint_texts(settings: dict[str, str]) -> list[str]:
    return settings.get("endpoints", LOCAL).replace(",", " ").split() or [""]


def is_loopback(host: str) -> bool:
    try:
        return host == "localhost" or ipaddress.ip_address(host).is_loopback
    except ValueError:
        return False


def parse_endpoints(settings: dict[str, str]) -> list[str]:
    scheme, urls = "https" if "cacert" in settings or "cert" in settings else "http", []
    for number, text in enumerate(endpoint_texts(settings), 1):
        if SOCKET_PATH.search(text):
            raise ConfigError(f"endpoint {number} names a path or a Unix socket; give HOST:PORT of a TCP port")
        try:
            url = urllib.parse.urlsplit(text if "://" in text else f"{scheme}://{re.sub('^:', '127.0.0.1:', text)}")
            if url.scheme not in ("http", "https") or not url.hostname or re.search("[@?#]", text):
                raise ValueError
            # A proxy may need a path, but below /kv every request would be about some key.
            if (url.path + "/").startswith("/kv/"):
                raise ValueError
            port = "" if url.port or "://" in text else ":8500"
            urls.append(f"{url.scheme}://{url.netloc}{port}{url.path.rstrip('/')}")
        except ValueError:
            raise ConfigError(f"endpoint {number} is neither HOST:PORT nor http[s]://HOST:PORT") from None
    return urls


def parse_duration(text: str) -> float:
    part = rf"(\d+\.?\d*|\.\d+) *({'|'.join(SECONDS)})"
    if not re.fullmatch(f"(?:{part} *)+", text):
        raise ConfigError("timeout must be a duration such as 15s or 1m30s")
    return sum(float(number) * SECONDS[unit] for number, unit in re.findall(part, text))


def override(lower: dict[str, str], upper: dict[str, str]) -> dict[str, str]:
    """An identity of the lower source must not outrank the one that the user has chosen."""
    dropped = set(IDENTITIES) if upper.keys() & (IDENTITIES | {"cert"}) else set()
    if dropped or "password" in upper:
        dropped.add("password_file")
    if "cert" in upper:
        dropped.add("key")
    return {name: value for name, value in lower.items() if name not in dropped} | upper


def lists_endpoints(stored: dict[str, str], given: dict[str, str]) -> bool:
    listed = parse_endpoints(stored | given | {"endpoints": stored.get("endpoints", LOCAL)})
    return set(parse_endpoints(stored | given)) <= set(listed)


def without_credentials(settings: dict[str, str], *kept: str) -> dict[str, str]:
    return {name: value for name, value in settings.items() if name in ("timeout", *kept)}


class Sources:
    """The arguments and the variables at the making of a client, which reads no file."""

    def __init__(self, path: str | None, arguments: dict[str, str], timeout: float | None) -> None:
        self.path, self.arguments, self.timeout = path, arguments, timeout
        self.variables = {name: value for name in NAMES | {"password"}
                          if (value := os.environ.get("DKVCTL_" + name.upper()))}
        self.named_file, base = os.environ.get("DKVCTL_CONFIG"), os.environ.get("XDG_CONFIG_HOME", "")
        self.folder = base if os.path.isabs(base) else os.environ.get("HOME", "~") + "/.config"

    def read(self) -> tuple[Config, str]:
        """Returns the token too."""
        config = Config(self)
        return config, config.token()


class Config:
    def __init__(self, sources: Sources) -> None:
        path, arguments, variables = sources.path, sources.arguments, sources.variables
        self.hint = ""
        if path:
            stored = self.read(path, arguments, is_named=True)
            self.settings = override(self.complete(path, stored, variables, arguments), arguments)
        else:
            given, named = override(variables, arguments), sources.named_file
            path = named or default_file(sources.folder)
            self.settings = override(self.read(path, given, is_named=bool(named)) if path else {}, given)
        if self.settings.get("cluster") == "":
            raise ConfigError("cluster must be the cluster.name of the nodes, and is empty")
        self.endpoints = parse_endpoints(self.settings)
        self.timeout = parse_duration(self.settings.get("timeout", f"{DEFAULT_TIMEOUT_SECONDS}s"))
        if sources.timeout is not None:
            self.timeout = sources.timeout
        self.check_tls_files()
        if self.settings.get("token") or self.settings.keys() & {"token_file", "user"}:
            self.refuse_clear_text()

    def read(self, path: str, given: dict[str, str], is_named: bool) -> dict[str, str]:
        stored = read_file(path)
        # Whoever names a file of mere credentials means them for the endpoints beside it.
        if not stored or (is_named and "endpoints" not in stored) or lists_endpoints(stored, given):
            return stored
        self.hint = f"; the CA and credentials of {path} were not used, because it lists other endpoints"
        return without_credentials(stored, "cluster")

    def complete(self, path: str, stored: dict[str, str], variables: dict[str, str],
                 arguments: dict[str, str]) -> dict[str, str]:
        """Variables complete the file, unless they would outrank it or are meant for another cluster."""
        if "endpoints" in stored.keys() & variables.keys() - arguments.keys():
            if not lists_endpoints(stored, arguments | {"endpoints": variables["endpoints"]}):
                variables = without_credentials(variables)
                self.hint = f"; no CA or credentials were taken from variables, because {path} lists other endpoints"
        password = {name: value for name, value in variables.items() if name == "password_file" and "user" in stored}
        return password | override(variables, stored)

    def refuse_clear_text(self) -> None:
        for text, url in zip(endpoint_texts(self.settings), map(urllib.parse.urlsplit, self.endpoints)):
            if "://" not in text and url.scheme == "http" and not is_loopback(url.hostname or ""):
                raise ConfigError(f"a token or a password would go to {url.netloc} in clear text; begin each endpoint "
                                  "with https:// for TLS, or with http:// to allow that")

    def check_tls_files(self) -> None:
        try:
            if self.settings.keys() & {"cacert", "cert"}:
                TlsFiles(self.settings).parse()
        except OSError as error:
            raise ConfigError(str(error)) from None

    def token(self) -> str:
        if "user" in self.settings:
            return ""
        path = self.settings.get("token_file")
        token = (read_text(path) if path else self.settings.get("token", "")).strip()
        if (path or token) and not re.fullmatch("[!-~]+", token):
            raise ConfigError(f"{path or 'the token'} must hold one word of printable ASCII characters")
        return token

    def password(self) -> str:
        if "password_file" in self.settings:
            return read_text(self.settings["password_file"]).rstrip("\r\n")
        if "password" not in self.settings:
            raise ConfigError("user needs password_file or DKVCTL_PASSWORD")
        return self.settings["password"]
