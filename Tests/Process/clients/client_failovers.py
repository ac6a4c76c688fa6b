"""A fast producer and three consumers, while servers are killed and frozen. No client may see an error, and each consumer
must read every record once and in order.

    client_failovers.py [--kills N] [--freezes N] [--rate N] [--language swift|python] [--seed S]
"""

# ci: --kills 2 --freezes 1 --language swift
# long: --kills 2 --freezes 1 --language python

import argparse
import random
import signal
import sys
import time

from harness import checks, clusters, servers
from harness.checks import equal, within
from harness.clients.longclients import Follower, Producer, Surroundings

check = checks.Checks()


def cause_faults(cluster, options):
    """One fault after another, at the leader in half of the cases. Each ends with all servers up."""
    chance = random.Random(options.seed)
    for fault in chance.sample(["kill"] * options.kills + ["freeze"] * options.freezes, options.kills + options.freezes):
        node = cluster.leader(60) if chance.random() < 0.5 else chance.choice(cluster.nodes)
        if fault == "kill":
            node.kill()
            time.sleep(chance.uniform(0, 0.5))
            node.start()
        else:
            node.freeze()
            time.sleep(chance.uniform(0.5, 3))
            node.signal(signal.SIGCONT)
        cluster.leader(60)
        time.sleep(chance.uniform(0, 1))


@check
def every_record_is_read_once_and_no_client_sees_an_error(cluster, options):
    around = Surroundings(cluster, ",".join(node.address for node in cluster.nodes), 10, options.seed, options.language)
    producer = Producer(around, "producer", lambda _: (0.05, options.rate // 20))
    consumers = [Follower(around, f"consumer{number}", [producer]) for number in range(3)]
    begun = time.monotonic()
    cause_faults(cluster, options)
    took = time.monotonic() - begun
    errors = [client.failure(60) for client in [producer, *consumers]]
    errors.append(producer.finish(60))
    equal(list(filter(None, errors)), [], "errors of clients")
    within(60, lambda: all(consumer.has_caught_up() for consumer in consumers), "the consumers catch up")
    equal([fault for consumer in consumers for fault in consumer.reading.judge([producer])], [], "faults in the records")
    count = len(producer.offsets)
    print(f"  {options.language}: {options.kills} kills and {options.freezes} freezes in {took:.0f} s, {count} records "
          f"({count / took:.0f} a second), each read once by 3 consumers; longest wait for an acknowledgement "
          f"{max(producer.stalls.values()):.1f} s", flush=True)
    for client in consumers:
        client.kill()


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--kills", type=int, default=5)
    parser.add_argument("--freezes", type=int, default=2)
    parser.add_argument("--rate", type=int, default=2000, help="records a second")
    parser.add_argument("--language", choices=["swift", "python"], default="swift")
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 30))
    options = parser.parse_args()
    print(f"seed {options.seed}", flush=True)
    checks.give_up_after(300 + 10 * (options.kills + options.freezes))
    with servers.Workspace() as workspace:
        cluster = clusters.Cluster(workspace).start()
        cluster.leader(60)
        code = check.run(cluster, options)
        if code:
            cluster.print_logs()
    return code


if __name__ == "__main__":
    sys.exit(main())
