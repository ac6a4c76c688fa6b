"""The Python client with many logs, and its calls that manage logs and servers.

    python_calls.py [CHECK ...]
"""

import asyncio
import concurrent.futures
import datetime
import functools
import inspect
import os
import sys
import unittest.mock

import distlog
from distlog import Append, DistlogError, Record
from opentelemetry import trace
from opentelemetry.sdk.trace import TracerProvider
from harness import checks, clusters
from harness.checks import equal, true, within
from harness.clients.pythonlibrary import connect, raises, values
from harness.links.slowlink import SlowLink
from harness.operations import sites
from harness.security import issuers

check = checks.Checks()


@check
def both_clients_have_the_same_methods_and_arguments(*_):
    def methods(kind):
        return {name: set(inspect.signature(function).parameters) for name, function in inspect.getmembers(kind)
                if name == "__init__" or not name.startswith("_")}
    blocking = methods(distlog.Client)
    for name, options in (("__init__", distlog.blocking.ClientOptions), ("commit", distlog.blocking.CommitOptions)):
        blocking[name] = blocking[name] - {"options"} | set(options.__annotations__)
    equal(blocking, methods(distlog.aio.Client))


@check
def fifty_logs_share_one_connection(_, client):
    client.produce("connects")
    before, names = len(os.listdir("/proc/self/fd")), [f"many-{number:02}" for number in range(50)]
    producers = [client.producer(log=client.create_log(name).name) for name in names]
    for name, producer in zip(names, producers, strict=True):
        producer.send(name)
    readers = [client.consume(log=name, cursor="same") for name in names]
    equal([(record.log, record.value.decode()) for record in map(next, readers)], [(name, name) for name in names])
    true(len(os.listdir("/proc/self/fd")) <= before, "no more descriptors")
    for part in producers + readers:
        part.close()
    equal(values(client, names[1], cursor="same"), [names[1]])
    client.commit("same", 1, log=names[2])
    client.delete_cursor("same", log=names[3])
    equal([[cursor.next_offset for cursor in client.cursors(log=name)] for name in names[:4]], [[0], [1], [1], []])
    equal([cursor.log for cursor in client.cursors(log="many-*")], names[:3] + names[4:])
    equal((client.cursor("same"), [log.name for log in client.logs("many-")]), (None, names))


@check
def logs_are_managed(_, client):
    expiry = datetime.datetime.fromtimestamp(4e9, datetime.timezone.utc)
    log = client.create_log("kept", retention_seconds=3600.5, labels={"a": "1", "b": "2"}, content_type="a/b", expires=expiry)
    equal((log.retention_seconds, log.retention_bytes, log.content_type, log.expires), (3600.5, None, "a/b", 4 * 10**18))
    raises(DistlogError, lambda: client.create_log("kept"), "LOG_EXISTS")
    equal(client.create_log("kept", if_not_exists=True).instance_id, log.instance_id)
    same = {"retention_seconds": 3600.5, "retention_bytes": None, "labels": {"a": "1"}, "expires": expiry, "read_only": False}
    equal(client.create_log("kept", if_not_exists=True, **same).instance_id, log.instance_id)
    for name, other in {"retention_seconds": 60, "labels": {"a": "2"}, "expires": None, "compact": True, "partitions": 2}.items():
        raises(DistlogError, lambda given={name: other}: client.create_log("kept", if_not_exists=True, **given), "LOG_EXISTS")
    client.produce(*"abc", log="kept")
    equal(client.truncate_log("kept", before=1).offsets, range(1, 3))
    client.update_log("kept", retention_seconds=None, retention_records=9, expires=None, labels={"a": ""}, read_only=True)
    log = client.describe_log("kept")
    equal((log.retention_seconds, log.retention_records, log.expires, log.labels), (None, 9, None, {"b": "2"}))
    raises(DistlogError, lambda: client.produce("d", log="kept"), "LOG_READ_ONLY")
    equal((client.close_log("kept").is_closed, values(client, "kept", stop=None)), (True, ["b", "c"]))
    batch = next(client.batches(log="kept"))
    client.delete_log("kept")
    client.create_log("kept")
    raises(DistlogError, lambda: values(client, "kept", 0, log_id=batch.log_id), "LOG_NOT_FOUND")


