"""Where reads over gRPC, of streams, and of single records over HTTP differ on purpose.

    read_protocols.py [CHECK ...]
"""

import json
import sys

import grpc
from harness import checks, clusters, servers
from harness.checks import equal
from harness.clients import streams, web
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb

check = checks.Checks()


def consume(client, **fields):
    try:
        return client.log.Consume(pb.ConsumeRequest(**fields), timeout=60).record.value
    except grpc.RpcError as error:
        return error.code().name


def single(stream, offset):
    answer = web.ask(stream.port, path=f"/?offset={offset}", tls=stream.tls, timeout=60)
    return answer.status, json.loads(answer.body).get("reason")


@check
def each_protocol_has_its_own_bounds_and_its_own_need_of_a_leader(workspace):
    cluster = clusters.Cluster(workspace, flags=[*clusters.CALM, "--listen-http", "127.0.0.1:0"]).start()
    leader = cluster.leader(60)
    node = next(node for node in cluster.nodes if node is not leader)
    client, stream = Client(node), streams.Stream(node, name="default")
    client.produce("", b"a", b"b", b"c")
    Client(leader).truncate("", 1)

    equal(stream.get().body, b"bc", "a stream starts at the oldest record")
    equal([consume(client), consume(client, start=pb.START_EARLIEST)], ["OUT_OF_RANGE", b"b"], "gRPC starts at offset 0")
    equal([consume(client, offset=offset, on_truncated=9) for offset in (0, 1)], ["INVALID_ARGUMENT", b"b"])
    stream.get("offset=0", 410)
    stream.get("offset=9", 400)
    equal(stream.get("offset=3").headers["stream-up-to-date"], "true")
    equal(next(client.stream(offset=9, heartbeat_ms=1)).next_offset, 9, "gRPC waits beyond the end")
    equal([single(stream, 0), single(stream, 3)], [(404, "OFFSET_TRUNCATED"), (404, "OFFSET_OUT_OF_RANGE")])

    for other in cluster.nodes:
        if other is not node:
            other.kill()
    equal([consume(client, offset=2), consume(client, offset=3)], [b"c", "OUT_OF_RANGE"])
    equal(consume(client, offset=2, consistency=pb.READ_LINEARIZABLE), "UNAVAILABLE")
    equal([single(stream, 2), single(stream, 3)], [(200, None), (503, "NO_LEADER")])
    known = stream.get()
    equal((known.body, known.headers.get("stream-up-to-date")), (b"bc", None))
    for query in "offset=3", "offset=1&live=long-poll":
        stream.get(query, 503)


if __name__ == "__main__":
    checks.give_up_after(600)
    sys.exit(check.run_apart(servers.Workspace, only=sys.argv[1:]))
