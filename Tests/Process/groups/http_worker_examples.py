"""The workers of Examples/http-workers and one of the Python library share a group under faults.

The examples run unchanged. Their proxies lose responses, and kill or freeze a worker that gets a bad record.
Without --all, only JavaScript and shell take part, and no fault needs a lease to end.
"""
# ci:
# long: --all => frozen_leaders_are_passed, frozen_workers_lose_their_slots, records_that_hang_or_kill_are_given_up

import contextlib
import functools
import json
import pathlib
import signal
import socket
import sys
from collections.abc import Callable

import distlog
from harness import checks, clusters, servers
from harness.checks import HANG, equal, true, within
from harness.clients.logclient import Client
from harness.kafka import kafkas
from harness.security import passwords
from harness.workers import exampleworkers
from harness.workers.exampleworkers import KEYS, Worker
from harness.workers.workproxy import WorkProxy

check = checks.Checks()
IS_ALL = "--all" in sys.argv
LANGUAGES = exampleworkers.LANGUAGES if IS_ALL else ["javascript", "shell"]
SHORT_LEASE, LONG_LEASE = 3, 3000  # seconds
ROUNDS = range(2 if IS_ALL else 1)


class Shop:
    """A cluster with the group "billing", and the supervisor of its workers. HTTP workers are named after their languages."""

    def __init__(self, workspace: servers.Workspace, stack: contextlib.ExitStack) -> None:
        self.workspace = workspace
        self.commands = {language: exampleworkers.command(language, workspace) for language in LANGUAGES}
        self.cluster = kafkas.cluster(workspace, rules=exampleworkers.RULES, elections=True)
        leader, root = self.cluster.leader(), self.cluster.root
        passwords.Administrator(leader).create(exampleworkers.USER, exampleworkers.PASSWORD)
        for log in "orders", "invoices":
            Client(leader).create(log, content_type="application/json")
        self.client: distlog.Client = stack.enter_context(distlog.Client(
            self.cluster.addresses(), ca=root.ca, cert=root.certificate, key=root.key, timeout=HANG))
        limit = SHORT_LEASE if IS_ALL else LONG_LEASE  # for the Python worker
        self.client.create_group("billing", "orders", dead_letter_log="failed-orders", retry=0.05, session=limit,
                                 processing_limit=limit)
        self.orders: int = 0
        self.faults: pathlib.Path = workspace.path / "faults"
        self.workers: dict[str, Worker] = {}
        self.hanging: set[str] = set()
        self.proxies = {language: WorkProxy(self.cluster, seed, functools.partial(self._harm, language))
                        for seed, language in enumerate(LANGUAGES)}
        self.set_lease(LONG_LEASE)
        stack.callback(lambda: [worker.kill() for worker in self.workers.values()])

    def _harm(self, name: str, records: list[dict]) -> None:
        items = {exampleworkers.parsed(record)["item"] for record in records} if self.faults.exists() else ()
        if "kills" in items:
            self.workers[name].process.kill()
        elif "hangs" in items:
            self.hang(name)

    def hang(self, name: str) -> None:
        """The worker goes on when it is no member any more, and then sends its results."""
        self.workers[name].process.send_signal(signal.SIGSTOP)
        self.hanging.add(name)

    def set_lease(self, seconds: int) -> None:
        for proxy in self.proxies.values():
            proxy.added = {"lease": seconds, "max": 25}

    def lose_responses(self, share: float) -> None:
        for proxy in self.proxies.values():
            proxy.loss = share

    def order(self, count: int, **fields: str) -> None:
        records = [exampleworkers.order(self.orders + number, **fields) for number in range(count)]
        self.client.produce(*(distlog.Record(record.value, key=record.key) for record in records), log="orders")
        self.orders += count

    def wait(self, what: str, holds: Callable[[distlog.GroupInfo], object], is_open: bool = True) -> None:
        def step() -> object:
            hanging, group = set(self.hanging), self.client.describe_group("billing")
            for name in hanging - {each.name if each.name in LANGUAGES else "python" for each in group.members}:
                self.hanging.remove(name)
                self.workers[name].process.send_signal(signal.SIGCONT)
            for worker in self.workers.values():
                worker.supervise()
            if is_open and group.lag < 4 * len(KEYS):
                self.order(2 * len(KEYS))
            return holds(group)
        within(45, step, what)

    def await_each(self, count: str) -> None:
        before = {proxy: proxy.counts[count] for proxy in self.proxies.values()}
        self.wait(f"each worker has more {count}", lambda _: all(proxy.counts[count] > old for proxy, old in before.items()))

    def await_all_at_work(self) -> None:
        end = self.client.describe_log("invoices").offsets.stop
        self.await_each("accepted results")
        self.wait("Python writes an invoice", lambda _: any(b"python" in each for each in self.read("invoices", end)))

    def read(self, log: str, start: int = 0) -> list[bytes]:
        return [record.value for record in self.client.consume(log=log, start=start, stop="end", linearizable=True)]

    def drain(self) -> None:
        while lag := self.client.describe_group("billing").lag:
            self.wait("more orders are handled", lambda group: group.lag < lag, is_open=False)

    def audit(self, *redriven: int) -> None:
        self.drain()
        exampleworkers.audit(self.cluster.leader(), self.orders, redriven)


