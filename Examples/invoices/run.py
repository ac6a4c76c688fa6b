"""Five workers turn orders into invoices, while workers are killed, frozen and added, and leaders are killed.
Their certificate is renewed, their database goes down, and one order hangs until it is a dead letter, and is redriven.

    python3 Examples/invoices/run.py --distlogd .build/release/distlogd

It starts three servers of its own, and needs the Python library. It fails unless each invoice is there once and in its
customer's order, the redriven one last, and exactly the two bad orders remain as dead letters.
"""

import argparse
import contextlib
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from typing import TypeVar

import distlog

Value = TypeVar("Value")
CUSTOMERS = 200
MALFORMED, POISON = b"{not JSON", b'{"item": "poison"}'
HANGS_AFTER = 300  # seconds


@contextlib.contextmanager
def cluster(program: str, port: int, folder: pathlib.Path) -> Iterator[None]:
    """Runs `distlogd dev`, which restarts killed servers, and points this process and its children at it."""
    output = folder / "dev.log"
    with output.open("w") as file:
        dev = subprocess.Popen([program, "dev", "--data", folder / "dev", "--port", str(port)], stdout=file, stderr=file)
    try:
        while not (ready := re.search(r"^ready .*rpc=(\S+) ", output.read_text(), re.M)):
            if dev.poll() is not None:
                sys.exit(output.read_text())
            time.sleep(0.1)
        for name in [name for name in os.environ if name.startswith("DISTLOG_")]:
            del os.environ[name]
        os.environ.update(DISTLOG_SERVERS=ready[1], DISTLOG_CA=f"{folder}/dev/certs/ca.pem", XDG_CONFIG_HOME=str(folder),
                          DISTLOG_CERT=f"{folder}/dev/certs/root.pem", DISTLOG_KEY=f"{folder}/dev/certs/root-key.pem")
        yield
    finally:
        dev.terminate()
        dev.wait()


class Shop:
    """Places orders, restarts workers that were killed, and causes the faults."""

    def __init__(self, client: distlog.Client, folder: pathlib.Path) -> None:
        self.client, self.folder = client, folder
        self.orders = 0
        self.trusted = folder / "dev/certs/ca.pem"
        self.lasting_ca = self.trusted.read_text()
        self.workers: list[subprocess.Popen[bytes]] = []

    def issue_certificate(self, program: str) -> None:
        """The workers' first certificate is from a CA of its own, so that it can be made invalid."""
        subprocess.run([program, "init", self.folder / "workers"], check=True, stdout=subprocess.DEVNULL)
        self.trust(self.lasting_ca + (self.folder / "workers/certs/ca.pem").read_text())

    def renew_certificate(self) -> None:
        for name in ("root.pem", "root-key.pem"):
            shutil.copy(self.folder / "dev/certs" / name, self.folder / "workers/certs")
        self.trust(self.lasting_ca)
        print(f"{self.orders:5} orders: the workers' certificate is renewed, and the old one is invalid", flush=True)

    def trust(self, authorities: str) -> None:
        """Replaces the servers' CAs, and waits until all have loaded them."""
        def reloads() -> list[int]:
            return [log.read_text().count("certificates were reloaded") for log in sorted(self.folder.glob("dev/*.log"))]
        before, draft = reloads(), self.trusted.with_suffix(".new")
        draft.write_text(authorities)
        draft.replace(self.trusted)
        self.wait("the servers have loaded their CAs", lambda _: all(map(int.__gt__, reloads(), before)))

    def start_worker(self) -> subprocess.Popen[bytes]:
        variables = dict(os.environ, DISTLOG_CERT=f"{self.folder}/workers/certs/root.pem", FAULTS=str(self.folder),
                         DISTLOG_KEY=f"{self.folder}/workers/certs/root-key.pem")
        with (self.folder / "workers.log").open("a") as log:
            return subprocess.Popen([sys.executable, pathlib.Path(__file__).with_name("worker.py")], stderr=log, env=variables)

    def order(self, count: int, item: str = "tea") -> None:
        numbers = range(self.orders, self.orders + count)
        self.client.produce(*(distlog.Record(json.dumps({"id": number, "item": item, "quantity": 1 + number % 7}).encode(),
                                             key=customer(number)) for number in numbers), log="orders")
        self.orders += count

    def wait(self, what: str, holds: Callable[[distlog.GroupInfo], Value | None], is_open: bool = True) -> Value:
        end = time.monotonic() + HANGS_AFTER
        while not (found := holds(group := self.client.describe_group("billing"))):
            self.workers = [self.start_worker() if each.poll() == -signal.SIGKILL else each for each in self.workers]
            if time.monotonic() > end or any(each.returncode is not None for each in self.workers):
                sys.exit(f"failed to see that {what}: {group}\n{(self.folder / 'workers.log').read_text()[-4000:]}")
            if is_open and group.lag < 200:
                self.order(10)
            time.sleep(0.1)
        print(f"{self.orders:5} orders: {what}", flush=True)
        return found

    def add_workers(self, count: int) -> None:
        self.workers += [self.start_worker() for _ in range(count)]
        self.await_workers()

    def await_workers(self) -> None:
        self.wait(f"{len(self.workers)} workers have slots", lambda group: all(has_slots(group, each) for each in self.workers))

    def kill_and_freeze_workers(self) -> None:
        killed, frozen = self.workers[:2]
        self.order(300)
        time.sleep(0.1)  # so that both have work in hand
        killed.kill()
        frozen.send_signal(signal.SIGSTOP)
        self.wait("a killed and a frozen worker have lost their slots",
                  lambda group: not has_slots(group, killed) and not has_slots(group, frozen))
        frozen.send_signal(signal.SIGCONT)
        self.await_workers()

    def kill_leader(self) -> None:
        def whole(_: object) -> distlog.ClusterStatus | None:
            status = self.client.cluster_status()
            return status if status.leader_id and len(status.replicas) == 3 else None
        status = self.wait("three servers are up", whole)
        self.order(300)
        os.kill(int((self.folder / "dev" / status.leader_id / "lock").read_text()), signal.SIGKILL)
        self.wait(f"the killed leader {status.leader_id} is replaced", lambda _: self.client.cluster_status().term > status.term)

    def stop_database(self) -> None:
        (self.folder / "database-down").touch()
        self.wait("the database is down, and the group backs off",
                  lambda group: group.failing and any(slot.attempts > 5 for slot in group.slots))
        (self.folder / "database-down").unlink()
        self.client.resume_group("billing")  # only shortens the wait
        self.wait("the database is back", lambda group: not group.blocked_slots)

    def hang_order(self) -> int:
        (self.folder / "cake-locked").touch()
        number = self.orders
        self.order(1, "cake")
        self.order(CUSTOMERS)
        self.wait("an order that hangs is a dead letter", lambda group: group.dead_letters, is_open=False)
        (self.folder / "cake-locked").unlink()
        return number

    def redrive(self) -> None:
        letters = self.client.consume(log="failed-orders", stop="end")
        self.client.redrive_group("billing", [letter.offset for letter in letters if b"cake" in letter.value])
        self.wait("the order that hung is redriven", lambda group: not group.redriving, is_open=False)

    def close(self) -> None:
        for worker in self.workers:
            worker.kill()
            worker.wait()


