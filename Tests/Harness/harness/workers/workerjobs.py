"""A group with its logs, and the test's end of the workers of scriptedworkers.py."""

import itertools
import json
import multiprocessing
import os
import pathlib
import signal
import socket
import subprocess
import sys
import threading
import types
import unittest.mock

import grpc

import distlog
from harness import servers
from harness.checks import equal, true, within
from harness.clients import web
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb, log_pb2_grpc as rpc
from harness.workers import scriptedworkers

_numbers = itertools.count()
# Importing gRPC would take most of a worker's time, so the workers are forks of a process that has done it.
_forks = multiprocessing.get_context("forkserver")
_forks.set_forkserver_preload([pathlib.Path(sys.argv[0]).stem])


class Call(list):
    """The records that a handler has."""

    def __init__(self, worker, number, records):
        super().__init__(types.SimpleNamespace(**record) for record in records)
        self.worker, self.number = worker, number
        self.offsets = [record.offset for record in self]

    def answer(self, decide):
        self.worker.send(call=self.number, results=[decide(record) for record in self])


class Worker:
    """`kind` is a function of scriptedworkers.py, or the name of a program. The event `called` is set at each call."""

    def __init__(self, kind, setup, called):
        self._called = called
        self.calls, self.notes, self.end, self._taken = [], [], None, 0
        self._connection, theirs = socket.socketpair()
        with theirs:
            if callable(kind):
                self._process = _forks.Process(target=kind, args=(theirs, setup))
                with unittest.mock.patch.dict(os.environ, PYTHONPATH=os.pathsep.join(sys.path)):
                    self._process.start()
            else:
                self._process = subprocess.Popen([servers.program(kind), json.dumps(setup)], stdin=theirs, stdout=theirs)
        self._listener = threading.Thread(target=self._listen, daemon=True)
        self._listener.start()

    def _listen(self):
        try:
            for line in map(json.loads, self._connection.makefile()):
                if "call" in line:
                    self.calls.append(Call(self, line["call"], line["records"]))
                    self._called.set()
                self.notes += [line["note"]] if "note" in line else []
                self.end = line.get("end", self.end)
        except ConnectionError:  # it was killed with a line unread
            pass

    def send(self, **fields):
        self._connection.sendall(json.dumps(fields).encode() + b"\n")

    def poll(self):
        """The next call of its handler, if there is one."""
        if self._taken < len(self.calls):
            self._taken += 1
            return self.calls[self._taken - 1]
        true(not self.end, f"the worker has ended with {self.end}")

    def take(self):
        return within(0, self.poll, "the handler is called")

    def says(self, *words):
        """Waits for a line of its log with one of these."""
        within(0, lambda: any(word in note for word in words for note in self.notes), f"the worker says {words}")

    def ending(self):
        return within(0, lambda: self.end is not None and [self.end], "the worker ends")[0]

    def stop(self):
        """Does not wait."""
        self.send()

    def signal(self, number):
        os.kill(self._process.pid, number)

    def kill(self):
        self._process.kill()
        (self._process.wait if isinstance(self._process, subprocess.Popen) else self._process.join)()
        self._listener.join()
        self._connection.close()


class Job:
    """The source and the group `name`, and the logs `out` and `dead`, for workers of one kind. Use it with `with`."""

    def __init__(self, server, client, kind, batch):
        self.server, self.client, self.batch = server, client, batch
        self.kind = {"python": scriptedworkers.in_python, "http": scriptedworkers.over_http}.get(kind, kind)
        self.name = f"job{next(_numbers)}"
        self.out, self.dead, self.workers = f"out-{self.name}", f"dead-{self.name}", []
        self._called = threading.Event()

    def __enter__(self):
        for log in self.name, self.out:
            self.client.create_log(log)
        return self

    def __exit__(self, *_):
        for worker in self.workers:
            worker.kill()

    def create(self, keys="", logs=None, **settings):
        """No timer of the group ends by itself, but the pause after a failure."""
        self.client.create_group(self.name, logs or self.name, **{
            "slots": 1, "session": 3600, "processing_limit": 3600, "retry": 0.001, "dead_letter_log": self.dead, **settings})
        if keys:
            self.add(keys)

    def add(self, keys, log=None):
        """Each record's value is its key. Those with an empty key are spread by offset."""
        self.client.produce(*(distlog.Record(key, key=key) for key in keys), log=log or self.name)

    def start(self, who="root", logs=None, lease=None):
        """`lease` is for a worker over HTTP, which then extends it. The libraries always send heartbeats."""
        own = self.server.workspace.certificate(who)
        self.workers.append(Worker(self.kind, {
            "server": self.server.address, "http": web.port(self.server), "ca": own.ca, "cert": own.certificate, "key": own.key,
            "group": self.name, "logs": logs or [self.name], "batch": self.batch, "lease": lease}, self._called))
        return self.workers[-1]

    def copy(self, record, **failure):
        """The result that writes the record's offset to `out`."""
        return {"outputs": [{"log": self.out, "value": str(record.offset)}], **failure}

    def serve(self, until, decide=None, workers=None):
        """Answers the handlers' calls until `until()` is true."""
        def step():
            # `until` costs a request, so it is not asked after each record.
            for _ in range(20):
                self._called.clear()
                for worker in workers or self.workers:
                    while call := worker.poll():
                        call.answer(decide or self.copy)
                if not self._called.wait(0.03):
                    break
            return until()
        return within(0, step, "the scenario goes on")

    def finish(self, decide=None, workers=None):
        """Answers until the group has no lag. Returns the outputs."""
        self.serve(lambda: not self.show().lag, decide, workers)
        return self.outputs()

    def expire(self):
        """Ends the session of the only member, which is dead or frozen."""
        [member] = self.show().members
        request = pb.HeartbeatGroupRequest(group=self.name, member_id=member.member_id, session_ms=100)
        try:
            rpc.GroupsStub(Client(self.server).channel).HeartbeatGroup(request, timeout=600)
        except grpc.RpcError as error:
            equal(error.code(), grpc.StatusCode.FAILED_PRECONDITION, "the status, if the session has ended before the response")
        within(0, lambda: not self.show().members, "the session ends")

    def crash(self, worker):
        self.workers.remove(worker)
        worker.kill()
        self.expire()

    def freeze(self, worker):
        worker.signal(signal.SIGSTOP)
        self.expire()

    def show(self):
        return self.client.describe_group(self.name)

    def shares(self):
        return sorted(member.slots for member in self.show().members)

    def handed(self):
        """The offsets of each call of a handler."""
        return [call.offsets for worker in self.workers for call in worker.calls]

    def attempts(self, offset):
        return [each.attempt for worker in self.workers for call in worker.calls for each in call if each.offset == offset]

    def outputs(self):
        return [int(record.value) for record in self.client.consume(log=self.out, stop="end")]

    def letters(self):
        """The headers of each dead letter."""
        return [{name.removeprefix("distlog-"): value.decode() for name, value in record.headers}
                for record in self.client.consume(log=self.dead, stop="end")]