@check
def a_wrong_password_ends_each_worker_with_the_cause(shop: Shop) -> None:
    url = f"https://127.0.0.1:{shop.cluster.leader().http_port}"
    workers = [Worker(shop.workspace, [*words, "intruder", url], DISTLOG_PASSWORD="wrong") for words in shop.commands.values()]
    equal([worker.process.wait(HANG) for worker in workers], [1] * len(workers), "the list of exit codes")
    equal((shop.workspace.path / "workers.log").read_text().count('"status":401'), len(workers), "the number of reports")


@check
def each_worker_alone_finds_a_server_and_rejects_malformed_orders(shop: Shop) -> None:
    malformed = [b"{not JSON", b"null", b'"text"', b"[1]", b'{"quantity": "2"}']
    with socket.create_server(("127.0.0.1", 0)) as silent:
        ports = clusters.free_ports(1) + [silent.getsockname()[1]] * IS_ALL + [node.http_port for node in shop.cluster.nodes]
        urls = [f"https://127.0.0.1:{port}" for port in ports]
        for number, words in enumerate(shop.commands.values(), 1):
            # Only Kafka's port takes a value that is no JSON.
            shop.cluster.kcat("-P", "-t", "orders", "-k", KEYS[-1].decode(), text=b"\n".join(malformed))
            shop.order(3 * len(KEYS))
            # Under one name, each takes over from the one before.
            shop.workers["alone"] = Worker(shop.workspace, [*words, LANGUAGES[0], *urls])
            shop.audit()
            shop.workers.pop("alone").kill()
            equal(shop.read("failed-orders"), malformed * number, "the list of dead letters")
    shop.client.redrive_group("billing", discard=True)


@check
def each_worker_keeps_large_numbers_and_leaves_on_sigterm(shop: Shop) -> None:
    for language, proxy in shop.proxies.items():
        numbers, earlier = [2**53 + 1, -2**63 - 1, "9007199254740993"], shop.client.describe_log("invoices").offsets.stop
        orders = [{"item": 'ü \\" 1', "id": number, "quantity": 1} for number in numbers]
        shop.client.produce(*(distlog.Record(json.dumps(each, ensure_ascii=False), key=exampleworkers.UNCOUNTED)
                              for each in orders), log="orders")
        worker = shop.workers["alone"] = Worker(shop.workspace, [*shop.commands[language], LANGUAGES[0], *proxy.urls])
        harm, proxy.on_records = proxy.on_records, lambda records, worker=worker: records and worker.process.terminate()
        equal(worker.process.wait(HANG), 128 + signal.SIGTERM if language == "java" else 0, f"the exit code of {language}")
        proxy.on_records = harm
        del shop.workers["alone"]
        equal([json.loads(value)["order"] for value in shop.read("invoices", earlier)], numbers, f"the orders of {language}")
        equal(list(shop.client.describe_group("billing").members), [], f"the list of members after {language}")


@check
def each_worker_ends_on_sigterm_although_no_server_answers(shop: Shop) -> None:
    for language, command in shop.commands.items():
        with socket.create_server(("127.0.0.1", 0)) as listener:
            worker = Worker(shop.workspace, [*command, language, f"http://127.0.0.1:{listener.getsockname()[1]}"])
            listener.settimeout(HANG)
            listener.accept()[0].close()
            worker.process.terminate()
            listener.settimeout(0.1)

            def has_ended(listener: socket.socket = listener, worker: Worker = worker) -> bool:
                with contextlib.suppress(TimeoutError):
                    listener.accept()[0].close()
                return worker.process.poll() is not None

            within(HANG, has_ended, f"{language} ends")
            equal(worker.process.returncode, 128 + signal.SIGTERM if language == "java" else 1, f"the exit code of {language}")


