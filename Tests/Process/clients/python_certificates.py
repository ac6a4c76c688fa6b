"""Which certificates and files the Python client accepts.

    python_certificates.py [CHECK ...]
"""

import ssl
import sys
import unittest.mock

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa
from cryptography.x509.oid import ExtendedKeyUsageOID as Usage

import distlog
from harness import checks, servers
from harness.checks import HANG, equal
from harness.clients import pythonprograms
from harness.links.scriptedhttp2 import ScriptedServer
from harness.operations import sites
from harness.security import authority
from harness.security.authority import DAY

check = checks.Checks()
CA, OTHER = authority.Authority("ours"), authority.Authority("other")
SERVER, CLIENT = CA.leaf("server"), CA.leaf("client")
BOM = b"\xef\xbb\xbf"
PEM, DER, PLAIN = serialization.Encoding.PEM, serialization.Encoding.DER, serialization.NoEncryption()


def scripted(workspace, leaf, chain=b""):
    """A server that takes any strength of key, and requires a certificate of CA."""
    server = ScriptedServer(workspace)
    (file := workspace.path / "served.pem").write_bytes(leaf.key_pem + leaf.pem + chain)
    server.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    server.tls.set_ciphers("DEFAULT:@SECLEVEL=0")
    server.tls.set_alpn_protocols(["h2"])
    server.tls.load_cert_chain(file)
    server.tls.load_verify_locations(cadata=CA.pem.decode())
    server.tls.verify_mode = ssl.CERT_REQUIRED
    return server


def write(workspace, **contents):
    for name, content in contents.items():
        (workspace.path / f"{name}.pem").write_bytes(content)
    return {name: str(workspace.path / f"{name}.pem") for name in contents}


def outcome(workspace, ca=CA.pem, cert=CLIENT.pem, key=CLIENT.key_pem, leaf=SERVER, chain=b""):
    """One of "accepted", "bad file" and "refused"."""
    with scripted(workspace, leaf, chain) as server, unittest.mock.patch.multiple(
            "distlog.resolver.cluster", _FIRST_ATTEMPT=HANG, _FIRST_QUESTION=HANG):
        try:
            # A refusal is repeated until the timeout, which may also end a slow handshake. Only a verdict of TLS counts.
            for timeout in 0.1, HANG / 4:
                with distlog.Client(server.address, timeout=timeout, **write(workspace, ca=ca, cert=cert, key=key)) as client:
                    try:
                        client.servers()
                        return "accepted"
                    except distlog.DistlogError as error:
                        if "certificate" in str(error).lower():
                            return "refused"
                        failure = error
        except ValueError:
            return "bad file"
    return str(failure)


def compare(workspace, cases):
    found = {name: outcome(workspace, **arguments) for name, (_, arguments) in cases.items()}
    equal({name: found[name] for name, (expected, _) in cases.items() if found[name] != expected}, {}, "what differs")


def signed(subject, key, issuer=None, *extensions, begins=-DAY, lasts=DAY):
    """A certificate with only these extensions. Without an issuer, it signs itself."""
    builder = (x509.CertificateBuilder().subject_name(authority.name(subject)).public_key(key.public_key())
               .issuer_name(issuer.name if issuer else authority.name(subject)).serial_number(x509.random_serial_number())
               .not_valid_before(authority.now() + begins).not_valid_after(authority.now() + lasts))
    for extension in extensions:
        builder = builder.add_extension(extension, critical=False)
    return authority.Leaf(builder.sign(issuer.key if issuer else key, hashes.SHA256()), key)


@check
def files_work_as_people_save_them(workspace):
    key = serialization.load_pem_private_key(CLIENT.key_pem, None)
    edits = {"BOM": lambda text: BOM + text, "CRLF": lambda text: text.replace(b"\n", b"\r\n"), "no last newline": bytes.rstrip,
             "text around": lambda text: "# Zürich\nBag Attributes\n".encode() + text + b"\nthe end\n",
             "blanks after lines": lambda text: text.replace(b"\n", b"  \n"), "twice": lambda text: text * 2}
    cases = {f"{name}: {edit}": ("accepted", {name: edited(text)}) for edit, edited in edits.items()
             for name, text in (("ca", CA.pem), ("cert", CLIENT.pem), ("key", CLIENT.key_pem))}
    broken = OTHER.pem[:200] + b"\n-----END CERTIFICATE-----\n"
    compare(workspace, cases | {
        "two CAs, each with a BOM": ("accepted", {"ca": BOM + OTHER.pem + BOM + CA.pem}),
        "a key and a CRL before the CA": ("accepted", {"ca": CLIENT.key_pem + CA.revocations() + CA.pem}),
        "a CA as a trusted certificate": ("accepted", {"ca": CA.pem.replace(b" CERTIFICATE", b" TRUSTED CERTIFICATE")}),
        "a damaged CA after the right one": ("bad file", {"ca": CA.pem + broken}),
        "a damaged CA before the right one": ("bad file", {"ca": broken + CA.pem}),
        "one file for certificate and key": ("accepted", dict.fromkeys(("cert", "key"), CLIENT.key_pem + CLIENT.pem)),
        "a key of SEC 1": ("accepted", {"key": key.private_bytes(PEM, serialization.PrivateFormat.TraditionalOpenSSL, PLAIN)}),
        "an empty CA": ("bad file", {"ca": b""}),
        "a CRL as the CA": ("bad file", {"ca": CA.revocations()}),
        "a CA in DER": ("bad file", {"ca": CA.certificate.public_bytes(DER)}),
        "another's key": ("bad file", {"key": SERVER.key_pem}),
        "an encrypted key": ("bad file", {"key": key.private_bytes(PEM, serialization.PrivateFormat.PKCS8,
                                                                   serialization.BestAvailableEncryption(b"secret"))})})


