"""Certificates, CAs, revocation lists and access rules that change while a server runs.

    reload.py [--rotations 3] [--reload 200ms] [check...]
"""

# test:
# bench:

import argparse
import signal
import socket
import sys
import threading
import time

import grpc

from harness import checks, servers, testclock
from harness.bucket.restorepoints import offline
from harness.checks import equal, true, within
from harness.clients import stubs
from harness.clients.stubs import log_pb2, log_pb2_grpc
from harness.security import authority
from harness.security.authority import Authority, replace
from harness.security.reloadable import LONG, RULES, Site

ROTATIONS = 3
RELOAD = "200ms"
check = checks.Checks()


class Load:
    """Producers and a consumer that count failures."""

    def __init__(self, address, credentials, producers=2):
        self.stopping = threading.Event()
        self.failures = []
        self.produced = 0
        self.followed = 0
        self.channel = stubs.channel(address, credentials)
        self.log = log_pb2_grpc.LogStub(self.channel)
        self.threads = [threading.Thread(target=self.produce) for _ in range(producers)]
        self.threads.append(threading.Thread(target=self.follow))
        for thread in self.threads:
            thread.start()

    def produce(self):
        request = log_pb2.ProduceRequest(record=log_pb2.Record(value=bytes(100)))
        while not self.stopping.is_set():
            try:
                self.log.Produce(request, timeout=LONG)
                self.produced += 1
            except grpc.RpcError as error:
                self.failures.append(f"produce: {error.code()} {error.details()}")

    def follow(self):
        self.stream = self.log.ConsumeStream(log_pb2.ConsumeRequest(offset=0))
        try:
            for answer in self.stream:
                equal(answer.record.offset, self.followed, "offset")
                self.followed += 1
        except grpc.RpcError as error:
            if not self.stopping.is_set():
                self.failures.append(f"consume: {error.code()} {error.details()}")

    def stop(self):
        self.stopping.set()
        self.stream.cancel()
        for thread in self.threads:
            thread.join(LONG)
        self.channel.close()


@check
def certificate_rotations_under_load_fail_no_request(workspace):
    site = Site(workspace, "rotations", "--tls-reload", RELOAD)
    _, credentials = site.client()
    load = Load(site.server.address, credentials)
    longest = 0
    try:
        old = site.ca
        for turn in range(ROTATIONS):
            before = site.served_serial()
            errors = site.logs("were not reloaded")
            truncate_files(site)
            within(5, lambda: site.logs("were not reloaded") > errors, "an invalid file is reported")
            equal(site.served_serial(), before, "the certificate in use next to an invalid file")
            old = next_generation(site, turn, old)
            begun = time.monotonic()
            within(5, lambda: site.served_serial() == site.node.serial, "the new certificate is in use")
            longest = max(longest, time.monotonic() - begun)
            within(10, lambda: load.failures or load.produced > 20 * (turn + 1) and load.followed, "the load goes on")
    finally:
        load.stop()
    equal(load.failures, [], "failures")
    true(load.produced > 20 * ROTATIONS and load.followed > 0, f"{load.produced} {load.followed}")
    print(f"{ROTATIONS} rotations, {load.produced} produced, {load.followed} consumed, 0 failed; "
          f"a new certificate was seen after at most {longest:.1f} s")
    equal(site.server.terminate(), 0)