@check
def a_record_is_not_taken_for_the_name_of_its_log(server, client):
    client.create_log("orders")
    end = client.offset("latest")
    for second in "x", Record(b"x", b"k"):
        raises(ValueError, lambda second=second: client.produce("orders", second), 'produce(record, log="orders")')
    client.produce("orders")
    client.produce("orders", "1", log="default")
    raises(ValueError, lambda: client.produce("ordrs", "2"), "several values need `log`")
    client.produce("no name", "2")
    with connect(server, log="default") as named:
        named.produce("orders", "3")
    equal(values(client, "default", end), ["orders", "orders", "1", "no name", "2", "orders", "3"])
    equal(values(client, "orders"), [])


@check
def a_value_of_none_deletes_its_key(_, client):
    client.create_log("nulls")
    client.produce(Record(b"1", b"k"), Record(None, b"k", {"h": None}), log="nulls")
    last = next(client.consume(1, log="nulls"))
    equal((client.latest("k", log="nulls"), last.is_tombstone, last.headers[0][1] is distlog.NULL), (None, True, True))


@check
def a_read_of_a_prefix_fails_if_it_misses_records(_, client):
    for name in "miss-a", "miss-b":
        client.create_log(name)
    start = next(client.batches("latest", logs="miss-*")).position
    for name in "miss-a", "miss-b":
        client.produce(name, log=name)
    client.delete_log("miss-a")

    def read(found, **options):
        found.extend(record.value for record in client.consume(logs="miss-*", position=start, **options))
        return found
    before_end, following, gaps = [], [], []
    raises(DistlogError, lambda: read(before_end, stop="end"), "OFFSET_TRUNCATED: the read misses some records of miss-a")
    raises(DistlogError, lambda: read(following), "LOG_DELETED")
    equal((before_end, following), ([b"miss-b"], []))
    equal([read([], stop="end", on_lost="skip"), read([], stop="end", on_gap=gaps.append)], [[b"miss-b"]] * 2)
    equal(gaps, [distlog.Gap("miss-a", "LOG_DELETED", True)])


@check
def doubtful_variables_and_contexts_are_refused(server, _):
    root, contexts = server.workspace.certificate("root"), server.workspace.path / "config" / "distlog" / "contexts"
    contexts.mkdir(parents=True)
    for content, variables, text in [("", {"DISTLOG_SERVER": server.address}, "rename it to DISTLOG_SERVERS"),
                                     ("", {"DISTLOG_LOGS": "orders"}, "rename it to DISTLOG_LOG"),
                                     ("LOG=a", {"DISTLOG_SERVERS": server.address}, "has no SERVERS"),
                                     ("LOG=a\r\nLOG=a\r\nLOG=b", {}, "c:3 sets LOG a second time"),
                                     (f"# eu\nSERVER={server.address}", {}, "c:2 is not a setting")]:
        (contexts / "c").write_text(content)
        with unittest.mock.patch.dict(os.environ, variables, XDG_CONFIG_HOME=str(contexts.parents[1]), DISTLOG_CONTEXT="c"):
            raises(ValueError, lambda: distlog.Client(ca=root.ca), text)
    with unittest.mock.patch.dict(os.environ, DISTLOG_SERVER=server.address, DISTLOG_LOG_LEVEL="info"), connect(server) as own:
        equal(len(own.servers()), 1, "servers, with a variable that the application passes itself")
    with unittest.mock.patch.dict(os.environ, grpc_proxy="socks5://alice:s3cret@localhost:1", no_grpc_proxy=""):
        with connect(server) as proxied:
            true("s3cret" not in str(raises(ValueError, proxied.servers, "is not http://host:port")), "the password is hidden")


