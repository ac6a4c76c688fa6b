"""Access tokens and access rules on every surface: gRPC and HTTP, with a certificate, a token, both, or neither.

Prints `ok <name>` or `FAIL <name>: <why>` for each check. Usage: s6_tokens.py [--strict] [--long] [NAME...]
"""

# test:

import base64
import json
import sys
import time

import grpc
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec

from harness import checks, testclock
from harness.checks import equal, true, within
from harness.clients import stubs, web
from harness.clients.stubs import log_pb2, log_pb2_grpc
from harness.security import aclmodel, attack
from harness.security.tokenserver import AUDIENCE, ISSUER, KEYS, key_set, start, token

STRANGER = ec.generate_private_key(ec.SECP256R1())
SUBJECTS = ("root", "nobody")
check = checks.Checks()


def part(text):
    return base64.urlsafe_b64encode(text if isinstance(text, bytes) else json.dumps(text).encode()).rstrip(b"=").decode()


def forged():
    """Tokens that must be refused, by what is wrong with them."""
    now, good = int(time.time()), token()
    head, claims, signature = good.split(".")
    public = KEYS["RS256"].public_key().public_bytes(
        serialization.Encoding.PEM, serialization.PublicFormat.SubjectPublicKeyInfo)
    import hashlib
    import hmac
    confused = f"{part({'alg': 'HS256', 'typ': 'JWT', 'kid': 'RS256'})}.{claims}"
    yield "of a stranger", token(key=STRANGER)
    yield "expired", token(exp=now - 120)
    yield "not yet valid", token(nbf=now + 120)
    yield "without an end", token(exp=None)
    yield "for another audience", token(aud="other")
    yield "of another issuer", token(iss="https://issuer.example/")
    yield "without a subject", token(sub=None)
    yield "alg=none", f"{part({'alg': 'none', 'typ': 'JWT'})}.{claims}."
    yield "alg=none with a signature", f"{part({'alg': 'none', 'kid': 'ES256'})}.{claims}.{signature}"
    yield "confused: signed with the public key", \
        f"{confused}.{part(hmac.new(public, confused.encode(), hashlib.sha256).digest())}"
    yield "with another key's id", token(headers={"kid": "RS256"})
    yield "with an unknown key's id", token(headers={"kid": "x"})
    yield "with changed claims", f"{head}.{part({'sub': 'admin', 'iss': ISSUER, 'aud': AUDIENCE, 'exp': now + 600})}.{signature}"
    yield "truncated", good[:-1]
    yield "without a signature", f"{head}.{claims}."
    yield "of two parts", f"{head}.{claims}"
    yield "huge", token(padding="x" * 11_400)
    yield "empty", ""


def channel(target, server, subject):
    """A gRPC channel with the certificate of a subject, or without one."""
    if subject:
        return stubs.channel(server.address, target.workspace.certificate(subject))
    ca = open(target.workspace.certificate("root").ca, "rb").read()
    return grpc.secure_channel(server.address, grpc.ssl_channel_credentials(ca))


def headers(text):
    return [("authorization", f"Bearer {text}".strip())] if text is not None else []


def over_grpc(target, server, action, subject, text):
    """The status of a call, as one word."""
    with channel(target, server, subject) as made:
        log = log_pb2_grpc.LogStub(made)
        call, request = (log.Produce, log_pb2.ProduceRequest(record=log_pb2.Record(value=b"x"))) if action == "produce" \
            else (log.Consume, log_pb2.ConsumeRequest(offset=0))
        try:
            call(request, timeout=30, metadata=headers(text))
            return "OK"
        except grpc.RpcError as error:
            return error.code().name


def over_http(target, server, action, subject, text):
    root = target.workspace.certificate("root")
    tls = web.context(target.workspace.certificate(subject)) if subject else web.context(ca=root.ca)
    body = json.dumps({"record": {"value": "eA=="}}) if action == "produce" else '{"offset": 0}'
    status = web.ask(web.port(server), "POST" if action == "produce" else "GET", body=body, headers=dict(headers(text)), tls=tls).status
    return {200: "OK", 401: "UNAUTHENTICATED", 403: "PERMISSION_DENIED"}[status]


SURFACES = {"gRPC": over_grpc, "HTTP": over_http}


@check
def every_surface_refuses_what_the_rules_refuse(target):
    """Subject x action x surface, compared with a second implementation of the rules."""
    wrong, count = [], {True: 0, False: 0}
    policies = [
        b"p, root, *, produce\np, root, *, consume\n",
        b"p, token:root, *, produce\np, nobody, default, consume\np, root, *, produce\np, root, *, produce, deny\n",
        b"g, token:root, readers\np, readers, def*, consume\np, root, *, produce\np, anonymous, *, produce\n",
    ]
    for number, rules in enumerate(policies):
        server = start(target, f"rules{number}", b"p, root, *, produce\n")
        equal(over_grpc(target, server, "produce", "root", None), "OK")  # so that there is a record to read
        server.rules.write_bytes(rules)
        loaded = server.log().count("access rules were reloaded")
        server.signal(1)
        within(10, lambda: server.log().count("access rules were reloaded") > loaded, "the rules are in force")
        for certificate in (None, *SUBJECTS):
            for bearer in (None, *SUBJECTS):
                # A token decides alone, whatever certificate comes with it.
                name = f"token:{bearer}" if bearer else certificate
                text = token(bearer) if bearer else None
                for action in ("produce", "consume"):
                    allowed = name is not None and aclmodel.allows(rules, name.encode(), action.encode(), b"default")
                    expected = "OK" if allowed else "PERMISSION_DENIED" if name else "UNAUTHENTICATED"
                    for surface, ask in SURFACES.items():
                        count[allowed] += 1
                        found = ask(target, server, action, certificate, text)
                        if found != expected:
                            wrong.append(f"{surface} {action} by {certificate}, token {bearer}: {found}, not {expected}; {rules}")
        server.kill()
    equal(wrong, [], "wrong answers")
    true(min(count.values()) > 10, f"{count}")