def truncate_files(site):
    """Truncates files in place, as if a copy were still in progress."""
    content = site.node.pem
    (site.folder / "node.pem").write_bytes(content[:len(content) // 2])
    (site.folder / "policy.csv").write_bytes(b"p, root, *, prod")


def next_generation(site, turn, old):
    """Issues a new certificate, every second time from a new CA. The bundle also has the previous CA
    and that of the clients."""
    if turn % 2 == 1:
        old, site.ca = site.ca, Authority(f"CA {turn}")
    trusted = {id(ca): ca for ca in (site.ca, old, site.clients_ca)}.values()
    bundle = b"".join(ca.pem for ca in trusted)
    lists = b"".join(ca.revocations() for ca in trusted)
    site.node = (old if turn % 2 == 1 else site.ca).leaf("node1")
    # The lists come first, because clients of a CA without a list are refused.
    site.put(crl=lists)
    site.put(ca=bundle, rules=RULES + f"# turn {turn}\n")
    site.put(node=site.node)
    return old


@check
def a_revoked_client_is_disconnected_and_others_are_not(workspace):
    site = Site(workspace, "revoked", "--tls-reload", RELOAD)
    leaf, credentials = site.client()
    _, others = site.client()
    with stubs.channel(site.server.address, others) as staying:
        stays = log_pb2_grpc.LogStub(staying)
        stays.GetServers(log_pb2.GetServersRequest(), timeout=LONG)
        with stubs.channel(site.server.address, credentials) as channel:
            log = log_pb2_grpc.LogStub(channel)
            stream = log.ConsumeStream(log_pb2.ConsumeRequest(offset=0))
            log.GetServers(log_pb2.GetServersRequest(), timeout=LONG)
            begun = time.monotonic()
            site.put(crl=site.ca.revocations(leaf.serial))
            error = stubs.failure(lambda: next(stream))
            took = time.monotonic() - begun
            checks.in_time(took, 10, "cutting it off")
            equal(error.code, grpc.StatusCode.UNAVAILABLE, "the stream's end")
            stubs.expect(
                lambda: log.GetServers(log_pb2.GetServersRequest(), timeout=LONG),
                grpc.StatusCode.UNAVAILABLE)
        stays.GetServers(log_pb2.GetServersRequest(), timeout=LONG)
    within(5, lambda: site.logs("was revoked") >= 2, "the log names the reason")
    print(f"a revoked client was cut off after {took:.1f} s")
    equal(site.server.terminate(), 0)


@check
def no_client_is_accepted_without_a_current_revocation_list(workspace):
    for folder, lists, words in (
            ("stale", lambda site: site.ca.revocations(lasts=-authority.DAY), "has expired; get a new list"),
            ("unlisted", lambda _: Authority("other CA").revocations(), "there is no revocation list of its CA")):
        site = Site(workspace, folder, "--tls-reload", RELOAD)
        _, credentials = site.client()
        with stubs.channel(site.server.address, credentials) as channel:
            log = log_pb2_grpc.LogStub(channel)
            log.GetServers(log_pb2.GetServersRequest(), timeout=LONG)
            site.put(crl=lists(site))
            within(10, lambda: site.logs(words), f"the log says: {words}")
            stubs.expect(
                lambda: log.GetServers(log_pb2.GetServersRequest(), timeout=LONG), grpc.StatusCode.UNAVAILABLE)
            site.put(crl=site.ca.revocations())
            within(10, lambda: works(log), "a good list lets clients in again")
        equal(site.server.terminate(), 0)


def works(log):
    try:
        log.GetServers(log_pb2.GetServersRequest(), timeout=LONG)
        return True
    except grpc.RpcError:
        return False


@check
def removing_a_ca_disconnects_its_clients(workspace):
    site = Site(workspace, "removed", "--tls-reload", RELOAD, crl=False)
    _, credentials = site.client()
    with stubs.channel(site.server.address, credentials) as channel:
        log = log_pb2_grpc.LogStub(channel)
        stream = log.ConsumeStream(log_pb2.ConsumeRequest(offset=0))
        log.GetServers(log_pb2.GetServersRequest(), timeout=LONG)
        site.put(ca=Authority("new CA").pem)
        equal(stubs.failure(lambda: next(stream)).code, grpc.StatusCode.UNAVAILABLE)
    within(5, lambda: site.logs("a connection is closed, because its client certificate is no longer valid"), "the log names the reason")
    equal(site.server.terminate(), 0)


@check
@testclock.idle_time()
@testclock.with_date()
def a_client_is_disconnected_when_its_certificate_expires(workspace):
    site = Site(workspace, "expiring", crl=False)
    leaf = site.ca.leaf("root", lasts=__import__("datetime").timedelta(seconds=6))
    folder = site.folder / "short"
    folder.mkdir()
    replace(folder / "root.pem", leaf.pem)
    replace(folder / "root-key.pem", leaf.key_pem)
    replace(folder / "ca.pem", site.ca.pem)
    with stubs.channel(site.server.address, servers.Credentials(folder, "root")) as channel:
        stream = log_pb2_grpc.LogStub(channel).ConsumeStream(log_pb2.ConsumeRequest(offset=0), timeout=LONG)
        equal(stubs.failure(lambda: next(stream)).code, grpc.StatusCode.UNAVAILABLE, "the stream's end")
    within(5, lambda: site.logs("the certificate expired while the client was connected"), "the log names the reason")
    equal(site.server.terminate(), 0)


@check
def changed_access_rules_apply_to_open_streams(workspace):
    site = Site(workspace, "rules", "--tls-reload", RELOAD)
    _, credentials = site.client()
    with stubs.channel(site.server.address, credentials) as channel:
        log = log_pb2_grpc.LogStub(channel)
        stream = log.ConsumeStream(log_pb2.ConsumeRequest(offset=0))
        producing = threading.Event()

        def requests():
            yield log_pb2.ProduceRequest(record=log_pb2.Record(value=b"one"))
            producing.wait(LONG)

        produced = log.ProduceStream(requests())
        equal(next(produced).offset, 0)
        equal(next(stream).record.value, b"one")
        begun = time.monotonic()
        site.put(rules="p, root, *, describe\n")
        for call in (stream, produced):
            stubs.expect(lambda: next(call), grpc.StatusCode.PERMISSION_DENIED, "ACL_DENIED")
        checks.in_time(time.monotonic() - begun, 5, "ending the calls")
        producing.set()
        stubs.expect(lambda: log.Consume(log_pb2.ConsumeRequest(), timeout=LONG),
                     grpc.StatusCode.PERMISSION_DENIED, "ACL_DENIED")
        log.GetServers(log_pb2.GetServersRequest(), timeout=LONG)
        site.put(rules="p, root, *, nonsense\n")
        within(5, lambda: site.logs("access rules were not reloaded"), "an invalid line is reported")
        for _ in range(3):  # each new certificate marks a further check of the files
            marker = site.ca.leaf("node1")
            site.put(node=marker)
            within(5, lambda: site.served_serial() == marker.serial, "the files are checked again")
        equal(site.logs("access rules were not reloaded"), 1, "messages")
        within(5, lambda: site.logs("policy.csv:1"), "the file and line are named")
        site.put(rules=RULES)
        within(5, lambda: allowed(log), "the rules are back")
        # The file ends before the word `deny`, so it must not be used.
        site.put(rules=RULES + "p, root, *, consume")
        within(5, lambda: site.logs("the last line lacks a line feed"), "a half-written file is reported")
        true(allowed(log), "the old rules stay")
        command = site.server.command()
        offline("check", *command[command.index("serve") + 1:], says="running servers keep their old rules")
        site.put(rules=RULES)
    equal(site.server.terminate(), 0)


def allowed(log):
    try:
        return log.Consume(log_pb2.ConsumeRequest(), timeout=LONG).record.value == b"one"
    except grpc.RpcError:
        return False


@check
def sighup_reloads_certificates_at_once(workspace):
    site = Site(workspace, "hangup", "--tls-reload", "0s")
    site.node = site.ca.leaf("node1")
    before = site.served_serial()
    site.put(node=site.node)
    true(site.served_serial() == before, "nothing is reloaded by itself")
    site.server.signal(signal.SIGHUP)
    within(5, lambda: site.served_serial() == site.node.serial, "the new certificate is in use")
    equal(site.server.terminate(), 0)


@check
def plain_http_clients_get_a_readable_error(workspace):
    site = Site(workspace, "plain")
    for request, expected in (
            (b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n", b"HTTP/1.1 400 Bad Request\r\n"),
            (b"POST /log.v1.Log/Produce HTTP/1.1\r\n\r\n" + bytes(100_000), b"HTTP/1.1 400 Bad Request\r\n"),
            (b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + b"\0\0\0\4\0\0\0\0\0" + b"\0\0\1\1\5\0\0\0\1\x82",
             b"\0\0\0\4\0\0\0\0\0"),
            (b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + b"\0\0\0\4\0\0\0\0\0" * 4000, b"\0\0\0\4\0\0\0\0\0"),
            (b"\x00garbage" + bytes(100), b"")):
        with socket.create_connection(("127.0.0.1", site.server.port), timeout=LONG) as plain:
            plain.sendall(request)
            answer = b""
            while True:
                try:
                    part = plain.recv(65536)
                except ConnectionError:
                    break
                if not part:
                    break
                answer += part
        true(answer.startswith(expected), f"{request[:20]} is answered {answer[:60]}")
        if expected:
            true(b"gRPC over HTTP/2 and TLS" in answer, f"{answer}")
    with grpc.insecure_channel(site.server.address) as channel:
        error = stubs.failure(
            lambda: log_pb2_grpc.LogStub(channel).GetServers(log_pb2.GetServersRequest(), timeout=LONG))
        equal(error.code, grpc.StatusCode.UNAVAILABLE)
        true("gRPC over HTTP/2 and TLS" in error.message, error.message)
    within(5, lambda: site.logs("it speaks plain HTTP/1, not TLS") >= 2, "the log names HTTP/1")
    within(5, lambda: site.logs("it speaks plain HTTP/2, not TLS") >= 1, "the log names HTTP/2")
    equal(site.server.terminate(), 0)


def main():
    global ROTATIONS, RELOAD
    parser = argparse.ArgumentParser()
    parser.add_argument("--rotations", type=int, default=ROTATIONS)
    parser.add_argument("--reload", default=RELOAD)
    parser.add_argument("checks", nargs="*")
    options = parser.parse_args()
    ROTATIONS, RELOAD = options.rotations, options.reload
    checks.give_up_after(120 + 20 * ROTATIONS)
    with servers.Workspace() as workspace:
        return check.run(workspace, only=options.checks)


if __name__ == "__main__":
    sys.exit(main())
