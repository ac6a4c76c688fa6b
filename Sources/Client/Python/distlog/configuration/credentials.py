"""A client's certificates, which follow their files when those are renewed."""

from __future__ import annotations

import logging
import pathlib
import ssl
import time

_CHECK_INTERVAL: float = 1.0  # seconds
_log: logging.Logger = logging.getLogger("distlog")


class Certificates:
    """The last contents of the files for CA, certificate and key that were usable together."""

    def __init__(self, ca: str, cert: str, key: str) -> None:
        if bool(cert) != bool(key):
            raise ValueError("a certificate needs its key: give both `cert` and `key`, or DISTLOG_CERT and DISTLOG_KEY")
        # Absolute, because the program may change its folder; not resolved, because a renewal may move a link.
        self._paths: list[pathlib.Path] = [pathlib.Path(path).absolute() for path in (ca, key, cert) if path]
        self._contents: list[bytes] = self._read()
        self.current: ssl.SSLContext = self._context(self._contents[0])
        self._checked: float = time.monotonic()
        self._problem: str = ""

    def __reduce__(self) -> tuple[type[Certificates], tuple[str, str, str]]:
        """Another process reads the same files."""
        ca, key, cert = [*map(str, self._paths), "", ""][:3]
        return Certificates, (ca, cert, key)

    def reload(self) -> None:
        """Reads the files, at most once a second. Replaces `current` if they have changed."""
        if time.monotonic() - self._checked < _CHECK_INTERVAL:
            return
        self._checked = time.monotonic()
        try:
            contents: list[bytes] = self._read()
            if contents == self._contents:
                self._problem = ""
                return
            context: ssl.SSLContext = self._context(contents[0])
            if contents != self._read():  # what was checked is newer
                return
        except (OSError, ValueError) as error:
            if str(error) != self._problem:
                _log.warning("the changed certificate files cannot be used, so the former ones stay in use: %s", error)
            self._problem = str(error)
            return
        self._contents, self.current, self._problem = contents, context, ""
        _log.info("loaded the changed certificate files")

    def _read(self) -> list[bytes]:
        return [path.read_bytes() for path in self._paths]

    def _context(self, ca: bytes) -> ssl.SSLContext:
        # truststore replaces `ssl.SSLContext` by a subclass that adds the system's CAs. Python's own class is among its bases,
        # but its setters then call themselves, so the flags go to the native class below it.
        plain, native = ssl.SSLContext.__mro__[-3:-1]
        context: ssl.SSLContext = plain(ssl.PROTOCOL_TLS_CLIENT)
        context.set_alpn_protocols(["h2"])
        context.check_hostname = False  # each connection does it, with `names.is_for`
        # `ca` may have only the issuing CA.
        vars(native)["verify_flags"].__set__(context, context.verify_flags | ssl.VERIFY_X509_PARTIAL_CHAIN)
        try:
            if b"-----BEGIN TRUSTED CERTIFICATE-----" in ca:  # OpenSSL reads these only from a file, which a pipe is not
                context.load_verify_locations(cafile=self._paths[0])
            else:
                context.load_verify_locations(cadata=ca.decode("ascii", errors="ignore"))
        except (ssl.SSLError, ValueError) as error:
            raise ValueError(f"{self._paths[0]} is not a file of CA certificates: {error}") from None
        if self._paths[1:]:
            _, key, cert = self._paths
            try:
                context.load_cert_chain(cert, key, password="")
            except ssl.SSLError as error:
                raise ValueError(f"{key} is not the unencrypted key of the certificate {cert}: {error}") from None
        return context