@check
def tokens_of_each_kind_of_key_are_accepted_and_forged_ones_refused(target):
    server = start(target, "forged", b"p, token:root, *, produce\np, root, *, produce\n")
    for algorithm in KEYS:
        for surface, ask in SURFACES.items():
            equal(ask(target, server, "produce", None, token(algorithm=algorithm)), "OK", f"{algorithm} over {surface}")
    accepted = [
        f"{what} over {surface} with the certificate {certificate}"
        for what, text in forged() for surface, ask in SURFACES.items() for certificate in (None, "root")
        if ask(target, server, "produce", certificate, text) != "UNAUTHENTICATED"]
    equal(accepted, [], "accepted tokens")
    with channel(target, server, "root") as made:  # two headers, both good
        stubs.expect(
            lambda: log_pb2_grpc.LogStub(made).Produce(
                log_pb2.ProduceRequest(record=log_pb2.Record(value=b"x")), timeout=30, metadata=headers(token()) * 2),
            grpc.StatusCode.UNAUTHENTICATED, "TOKEN_INVALID")
    server.kill()


@check
@testclock.idle_time()
@testclock.with_date()
def a_stream_ends_with_its_token_and_with_the_key_of_its_token(target):
    server = start(target, "ends", b"p, token:root, *, consume\np, root, *, produce\n")

    def consume(made, **options):
        return log_pb2_grpc.LogStub(made).ConsumeStream(log_pb2.ConsumeRequest(start=log_pb2.START_NEXT), **options)

    def watch(made, **options):
        return log_pb2_grpc.ClusterStub(made).WatchServers(log_pb2.WatchServersRequest(), **options)

    def stream(text, method=consume):
        made = channel(target, server, None)
        call = method(made, timeout=90, metadata=headers(text))
        call.channel = made  # kept open
        return call

    # The server accepts a token for 30 s after its end, as clocks differ.
    expiring = [stream(token(exp=int(testclock.date()) - 27), method) for method in (consume, watch)]
    lasting, revoked = stream(token()), [stream(token(algorithm="RS256"), method) for method in (consume, watch)]
    for call in expiring:
        equal(stubs.failure(lambda: list(call)).code, grpc.StatusCode.UNAUTHENTICATED, "status of the expired token")
    server.keys.write_text(key_set(("ES256", "EdDSA")))
    for call in revoked:
        equal(stubs.failure(lambda: list(call)).code, grpc.StatusCode.UNAUTHENTICATED, "status of the removed key's token")
    equal(over_grpc(target, server, "consume", None, token(algorithm="RS256")), "UNAUTHENTICATED")
    equal(over_grpc(target, server, "produce", "root", None), "OK")
    equal(next(iter(lasting)).record.value or b"x", b"x")
    lasting.cancel()
    server.kill()


@check
def callers_learn_who_they_are_and_which_rule_decides(target):
    server = start(target, "who", b"g, token:root, team\np, team, *, consume\np, root, *, cluster.read\n")
    with channel(target, server, None) as made:
        access = log_pb2_grpc.AccessStub(made)
        stubs.expect(lambda: access.WhoAmI(log_pb2.WhoAmIRequest(), timeout=30), grpc.StatusCode.UNAUTHENTICATED, "NO_CREDENTIALS")
        who = access.WhoAmI(log_pb2.WhoAmIRequest(), timeout=30, metadata=headers(token()))
        equal((who.subject, who.issuer, list(who.roles)), ("token:root", ISSUER, ["team"]))
        true(0 < who.not_after_unix_nano / 1e9 - time.time() <= 600, f"{who.not_after_unix_nano}")
        own = access.CheckAccess(log_pb2.CheckAccessRequest(object="default", action="consume"), timeout=30, metadata=headers(token()))
        equal((own.allowed, own.rule), (True, f"{server.rules}:2: p, team, *, consume"))
        other = log_pb2.CheckAccessRequest(subject="root", object="default", action="produce")
        stubs.expect(lambda: access.CheckAccess(other, timeout=30, metadata=headers(token())), grpc.StatusCode.PERMISSION_DENIED, "ACL_DENIED")
    with channel(target, server, "root") as made:
        found = log_pb2_grpc.AccessStub(made).CheckAccess(other, timeout=30)
        equal((found.allowed, found.rule), (False, ""))
    server.kill()


if __name__ == "__main__":
    sys.exit(attack.run(check))