@check
def wrong_arguments_are_named(server, client):
    raises(ValueError, lambda: connect(server, log=""), "empty")
    raises(ValueError, lambda: client.delete_cursor("c", log=""), "empty")
    raises(ValueError, lambda: client.truncate_log(None, before=1), "empty")
    raises(TypeError, lambda: client.update_log("default", read_only="off"), "True or False")
    raises(ValueError, lambda: client.create_log("wrong", expires=datetime.datetime(2100, 1, 1)), "has no zone")
    raises(ValueError, lambda: next(client.consume(datetime.datetime(2020, 1, 1))), "has no zone")
    raises(ValueError, lambda: client.truncate_log("", before=1), "empty")
    raises(ValueError, lambda: client.produce("a", log=""), "empty")
    raises(ValueError, lambda: client.update_log("default", retention_bytes=0), "more than 0")
    raises(TypeError, lambda: client.create_log("wrong", retention=1), "retention_bytes")
    raises(TypeError, lambda: Append("default", "text"), "list")
    raises(ValueError, lambda: next(client.consume(logs=[])), "missing")
    raises(ValueError, lambda: next(client.consume(logs="a*", cursor="c")), "cursor")
    raises(ValueError, lambda: next(client.consume(3, logs="a*")), "starts at")


@check
def conditional_and_atomic_appends_happen_once_or_not_at_all(server, client):
    for name in ("left", "right"):
        client.create_log(name)
    link = SlowLink(server)
    with connect(server, link) as lossy, concurrent.futures.ThreadPoolExecutor() as pool:
        error = raises(DistlogError, lambda: lossy.produce("no", log="left", expected_offset=1), "OFFSET_MISMATCH")
        equal((error.metadata["next"], error.is_outcome_unknown), ("0", False))
        equal(lossy.produce("a", log="left", expected_offset=0), 0)
        raises(DistlogError, lambda: lossy.produce_all(Append("right", ["no"]), Append("left", ["no"], 0)), "OFFSET_MISMATCH")
        link.drops_responses = True
        offsets = pool.submit(lossy.produce_all, Append("right", ["x", "y"], 0), Append("left", ["b"], 1))
        within(20, lambda: values(client, "right"), "the request has arrived")
        link.drops_responses = False
        equal((offsets.result(), lossy.produce("c", log="left")), ([0, 1], 2))
    equal((values(client, "left"), values(client, "right")), (["a", "b", "c"], ["x", "y"]))


@check
def several_logs_are_read_in_one_order_across_a_restart(server, client):
    written, gaps = [(f"shop-{number % 3}", b"%d" % number) for number in range(9)], []
    start = next(client.batches("latest", logs="shop-*")).position
    reader = client.consume(logs=["shop-*"], position=start, on_gap=gaps.append)
    for number, (log, value) in enumerate(written):
        client.create_log(log, if_not_exists=True)
        client.produce(value, log=log)
        record = next(reader)
        equal((record.log, record.value), (log, value))
        if number == 4:
            server.kill()
            server.start()

    async def read():
        async with connect(server, kind=distlog.aio.Client) as other:
            batches = [batch async for batch in other.batches(logs="shop-0,shop-1,shop-2", stop="end") if batch]
            return [(each.log, each.value) async for each in other.consume(logs="s*", position=batches[3].position, stop="end")]
    equal(asyncio.run(read()), written[4:])
    client.delete_log("shop-1")
    client.produce("last", log="shop-0")
    equal((next(reader).value, gaps), (b"last", [distlog.Gap("shop-1", "LOG_DELETED", False)]))


@check
def a_timestamp_in_another_unit_is_refused(_, client):
    client.create_log("units")
    seconds = 1_700_000_000
    with client.producer(log="units") as producer:
        for timestamp, unit in ((seconds, "seconds"), (seconds + 0.5, "seconds"), (seconds * 1000, "milliseconds"),
                                (seconds * 10**6, "microseconds")):
            for write in producer.send, functools.partial(client.produce, log="units"):
                raises(ValueError, functools.partial(write, Record(b"", timestamp=timestamp)),
                       f"looks like {unit}: write `time.time_ns()`")
    client.produce(Record(b"", timestamp=seconds * 10**9), Record(b"as it was read", timestamp=seconds, offset=7), log="units")
    equal([record.timestamp for record in client.consume(log="units", stop="end")], [seconds * 10**9, seconds])


