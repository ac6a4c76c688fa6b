"""Workers whose handler asks a test what to do, in Python and over HTTP. Tests/Support/ScriptedWorker is the one in Swift.

Each is a process that exchanges lines of JSON with the test:

    worker: {"call": 0, "records": [...]}    its handler has got a record, or a batch
    test:   {"call": 0, "results": [...]}    one for each record, as in docs/http-workers.md, but without `id`
    test:   {}                               it is to stop
    worker: {"note": "..."}                  a line for its log
    worker: {"end": {...}}                   it has ended; after an error, with `reason`, `text` and the metadata

The libraries' workers also produce the outputs of a result that is a failure. They raise it, or in a batch call its method.
"""

import contextlib
import datetime
import http.client
import json
import logging
import os
import queue
import threading
import time
import types

import distlog
from harness.clients import web


class Script:
    """The worker's end of the conversation."""

    def __init__(self, connection, stop):
        self._connection, self._answers, self._lock = connection, [], threading.Lock()
        threading.Thread(target=self._listen, args=[stop], daemon=True).start()

    def say(self, **fields):
        with self._lock:
            self._connection.sendall(json.dumps(fields).encode() + b"\n")

    def ask(self, records):
        """Returns the queue that gets the results."""
        self._answers.append(answer := queue.SimpleQueue())
        self.say(call=self._answers.index(answer), records=records)
        return answer

    def _listen(self, stop):
        with contextlib.suppress(ConnectionError):
            for answer in map(json.loads, self._connection.makefile()):
                if answer:
                    self._answers[answer["call"]].put(answer["results"])
                else:
                    stop()
        os._exit(1)


def in_python(connection, setup):
    def ask(works):
        return script.ask([{
            "log": work.log, "offset": work.offset, "key": work.key.decode(), "value": work.value.decode(),
            "seconds": work.timestamp // 10**9, "headers": [[name, value.decode()] for name, value in work.headers],
            "slot": work.slot, "epoch": work.epoch, "attempt": work.attempt} for work in works]).get()

    def produce(work, result):
        for each in result.get("outputs", ()):
            record = distlog.Record(each["value"], key=each.get("key", ""))
            work.produce(each["log"], record, partitioner=each.get("partitioner"))

    def handle(work):
        [result] = ask([work])
        produce(work, result)
        for name, kind in ("retryAfter", distlog.RetryAfter), ("reject", distlog.NeverRetry), ("error", Exception):
            if name in result:
                raise kind(result[name])

    def handle_batch(works):
        for work, result in zip(works, ask(works), strict=True):
            produce(work, result)
            for name, method in ("retryAfter", work.retry_after), ("reject", work.reject), ("error", work.fail):
                if name in result:
                    method(result[name])

    client = distlog.Client(setup["server"], ca=setup["ca"], cert=setup["cert"], key=setup["key"], timeout=3600)
    member = client.group(setup["group"], setup["logs"], on_lost="skip")
    script, notes = Script(connection, member.stop), logging.Handler()
    notes.emit = lambda line: script.say(note=line.getMessage())
    logging.getLogger("distlog").addHandler(notes)
    try:
        if setup["batch"]:
            member.run_batches(handle_batch, max_records=setup["batch"], max_abandoned=16)
        else:
            member.run(handle, max_abandoned=16)
        script.say(end={})
    except distlog.DistlogError as error:
        script.say(end={**error.metadata, "reason": error.reason, "text": str(error)})


def over_http(connection, setup):
    """With a `lease` in its setup, it extends that while its handler runs."""
    is_stopping = threading.Event()
    script = Script(connection, is_stopping.set)
    tls = web.context(types.SimpleNamespace(ca=setup["ca"], certificate=setup["cert"], key=setup["key"]))
    link = http.client.HTTPSConnection("localhost", setup["http"], context=tls)

    def send(**fields):
        body = json.dumps({"worker": f"w{os.getpid()}", "logs": setup["logs"], "max": setup["batch"] or 1, "wait": 0.2,
                           "lease": setup["lease"] or 3000, "onLost": "skip", **fields})
        while True:
            try:
                link.request("POST", f"/v1/groups/{setup['group']}/work", body)
                answer = web.Answer(link.getresponse())
                if answer.status < 500:
                    break
            except (OSError, http.client.HTTPException):
                link.close()
            time.sleep(0.1)
        found = answer.json()
        if answer.status != 200:
            script.say(end={**found.get("metadata", {}), "reason": found["reason"], "text": found["detail"]})
            raise SystemExit
        for note in found["notes"]:
            script.say(note=note)
        return found

    def handle(receipt, records):
        """Returns the fields of the next request."""
        answer = script.ask([{
            "log": each["log"], "offset": each["offset"], "key": each.get("key", {"value": ""})["value"], "value": each["value"],
            "seconds": int(datetime.datetime.fromisoformat(each["time"][:19] + "+00:00").timestamp()),
            "headers": [[header["name"], header["value"]] for header in each.get("headers", ())],
            "slot": each.get("slot"), "epoch": each.get("epoch"), "attempt": each["attempt"]} for each in records])
        while receipt:
            try:
                results = answer.get(timeout=setup["lease"] and 0.1)
            except queue.Empty:
                receipt = send(receipt=receipt, extend=True)["receipt"]
                continue
            for result, record in zip(results, records, strict=True):
                if result.keys() - {"outputs"}:
                    result.pop("outputs", None)
                result["id"] = record["id"]
            return {"receipt": receipt, "results": results}
        return {}

    request = {}
    while not is_stopping.is_set():
        batch = send(**request)
        request = handle(batch["receipt"], batch["records"]) if batch["records"] else {"receipt": batch["receipt"]}
    send(**request, leave=True)
    script.say(end={})
