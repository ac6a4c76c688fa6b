"""A server's packs and segments, and waits for their cleaning."""

from checks import within
from logclient import Client
from stubs import log_pb2 as pb, log_pb2_grpc as rpc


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
    """Waits until only the last record of "busy" is live everywhere, and no copy or merge is left. Packs show neither."""
    within(30, lambda: [end - start for start, end in {Client(node).offsets("busy") for node in nodes}] == [1],
           "retention has run")
    await_packing(nodes)
    applied = max(status_of(node).applied_index for node in nodes)
    within(30, lambda: all(found.cleaning_index >= applied and found.cleaning == "waits for records to die or grow old"
                           for found in map(status_of, nodes)), "cleaning has ended")


def status_of(server):
    return rpc.ClusterStub(Client(server).channel).GetStatus(pb.GetStatusRequest(), timeout=30)


def alarms(server):
    return [alarm.kind for alarm in status_of(server).alarms]
