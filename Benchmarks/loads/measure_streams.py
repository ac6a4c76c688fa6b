"""Measures the HTTP port of three servers. Use the release build: DISTLOG_BIN_DIR=.build/release.

    measure_streams.py [name of a measurement...]
"""

# no test: a benchmark

import re
import socket
import struct
import subprocess
import sys
import time

import jwt
from cryptography.hazmat.primitives.asymmetric import ec

from harness import checks, servers
from harness.checks import equal
from harness.clients import logclient, streams
from harness.clients.streams import BYTES, Stream
from harness.clients.stubs import log_pb2 as pb
from harness.measuring.followers import follow

measurement = checks.Checks()


def rules(workspace, subject):
    path = workspace.path / "rules.csv"
    path.write_text((servers.REPOSITORY / "certs" / "policy.csv").read_text()
                    + "".join(f"p, {subject}, *, {action}\n" for action in ["create", "produce", "consume"]))
    return ["--acl-policy", str(path)]


def cpu(cluster):
    return sum(node.cpu_seconds() for node in cluster.nodes)


@measurement
def followers(workspace):
    """SSE followers of one log at 100 records a second, spread over the servers. The clients share the machine with them."""
    for tls in ["on", "off"]:
        cluster = streams.cluster(workspace, "--http-tls", tls, *rules(workspace, "anonymous"))
        leader = cluster.leader()
        Stream(leader, name="fan", who="root" if tls == "on" else None).put()
        files = [cluster.root.certificate, cluster.root.key] if tls == "on" else ["-", "-"]
        for count in [1, 100, 1000]:
            before = cpu(cluster)
            times = follow(cluster, count, files)
            print(f"TLS {tls}, {count} followers: to the last one, median {times[500]:.1f} ms, p99 {times[990]:.1f} ms; "
                  f"servers use {(cpu(cluster) - before) * 10:.0f} % of a core")
        cluster.discard()


@measurement
def slow_followers(workspace):
    """Followers that read nothing, while 30 MB wait for each."""
    server = workspace.server("--listen-http", "127.0.0.1:0", data="slow").start()
    stream, client = Stream(server).having(), logclient.Client(server)
    for _ in range(30):
        client.produce(stream.name, *[b"x" * 128] * 8000)
    before, sockets = server.resident_bytes(), []
    for _ in range(1000):
        plain = socket.socket()
        plain.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1400)
        plain.connect(("127.0.0.1", stream.port))
        sockets.append(stream.tls.wrap_socket(plain, server_hostname="localhost"))
        sockets[-1].send(f"GET {stream.path('view=records&live=sse')} HTTP/1.1\r\nHost: localhost\r\n\r\n".encode())

    def is_idle():
        used = server.cpu_seconds()
        time.sleep(1)
        return server.cpu_seconds() - used < 0.05
    checks.within(30, is_idle, "all followers are held back")
    print(f"1000 followers that read nothing: {(server.resident_bytes() - before) / 1000 / 1024:.0f} KiB of the server's memory each")
    server.kill()


@measurement
def rates(workspace):
    """h2load with TLS and an access token, 64 connections to the leader with one request in flight each. Records have 128 bytes; reads are linearizable."""
    key, keys = ec.generate_private_key(ec.SECP256R1()), workspace.path / "keys.json"
    keys.write_text('{"keys":[' + jwt.algorithms.ECAlgorithm.to_jwk(key.public_key()) + "]}")
    token = jwt.encode({"sub": "load", "iss": "i", "aud": "a", "exp": int(time.time()) + 3600}, key, "ES256")
    cluster = streams.cluster(workspace, "--tls-client-auth", "optional", "--auth-jwt-jwks", str(keys), "--auth-jwt-issuer", "i",
                              "--auth-jwt-audience", "a", *rules(workspace, "token:load"))
    leader, value, body = cluster.leader(), b"x" * 128, workspace.path / "body"
    stream, client = Stream(leader, BYTES, "load").having(), logclient.Client(leader)
    client.produce("load", *[value] * 10_000)

    def load(name, count, records, url, data, *options):
        body.write_bytes(data or b"")
        before, end = cpu(cluster), client.offsets("load")[1]
        text = subprocess.run(["h2load", "-n", str(count), "-c", "64", "-H", f"authorization: Bearer {token}", *options,
                               *(["-d", body] if data else []), url], check=True, capture_output=True, text=True, timeout=120).stdout
        used = cpu(cluster) - before
        equal(int(re.search(r"(\d+) 2xx", text)[1]), count, "successes")
        if name.startswith("produce"):
            equal(client.offsets("load")[1] - end, count, "new records")
        else:
            checks.true(int(re.search(r"\((\d+)\) data", text)[1]) >= 128 * records * count, "the records were read")
        rate = float(re.search(r"([\d.]+) req/s", text)[1])
        print(f"| {name} | {rate:,.0f} | {rate * records:,.0f} | {used / count * 1e6:.0f} |")

    def http(name, count, records, query="", data=None):
        load(name, count, records, f"https://localhost:{stream.port}{stream.path(query)}", data, "--h1", "-H", f"content-type: {BYTES}")

    def grpc(name, count, records, method, message):
        data = message.SerializeToString()
        load(name, count, records, f"https://localhost:{leader.port}/log.v1.Log/{method}", struct.pack(">BI", 0, len(data)) + data,
             "-H", "content-type: application/grpc", "-H", "te: trailers")

    print("| | requests/s | records/s | CPU of the servers a request, µs |")
    grpc("produce, gRPC", 32_000, 1, "Produce", logclient.request("load", value))
    http("produce, HTTP", 32_000, 1, data=value)
    for records, count in [(1, 32_000), (1000, 6400)]:
        grpc(f"consume {records}, gRPC", count, records, "Consume", pb.ConsumeRequest(log="load", max_records=records, consistency=pb.READ_LINEARIZABLE))
        http(f"consume {records}, HTTP", count, records, f"offset=0&limit={records}")
    http("consume 1000, HTTP records view", 3200, 1000, "offset=0&limit=1000&view=records")
    cluster.discard()


if __name__ == "__main__":
    checks.give_up_after(600)
    with servers.Workspace() as workspace:
        sys.exit(measurement.run(workspace, only=sys.argv[1:]))
