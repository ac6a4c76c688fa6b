"""Keys and tokens as an identity provider issues them."""

import json
import time

import grpc
import jwt
from cryptography.hazmat.primitives.asymmetric import ec

from harness.clients import stubs
from harness.clients.stubs import log_pb2, log_pb2_grpc

CLAIMS = {"auth.jwt.issuer": "idp", "auth.jwt.audience": "log"}


class Key:
    def __init__(self, name, algorithm="ES256", private=None, **members):
        self.private = private or ec.generate_private_key(ec.SECP256R1())
        public = jwt.get_algorithm_by_name(algorithm).to_jwk(self.private.public_key(), as_dict=True)
        self.public = {**public, "kid": name, "alg": algorithm, **members}

    def token(self, **claims):
        claims = {"iss": "idp", "aud": "log", "sub": "alice", "exp": int(time.time()) + 900, **claims}
        return jwt.encode(claims, self.private, self.public["alg"], {"kid": self.public["kid"]})


def key_set(*keys):
    return json.dumps({"keys": [key.public for key in keys]}, indent=1)


def who(site, token):
    with stubs.channel(site.address, site.workspace.certificate("nobody")) as channel:
        try:
            return log_pb2_grpc.AccessStub(channel).WhoAmI(
                log_pb2.WhoAmIRequest(), timeout=30, metadata=[("authorization", f"Bearer {token}")]).subject
        except grpc.RpcError as error:
            return error.code().name