def customer(order: int) -> bytes:
    return b"customer-%d" % (order % CUSTOMERS)


def has_slots(group: distlog.GroupInfo, worker: subprocess.Popen[bytes]) -> bool:
    # The library names a member host-process-random.
    return any(member.slots and member.name.split("-")[-2] == str(worker.pid) for member in group.members)


def verify(client: distlog.Client, orders: int, redriven: int) -> None:
    billed: dict[bytes, list[int]] = {customer(number): [] for number in range(CUSTOMERS)}
    for invoice in client.consume(log="invoices", stop="end"):
        billed[invoice.key].append(json.loads(invoice.value)["order"])
    for number in range(CUSTOMERS):
        if billed[customer(number)] != sorted(range(number, orders, CUSTOMERS), key=lambda order: order == redriven):
            sys.exit(f"customer {number} has invoices for the orders {billed[customer(number)]}")
    letters = list(client.consume(log="failed-orders", stop="end"))
    for letter in letters:
        print(f"dead letter {letter.value.decode()}: {dict(letter.headers)['distlog-error'].decode()}")
    waiting = client.describe_group("billing").dead_letters_waiting
    if waiting != 2 or sorted(letter.value for letter in letters[1:]) != sorted([MALFORMED, POISON]):
        sys.exit("the dead letters are not the two bad orders")
    print(f"{orders} invoices, each once and in its customer's order")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--distlogd", default="distlogd", help="the server's program")
    parser.add_argument("--port", type=int, default=8421, help="of the first server")
    options = parser.parse_args()
    with contextlib.ExitStack() as stack:
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        stack.enter_context(cluster(options.distlogd, options.port, folder))
        client = stack.enter_context(distlog.Client(timeout=120))
        shop = stack.enter_context(contextlib.closing(Shop(client, folder)))
        for log in ("orders", "invoices", "failed-orders"):
            client.create_log(log)
        client.create_group("billing", "orders", retry=0.05)

        shop.issue_certificate(options.distlogd)
        shop.add_workers(5)
        shop.renew_certificate()
        shop.kill_leader()
        shop.kill_and_freeze_workers()
        shop.add_workers(1)
        shop.stop_database()
        client.update_group("billing", max_attempts=3, processing_limit=2)  # finds the bad orders sooner
        hung = shop.hang_order()
        client.produce(distlog.Record(MALFORMED, key=customer(1)), distlog.Record(POISON, key=customer(2)), log="orders")
        shop.kill_leader()
        shop.wait("all orders are handled", lambda group: group.lag == 0, is_open=False)
        shop.redrive()
        verify(client, shop.orders, hung)


if __name__ == "__main__":
    main()
