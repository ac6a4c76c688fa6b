"""Users, logins and ACLs through Kafka's own requests, on a `rawkafka.Connection`."""

import base64
import contextlib
import hashlib
import hmac
import os
import struct
from collections.abc import Callable
from typing import Any

from harness.checks import HANG, equal
from harness.clients import stubs
from harness.clients.stubs import log_pb2 as pb
from harness.kafka import kafkas
from harness.kafka.rawkafka import Connection, error

MECHANISMS = ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"]
PASSWORD = "pencil"
ALL, READ, WRITE, CREATE, DELETE, ALTER, DESCRIBE, _, DESCRIBE_CONFIGS, ALTER_CONFIGS = range(2, 12)
TOPIC, GROUP, CLUSTER, TRANSACTIONAL_ID = 2, 3, 4, 5
ANY, MATCH, LITERAL, PREFIXED = range(1, 5)
DENY, ALLOW = 2, 3


def credential(name: str, mechanism: int = 1, password: str = PASSWORD) -> dict[str, Any]:
    salt = os.urandom(16)
    return {"name": name, "mechanism": mechanism, "iterations": 4096, "salt": salt,
            "salted_password": hashlib.pbkdf2_hmac(f"sha{256 * mechanism}", password.encode(), salt, 4096)}


def acl(user: str, operation: int, kind: int, name: str, /, **more: Any) -> dict[str, Any]:
    return {"resource_type": kind, "resource_name": name, "resource_pattern_type": LITERAL, "principal": f"User:{user}",
            "host": "*", "operation": operation, "permission_type": ALLOW, **more}


def grant(admin: Connection, *acls: dict[str, Any]) -> None:
    results = admin.ask("CreateAcls", creations=list(acls)).results
    equal([(error(one), one.error_message) for one in results], [(None, None)] * len(acls))


def create_user(admin: Connection, name: str, *allowed: tuple[int, int, str]) -> None:
    """Each of `allowed` is an operation, a resource type and a name."""
    (result,) = admin.ask("AlterUserScramCredentials", upsertions=[credential(name, 1), credential(name, 2)]).results
    equal(error(result), None, result.error_message)
    grant(admin, *(acl(name, *each) for each in allowed))


def log_in(connection: Connection, name: str, password: str = PASSWORD, mechanism: str = "PLAIN",
           bare: bool = False) -> str | None:
    """Returns the server's reason if it refuses. `bare` uses version 0 of the handshake."""
    def send(text: str) -> str:
        if bare:
            connection.socket.sendall(struct.pack(">i", len(text.encode())) + text.encode())
            return connection.frame().decode()
        answer = connection.ask("SaslAuthenticate", auth_bytes=text.encode())
        if error(answer):
            equal(error(answer), "SASL_AUTHENTICATION_FAILED")
            raise PermissionError(answer.error_message)
        return bytes(answer.auth_bytes).decode()

    equal(error(connection.ask("SaslHandshake", 0 if bare else 1, mechanism=mechanism)), None)
    try:
        if mechanism == "PLAIN":
            equal(send(f"\0{name}\0{password}"), "")
            return None
        function, first = f"sha{mechanism[-3:]}", f"n={name},r={os.urandom(12).hex()}"
        challenge = send(f"n,,{first}")
        nonce, salt, iterations = (part[2:] for part in challenge.split(","))
        salted = hashlib.pbkdf2_hmac(function, password.encode(), base64.b64decode(salt), int(iterations))
        own, other = (hmac.digest(salted, side, function) for side in (b"Client Key", b"Server Key"))
        signed = f"{first},{challenge},c=biws,r={nonce}".encode()
        proof = bytes(a ^ b for a, b in zip(own, hmac.digest(hashlib.new(function, own).digest(), signed, function), strict=True))
        equal(send(f"c=biws,r={nonce},p={base64.b64encode(proof).decode()}"),
              f"v={base64.b64encode(hmac.digest(other, signed, function)).decode()}", "the server's signature")
    except PermissionError as refusal:
        return str(refusal)
    return None


def change(cluster: kafkas.Cluster, method: str, **fields: Any) -> None:
    request = getattr(pb, f"{method}Request")(**fields)
    cluster.leader().call(lambda channel: getattr(stubs.log_pb2_grpc.UsersStub(channel), method)(request, timeout=HANG))


def closes(call: Callable[..., Any], *arguments: Any, **options: Any) -> None:
    with contextlib.suppress(ConnectionError):
        raise AssertionError(f"the server has answered: {call(*arguments, **options)}")