@check
def a_server_needs_a_valid_chain_to_the_ca(workspace):
    is_ca, names = x509.BasicConstraints(ca=True, path_length=None), x509.SubjectAlternativeName([sites.LOOPBACK])
    expired = signed("ours", CA.key, None, is_ca, begins=-2 * DAY, lasts=-DAY).pem
    issuing, own = sites.intermediate(CA), signed("own", ec.generate_private_key(ec.SECP256R1()), None, names)
    below, weak = sites.leaf(issuing, "below"), rsa.generate_private_key(65537, 1024)
    weak_client = sites.leaf(CA, "weak", key=weak)
    strong_client = sites.leaf(CA, "rsa", key=rsa.generate_private_key(65537, 2048))
    client_below = sites.leaf(issuing, "client")
    compare(workspace, {
        "another CA": ("refused", {"ca": OTHER.pem}),
        "another CA of the same name": ("refused", {"ca": authority.Authority("ours").pem}),
        "two CAs of one name": ("accepted", {"ca": authority.Authority("ours").pem + CA.pem}),
        "an expired CA": ("refused", {"ca": expired}),
        "an expired CA before its renewal": ("accepted", {"ca": expired + CA.pem}),
        "a CA that says it is none": ("refused", {"ca": signed("ours", CA.key, None, x509.BasicConstraints(False, None)).pem}),
        "an expired certificate": ("refused", {"leaf": CA.leaf("old", begins=-2 * DAY, lasts=-DAY)}),
        "one that is not valid yet": ("refused", {"leaf": CA.leaf("early", begins=DAY, lasts=2 * DAY)}),
        "one for clients": ("refused", {"leaf": CA.leaf("client", usages=[Usage.CLIENT_AUTH])}),
        "one without usages": ("accepted", {"leaf": signed("plain", OTHER.key, CA, names)}),
        "one that a CRL beside the CA revokes": ("accepted", {"ca": CA.pem + CA.revocations(SERVER.serial)}),
        "one that signs itself, as the CA": ("accepted", {"leaf": own, "ca": own.pem}),
        "the server's own as the CA": ("accepted", {"ca": SERVER.pem}),
        "an intermediate CA that is sent": ("accepted", {"leaf": below, "chain": issuing.pem}),
        "an intermediate CA that is missing": ("refused", {"leaf": below}),
        "a foreign root that is sent": ("refused", {"leaf": OTHER.leaf("foreign"), "chain": OTHER.pem}),
        "a client below an intermediate CA": ("accepted", {"cert": client_below.pem + issuing.pem, "key": client_below.key_pem}),
        "a client with RSA": ("accepted", {"cert": strong_client.pem, "key": strong_client.key_pem}),
        "a client with 1,024 bits": ("bad file", {"cert": weak_client.pem, "key": weak_client.key_pem}),
        "a server with 1,024 bits": ("refused", {"leaf": sites.leaf(CA, "weak", key=weak)}),
        "P-384": ("accepted", {"leaf": sites.leaf(CA, "p384", curve=ec.SECP384R1)}),
        "P-521": ("accepted", {"leaf": sites.leaf(CA, "p521", curve=ec.SECP521R1)}),
        "Ed25519": ("accepted", {"leaf": sites.leaf(CA, "ed", key=ed25519.Ed25519PrivateKey.generate())})})


@check
def the_systems_cas_are_not_trusted_with_truststore(workspace):
    files = write(workspace, ca=CA.pem, cert=CLIENT.pem, key=CLIENT.key_pem, system=OTHER.pem)
    variables = {f"DISTLOG_{name.upper()}": files[name] for name in ("ca", "cert", "key")}
    for leaf, expected in (SERVER, "scripted"), (OTHER.leaf("public"), "refused"):
        with scripted(workspace, leaf) as server:
            equal(pythonprograms.run(server, "default", """
                import truststore
                truststore.inject_into_ssl()
                distlog.resolver.cluster.is_temporary = lambda error: False
                distlog.resolver.cluster._NOTHING_CHANGED = ()
                distlog.resolver.cluster._FIRST_ATTEMPT = distlog.resolver.cluster._FIRST_QUESTION = 3600
                try:
                    print(distlog.Client().servers()[0].id)
                except distlog.DistlogError as error:
                    print("refused" if "is not from the CA that this client trusts" in str(error) else error)
                """, SSL_CERT_FILE=files["system"], **variables), [expected], "the outcome")


if __name__ == "__main__":
    checks.give_up_after(200)
    with servers.Workspace() as workspace:
        sys.exit(check.run(workspace, only=sys.argv[1:]))
