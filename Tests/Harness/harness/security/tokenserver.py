"""A server that accepts access tokens, and tokens for it."""

import json
import time

import jwt
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa

ISSUER, AUDIENCE = "https://issuer.example", "distlog-test"
KEYS = {"ES256": ec.generate_private_key(ec.SECP256R1()), "RS256": rsa.generate_private_key(65537, 2048),
        "EdDSA": ed25519.Ed25519PrivateKey.generate()}


def key_set(names=tuple(KEYS)):
    """The public keys, as an identity provider publishes them."""
    keys = []
    for name in names:
        algorithm = jwt.algorithms.get_default_algorithms()[name]
        keys.append({**algorithm.to_jwk(KEYS[name].public_key(), as_dict=True), "kid": name, "use": "sig"})
    return json.dumps({"keys": keys})


def token(subject="root", algorithm="ES256", key=None, headers=None, **claims):
    now = int(time.time())
    full = {"sub": subject, "iss": ISSUER, "aud": AUDIENCE, "exp": now + 600, **claims}
    full = {name: value for name, value in full.items() if value is not None}
    return jwt.encode(full, key or KEYS[algorithm], algorithm=algorithm, headers={"kid": algorithm, **(headers or {})})


def start(target, name, rules, *flags):
    """A server that takes certificates and tokens."""
    keys = target.workspace.path / f"{name}.jwks"
    keys.write_text(key_set())
    policy = target.workspace.path / f"{name}.csv"
    policy.write_bytes(rules)
    server = target.workspace.server(
        "--listen-http", "127.0.0.1:0", "--tls-client-auth", "optional", "--auth-jwt-jwks", str(keys),
        "--auth-jwt-issuer", ISSUER, "--auth-jwt-audience", AUDIENCE, "--acl-policy", str(policy), *flags, data=name)
    server.keys, server.rules = keys, policy
    return server.start()
