"""Measures what idle consumers cost, and how soon they get a new record.

    measure_idle.py [--consumers N] [--seconds S] [--records N] [--most-cpu PERCENT] [--most-ms MS] [--json FILE]

N connections with one ConsumeStream each wait at the log's end. First the server's CPU time is measured for some
seconds without new records. Then records are produced one at a time. For each record and consumer, two times are
measured until the first byte arrives on the consumer's socket: from sending the request, which includes the write to
disk, and from the acknowledgement at the producer, which is the cost of consuming alone.
"""

# ci: --seconds 2 --records 20 --most-ms inf => idle_consumers_are_cheap
# bench: => idle_consumers_are_cheap

import argparse
import select
import sys
import time

from harness import checks, servers
from harness.clients.rawgrpc import Connection
from harness.clients.stubs import log_pb2
from harness.measuring import figures


def produce(connection, value):
    request = log_pb2.ProduceRequest(record=log_pb2.Record(value=value)).SerializeToString()
    reply = connection.reply(connection.start("/log.v1.Log/Produce", request))
    checks.equal(reply.status, 0, "status")


class Consumers:
    def __init__(self, server, credentials, count):
        request = log_pb2.ConsumeRequest(start=log_pb2.START_EARLIEST, max_records=100).SerializeToString()
        self.connections = [Connection(server.address, credentials) for _ in range(count)]
        self.streams = [connection.start("/log.v1.Log/ConsumeStream", request) for connection in self.connections]
        self.sockets = {connection.socket.fileno(): n for n, connection in enumerate(self.connections)}
        self.poll = select.poll()
        for connection in self.connections:
            self.poll.register(connection.socket, select.POLLIN)

    def drain(self, seconds):
        """Reads until no data has arrived for this time."""
        while self.poll.poll(seconds * 1000):
            for connection in self.connections:
                connection.read(0.0001)

    def arrivals(self, within, producer=None):
        """The times at which the next bytes arrive at each consumer, and at the producer. Reads these bytes."""
        found = {}
        awaited = len(self.connections)
        if producer:
            self.poll.register(producer.socket, select.POLLIN)
            awaited += 1
        end = time.perf_counter() + within
        while len(found) < awaited and time.perf_counter() < end:
            for descriptor, _ in self.poll.poll(100):
                found.setdefault(descriptor, time.perf_counter())
                place = self.sockets.get(descriptor)
                (producer if place is None else self.connections[place]).read(0.0001)
        checks.equal(len(found), awaited, "connections that have received data")
        if producer:
            self.poll.unregister(producer.socket)
            return found.pop(producer.socket.fileno()), list(found.values())
        return list(found.values())

    def received(self):
        return [sum(len(log_pb2.ConsumeResponse.FromString(octets).records)
                    for octets in connection.replies[stream].messages)
                for connection, stream in zip(self.connections, self.streams)]

    def close(self):
        for connection in self.connections:
            connection.close()


def measure(workspace, options):
    server = workspace.server().start()
    credentials = workspace.certificate("root")
    producer = Connection(server.address, credentials)
    produce(producer, b"first")
    consumers = Consumers(server, credentials, options.consumers)
    consumers.arrivals(20)
    consumers.drain(0.3)

    cpu = 100 * server.check_idle(options.seconds, options.most_cpu / 100)

    total, added = [], []
    for number in range(options.records):
        request = log_pb2.ProduceRequest(record=log_pb2.Record(value=b"%d" % number)).SerializeToString()
        left = time.perf_counter()
        stream = producer.start("/log.v1.Log/Produce", request)
        acknowledged, arrived = consumers.arrivals(20, producer)
        total += [(moment - left) * 1000 for moment in arrived]
        added += [(moment - acknowledged) * 1000 for moment in arrived]
        checks.equal(producer.reply(stream).status, 0, "status")
        consumers.drain(0.002)
    checks.equal(set(consumers.received()), {options.records + 1}, "records each consumer got")
    consumers.close()
    alone = acknowledgements(producer, 50)
    producer.close()
    server.terminate()
    return {
        "consumers": options.consumers, "server_cpu_percent_of_a_core": cpu,
        "since_request_ms_median": figures.percentile(total, 0.5),
        "since_request_ms_p99": figures.percentile(total, 0.99), "since_request_ms_max": max(total),
        "since_acknowledgement_ms_median": figures.percentile(added, 0.5),
        "since_acknowledgement_ms_p99": figures.percentile(added, 0.99), "since_acknowledgement_ms_max": max(added),
        "acknowledgement_alone_ms_median": figures.percentile(alone, 0.5),
    }


def acknowledgements(connection, count):
    """Milliseconds until an acknowledgement without any consumers: the network in both directions, and the disk."""
    found = []
    for _ in range(count):
        left = time.perf_counter()
        produce(connection, b"alone")
        found.append((time.perf_counter() - left) * 1000)
    return found


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--consumers", type=int, default=20)
    parser.add_argument("--seconds", type=float, default=5)
    parser.add_argument("--records", type=int, default=200)
    parser.add_argument("--most-cpu", type=float, default=1, help="percent of a core, with DISTLOG_STRICT=1")
    parser.add_argument("--most-ms", type=float, default=5, help="median since the acknowledgement")
    parser.add_argument("--json")
    options = parser.parse_args()
    checks.give_up_after(120 + options.seconds)
    with servers.Workspace() as workspace:
        found = measure(workspace, options)
    figures.save(options.json, found)
    figures.table([
        ("consumers at the tail", found["consumers"], "connections, one stream each"),
        ("server CPU when idle", found["server_cpu_percent_of_a_core"], "% of a core"),
        ("at a consumer since the request left, median", found["since_request_ms_median"], "ms"),
        ("  p99", found["since_request_ms_p99"], "ms"),
        ("  max", found["since_request_ms_max"], "ms"),
        ("at a consumer since the acknowledgement, median", found["since_acknowledgement_ms_median"], "ms"),
        ("  p99", found["since_acknowledgement_ms_p99"], "ms"),
        ("  max", found["since_acknowledgement_ms_max"], "ms"),
        ("acknowledgement without consumers, median", found["acknowledgement_alone_ms_median"], "ms"),
    ])
    checks.true(found["since_acknowledgement_ms_median"] < options.most_ms, "records come late")
    print("ok idle_consumers_are_cheap")
    return 0


if __name__ == "__main__":
    sys.exit(main())
