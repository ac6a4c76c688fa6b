"""A server's packs and segments, and waits for their cleaning."""

from harness.checks import within
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb, log_pb2_grpc as rpc
from harness.maintenance import await_idle


def files(server, *patterns):
    return sorted(path for pattern in patterns for path in server.data.glob(f"logs/*/{pattern}"))


def sole_packs(server):
    """The packs of a stopped server. If it stopped during a merge, this removes the merged ones, as its next start would."""
    ranges = {path: [int(number) for number in path.stem.split("-")[:2]] for path in files(server, "*.pack")}
    for path, (first, last) in ranges.items():
        if any(other != [first, last] and other[0] <= first and last <= other[1] for other in ranges.values()):
            path.unlink()
    return files(server, "*.pack")


def await_packing(nodes):
    within(30, lambda: all(files(node, "*.pack") and len(files(node, "*.store")) <= 2 for node in nodes), "segments are packed")


def await_cleaning(nodes):
    """Waits until segments are packed, and no deletion, copy or merge is left."""
    await_packing(nodes)
    await_idle(nodes)


def status_of(server):
    return rpc.ClusterStub(Client(server).channel).GetStatus(pb.GetStatusRequest(), timeout=30)


def alarms(server):
    return [alarm.kind for alarm in status_of(server).alarms]
