"""Servers whose wall clocks a test sets."""

import datetime
import os
import struct

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from harness import SUPPORT
from harness.security import authority
from harness.storage import faults

TEN_YEARS = 3650 * 86_400


def prolong_certificates(workspace, names):
    """A server judges certificates by its own clock."""
    ca_key = serialization.load_pem_private_key((workspace.certificates / "ca-key.pem").read_bytes(), None)
    margin = datetime.timedelta(seconds=2 * TEN_YEARS)
    for name in names:
        path = workspace.certificates / f"{name}.pem"
        old = x509.load_pem_x509_certificate(path.read_bytes())
        new = x509.CertificateBuilder(old.issuer, old.subject, old.public_key(), old.serial_number,
                                      extensions=list(old.extensions))
        new = new.not_valid_before(authority.now() - margin).not_valid_after(authority.now() + margin)
        path.write_bytes(authority.pem(new.sign(ca_key, hashes.SHA256())))


def set_clock_error(node, seconds, with_test_clock=True):
    """At once, if this was called before its start. The test clock reads this one, so it is loaded first.

    With the test clock, a single server follows a jump, which it would otherwise ignore until its next start.
    """
    path = node.workspace.path / f"{node.id}.clock"
    path.touch()
    with path.open("r+b") as file:  # the server has mapped it
        file.write(struct.pack("q", seconds))
    if f"DISTLOG_CLOCK_FILE={path}" in node.wrapper:
        return
    library = faults.compile_library(node.workspace.path, SUPPORT / "Probes/clock.c")
    preloaded = ":".join(filter(None, [with_test_clock and os.environ.get("LD_PRELOAD"), str(library)]))
    node.wrapper = ["env", f"DISTLOG_CLOCK_FILE={path}", f"LD_PRELOAD={preloaded}"]