@check
def after_a_413_each_worker_sends_fewer_results_and_fails_a_single_one(shop: Shop) -> None:
    shop.client.update_group("billing", max_attempts=1)
    for language, proxy in shop.proxies.items():
        proxy.body_limit, earlier = 8000, len(shop.read("failed-orders"))
        large = json.dumps({"id": "x" * proxy.body_limit, "item": "tea", "quantity": 1}).encode()
        shop.order(2)
        shop.client.produce(large, log="orders")
        shop.order(1)
        shop.workers["alone"] = Worker(shop.workspace, [*shop.commands[language], LANGUAGES[0], *proxy.urls])
        shop.audit()
        shop.workers.pop("alone").kill()
        equal(shop.read("failed-orders", earlier), [large], f"the list of dead letters of {language}")
        true(proxy.counts["large requests"] > 1, f"{language} has sent no batch that was too large")
        proxy.body_limit = None
    shop.client.redrive_group("billing", discard=True)
    shop.client.update_group("billing", max_attempts=None)


@check
def all_share_the_group_while_responses_are_lost(shop: Shop) -> None:
    for language, proxy in shop.proxies.items():
        shop.workers[language] = Worker(shop.workspace, [*shop.commands[language], language, *proxy.urls])
    shop.workers["python"] = Worker(shop.workspace, [sys.executable, "-m", "harness.programs.billing_program"],
                                    DISTLOG_SERVERS=shop.cluster.addresses())
    shop.await_all_at_work()
    shop.lose_responses(0.5)
    shop.await_each("lost responses to commits")
    shop.lose_responses(0.2 if IS_ALL else 0)  # during the later checks
    shop.audit()


@check
def killed_leaders_and_workers_are_replaced(shop: Shop) -> None:
    for _ in ROUNDS:
        leader = shop.cluster.leader()
        shop.order(10 * len(KEYS))
        leader.kill()
        shop.await_all_at_work()
        leader.start()
        shop.order(10 * len(KEYS))
        for language in LANGUAGES:
            shop.workers[language].kill()
        shop.await_all_at_work()
    shop.audit()


def frozen_leaders_are_passed(shop: Shop) -> None:
    for _ in ROUNDS:
        leader = shop.cluster.await_followers().leader()
        shop.order(10 * len(KEYS))
        leader.freeze()
        shop.await_all_at_work()
        leader.signal(signal.SIGCONT)  # it now has requests that were repeated elsewhere
        shop.await_all_at_work()
    shop.audit()


def frozen_workers_lose_their_slots(shop: Shop) -> None:
    shop.set_lease(SHORT_LEASE)
    for name in shop.workers:
        shop.await_all_at_work()
        shop.order(10 * len(KEYS))
        shop.hang(name)
        shop.wait(f"{name} has lost its slots", lambda _: not shop.hanging)
    shop.await_all_at_work()
    for worker in shop.workers.values():
        worker.kill()
    shop.await_all_at_work()
    shop.audit()
    true(all(proxy.counts["ended leases"] for proxy in shop.proxies.values()), "a worker has not learned that its lease ended")


def records_that_hang_or_kill_are_given_up(shop: Shop) -> None:
    shop.client.update_group("billing", max_attempts=3)
    shop.faults.touch()
    earlier, bad = len(shop.read("failed-orders")), []
    for item in "hangs", "kills":
        shop.order(len(KEYS) + 7)
        bad.append(shop.orders)
        shop.order(1, item=item)
    leader = shop.cluster.leader()
    shop.order(4 * len(KEYS))
    leader.kill()
    leader.start()
    shop.drain()
    equal(sorted(json.loads(value)["id"] for value in shop.read("failed-orders", earlier)), bad, "the list of dead letters")
    shop.faults.unlink()
    shop.client.redrive_group("billing")
    shop.audit(*bad)


def stop(shop: Shop) -> None:
    """Each check builds on those before it."""
    print((shop.workspace.path / "workers.log").read_text()[-3000:], file=sys.stderr)
    sys.exit(shop.cluster.client("group", "show", "billing").decode())


if __name__ == "__main__":
    if IS_ALL:
        for function in frozen_leaders_are_passed, frozen_workers_lose_their_slots, records_that_hang_or_kill_are_given_up:
            check(function)
    checks.give_up_after(400)
    with servers.Workspace() as workspace, contextlib.ExitStack() as stack:
        sys.exit(check.run(Shop(workspace, stack), renew=stop))