@check
def reads_start_and_stop_anywhere(_, client):
    client.create_log("timed")
    start = 1_700_000_000
    client.produce(*(Record(b"%d" % second, timestamp=(start + second) * 10**9) for second in range(1, 6)), log="timed")
    at = [datetime.datetime.fromtimestamp(start + second, datetime.timezone.utc) for second in range(6)]
    equal((values(client, "timed", at[2], at[4]), client.offset(at[3], log="timed")), (["2", "3"], 2))
    equal(values(client, "timed", distlog.Tail(2), linearizable=True), ["4", "5"])
    equal([batch.next_offset for batch in client.batches(log="timed", stop="end", max_records=2)], [2, 4, 5])


@check
def a_named_producer_replaces_the_previous_one(_, client):
    client.create_log("named")
    old = client.producer(log="named", name="importer")
    with client.producer(log="named", name="importer") as new:
        old.send("old")
        raises(DistlogError, old.close, "PRODUCER_FENCED")
        new.send("new")
    equal(values(client, "named"), ["new"])


@check
def a_trace_goes_from_producer_to_consumer(server, client):
    trace.set_tracer_provider(TracerProvider())
    client.create_log("traced")
    with connect(server, log="traced", tracing=True) as traced, trace.get_tracer("test").start_as_current_span("order") as span:
        client.produce("without", log="traced")
        traced.produce("a")
        traced.producer().send("b")
    continues = []
    for record in client.consume(log="traced", stop="end"):
        with record.span():
            continues.append(trace.get_current_span().get_span_context().trace_id == span.get_span_context().trace_id)
    equal(continues, [False, True, True])


@check
def a_client_learns_its_identity_and_rights(server, client):
    key = issuers.Key("a")
    site = sites.Site(server.workspace, {"tls.clientAuth": "optional"}, name="node2")
    site.set({**issuers.CLAIMS, "auth.jwt.jwks": site.write("keys", issuers.key_set(key))})
    with distlog.Client(site.start().address, ca=server.workspace.certificate("root").ca, token=key.token()) as alice:
        equal((alice.who_am_i().subject, bool(alice.check_access("produce"))), ("token:alice", False))
    site.kill()
    true(client.check_access("produce", "any") and not client.check_access("produce", subject="nobody"), "only root may write")


@check
def a_backup_can_be_restored(server, client):
    offset = client.produce("saved")
    file = server.write("backup", b"".join(client.backup()))
    copy = server.workspace.server(data="restored")
    sites.run("distlogd", "restore", "--data", copy.data, file)
    with connect(copy.start()) as restored:
        equal(values(restored, "default", offset), ["saved"])
        equal(restored.checksum(range(offset + 1)), client.checksum(range(offset + 1)))
    copy.kill()


@check
def servers_are_managed_and_watched(*_):
    with clusters.servers.Workspace() as workspace:
        cluster = clusters.Cluster(workspace, 1, 1, flags=clusters.CALM).start()
        with connect(cluster.leader()) as client:
            lists = client.watch_servers()
            equal([server.id for server in next(lists)], ["node1"])
            second = cluster.another()
            second.start()
            client.add_server(second.id, second.address)
            next(found for found in lists if len(found) == 2 and not found[1].is_learner)
            client.transfer_leadership(second.id)
            next(found for found in lists if found[1].is_leader)
            status = client.cluster_status()
            equal(sorted(replica.server_id for replica in status.replicas), ["node1", "node2"])
            equal(client.finish_upgrade().feature_level, status.feature_level)
            raises(DistlogError, lambda: client.promote_server("node9"), "node9")
            equal([server.id for server in client.remove_server("node1")], ["node2"])


@check
def a_read_to_the_end_fails_at_a_server_without_a_leader(*_):
    with clusters.servers.Workspace() as workspace:
        cluster = clusters.Cluster(workspace, 2, 2, 2).start_without_timeouts()
        leader = cluster.leader()
        with connect(leader) as client:
            client.produce("a")
        leader.kill()
        with connect(cluster.up()[0], timeout=0.5) as client:
            for source in {"log": "default"}, {"logs": "d*"}:
                error = raises(DistlogError, lambda source=source: list(client.consume(stop="end", **source)))
                true(distlog.resolver.cluster.is_temporary(error), error)


def main():
    checks.give_up_after(400)
    with clusters.servers.Workspace() as workspace:
        server = sites.Site(workspace).start()
        with connect(server) as client:
            return check.run(server, client, only=sys.argv[1:])


if __name__ == "__main__":
    sys.exit(main())
