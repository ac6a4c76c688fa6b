"""Kills, stops and slows down the servers of a cluster again and again while producers write, and checks each server's log.

    cluster_kills.py [--rounds N] [--seed S] [--kind KIND] [--producers N]

Idempotent producers write, and repeat requests that are in doubt. Each round has one kind of fault, a random one without --kind:
  all        all servers are killed at once, and start again
  leader     the leader is killed, and starts again
  rolling    one server after another is killed, and starts again
  stop       a server, mostly the leader, is stopped for longer than an election timeout, and continues
  slow       for a while, each sync of a server takes up to a second longer
  terminate  the leader gets SIGTERM, and starts again
  transfer   leadership is transferred five times
At the end all servers must have the same records: none that was acknowledged is missing or moved, there are no duplicates, and
batches are complete.
"""

# test: --rounds ${DISTLOG_KILL_ROUNDS:-4} --seed ${DISTLOG_KILL_SEED:-1} => all_rounds
# long: --rounds 4 --seed 2 --kind stop => round 4, all_rounds
# long: --rounds 4 --seed 2 --kind slow => round 4, all_rounds
# long: --rounds 4 --seed 2 --kind transfer => round 4, all_rounds
# long: --rounds 4 --seed 2 --kind terminate => round 4, all_rounds

import argparse
import random
import signal
import sys
import time

from harness import checks, clusters, servers
from harness.clients.history import judge
from harness.clients.writeload import Load
from harness.storage import faults

KINDS = ("all", "leader", "rolling", "stop", "slow", "terminate", "transfer")


def main():
    options = argparse.ArgumentParser()
    options.add_argument("--rounds", type=int, default=5)
    options.add_argument("--seed", type=int, default=1)
    options.add_argument("--kind", choices=KINDS, help="use only this kind of fault")
    options.add_argument("--producers", type=int, default=4)
    options = options.parse_args()
    checks.give_up_after(120 + 10 * options.rounds)
    chance = random.Random(options.seed)
    with servers.Workspace() as workspace:
        cluster = clusters.Cluster(workspace, flags=["--storage-segment-bytes", "1MiB"])
        disks = {node: faults.Faults(workspace, node) for node in cluster.nodes}
        cluster.start()
        load = Load(cluster, options.producers, options.seed)
        for round in range(1, options.rounds + 1):
            before = len(load.history.acknowledged)
            checks.within(60, lambda: len(load.history.acknowledged) > before, "records are acknowledged")
            time.sleep(chance.random() * 0.5)
            kind = options.kind or chance.choice(("all", *KINDS))
            if kind == "all":
                for node in cluster.nodes:
                    node.kill()
                cluster.start()
            elif kind == "leader":
                leader = cluster.leader(within=30)
                leader.kill()
                time.sleep(chance.random() * 0.5)
                leader.start()
            elif kind == "terminate":
                leader = cluster.leader(within=30)
                checks.equal(leader.terminate(), 0, "exit code after SIGTERM")
                leader.start()
            elif kind == "transfer":
                for _ in range(5):
                    leader = cluster.await_followers().leader(within=30)
                    successor = chance.choice([node for node in cluster.nodes if node is not leader])
                    cluster.client("cluster", "transfer", successor.id)
            elif kind == "stop":
                one = cluster.leader(within=30) if chance.random() < 0.8 else chance.choice(cluster.nodes)
                one.process.send_signal(signal.SIGSTOP)
                time.sleep(0.4 + chance.random() * 2)
                one.process.send_signal(signal.SIGCONT)
            elif kind == "slow":
                one = cluster.leader(within=30) if chance.random() < 0.8 else chance.choice(cluster.nodes)
                disks[one]["delay"] = chance.choice((20, 200, 1000)) * 1_000_000
                time.sleep(0.5 + chance.random() * 2)
                disks[one]["delay"] = 0
            else:
                for node in cluster.nodes:
                    node.kill()
                    time.sleep(chance.random() * 0.2)
                    node.start()
            if load.problems:
                raise SystemExit(f"FAIL round {round} ({kind}), seed {options.seed}: {load.problems}")
            print(f"ok round {round}", flush=True)
        load.finish()
        checks.true(cluster.verify()["same"], "all servers have the same records")
        for node in cluster.nodes:
            checks.equal(judge(load.history, clusters.read_all(node)), [], f"faults of {node.id}, seed {options.seed}")
        print("ok all_rounds")
        print(f"{options.rounds} rounds, seed {options.seed}: {len(load.history.acknowledged)} acknowledged, 0 lost, "
              f"no duplicates, refusals {[producer.refusals for producer in load.producers][0]}")


if __name__ == "__main__":
    sys.exit(main())
