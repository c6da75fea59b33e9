"""The TLS context of a client."""
from __future__ import annotations

# ssl would import it during the first handshake, and so read a file on the loop.
import encodings.idna  # noqa: F401
import ssl
from pathlib import Path

# The module ssl has this flag of OpenSSL only from Python 3.10 on.
VERIFY_X509_PARTIAL_CHAIN = 0x80000


class TlsFiles:
    """Each new connection reads the files again, so that they can be replaced. Only new contents are parsed."""

    def __init__(self, settings: dict[str, str]) -> None:
        self.paths = {name: settings[name] for name in ("cacert", "cert", "key") if name in settings}
        self.parsed: tuple[list[bytes], ssl.SSLContext] | None = None

    def context(self) -> ssl.SSLContext:
        contents = [Path(path).read_bytes() for name, path in self.paths.items()
                    if name != "key" or "cert" in self.paths]
        parsed = self.parsed
        if not parsed or parsed[0] != contents:
            parsed = self.parsed = contents, self.parse()
        return parsed[1]

    def parse(self) -> ssl.SSLContext:
        """Its errors name the file."""
        context, name = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT), "cacert"
        # As for dkvctl, each certificate in the file is trusted, also that of a CA below a root.
        context.verify_flags |= VERIFY_X509_PARTIAL_CHAIN
        context.set_alpn_protocols(["http/1.1"])
        try:
            if name in self.paths:
                context.load_verify_locations(self.paths[name])
            else:
                context.load_default_certs()
            if (name := "cert") in self.paths:
                context.load_cert_chain(self.paths[name], self.paths.get("key"), password="")
        except OSError as error:
            path = self.paths.get(name, "the system's certificates")
            raise OSError(f"cannot use {path}{' with its key' if name == 'cert' else ''}: {error}") from None
        return context
