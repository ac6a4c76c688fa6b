"""No request can end a server: a client with all rights sends every field of every method at its limits to three real
servers. Then all servers are killed and started again.

    limits.py [name of a check...]
"""

# long:

import itertools
import random
import sys

from harness import checks, clusters, servers, testclock
from harness.checks import equal, true, within
from harness.clients import rawgrpc, shapes
from harness.clients.history import History
from harness.clients.stubs import log_pb2, log_pb2_grpc
from harness.kafka import kafkas, rawtransactions

OK, DEADLINE_EXCEEDED = 0, 4
SEED = 20261217
AT_ONCE = 50  # calls on one connection
MOST_MILLISECONDS = ((1 << 64) - 1) // 1_000_000
# These methods change the members, and only accept existing servers.
CHANGES = tuple(f"/log.v1.Cluster/{name}" for name in ("AddServer", "PromoteServer", "RemoveServer", "FinishUpgrade"))
# These need a bucket. bucket/commands.py calls them with one.
OF_BUCKET = tuple(f"/log.v1.Cluster/{name}" for name in ("VerifyBucket", "TakeOverBucket", "SaveBucket", "DiscardRestorePoint"))
NUMBERS = [0, 1, 255, 65_535, 65_536, *(sum for bits in (31, 32, 44, 53, 62, 63, 64) for sum in ((1 << bits) - 1, 1 << bits)),
           MOST_MILLISECONDS, MOST_MILLISECONDS + 1]
LENGTHS = [0, 1, 64, 65, 128, 129, 256, 257, 1 << 16, (1 << 16) + 1, 1 << 20, (1 << 20) + 1]
COUNTS = [64, 65, 10_000, 10_001]
NUMBER = itertools.count()
check = checks.Checks()


def values(field):
    """Values for a field, at the limits of its type and at those of this service."""
    if field.type in (field.TYPE_STRING, field.TYPE_BYTES):
        text = ["a" * length for length in LENGTHS] + ["default", "\0", "\u0301\u0316" * 500, "127.0.0.1:65536"]
        return text if field.type == field.TYPE_STRING else [value.encode() for value in text]
    if field.type == field.TYPE_BOOL:
        return [True]
    if field.type == field.TYPE_ENUM:
        return [*range(len(field.enum_type.values) + 1), -1, (1 << 31) - 1, -1 << 31]
    bits = 32 if field.cpp_type in (field.CPPTYPE_INT32, field.CPPTYPE_UINT32) else 64
    if field.cpp_type in (field.CPPTYPE_UINT32, field.CPPTYPE_UINT64):
        return [value for value in NUMBERS if value < 1 << bits]
    return [sign * value for value in NUMBERS if value < 1 << bits - 1 for sign in (1, -1)] + [-1 << bits - 1]


def is_map(field):
    return field.message_type is not None and field.message_type.GetOptions().map_entry


def set_field(message, path, value):
    """Sets the field at the end of a path. Repeated fields on the path get a new element."""
    for field in path[:-1]:
        if is_map(field):
            return getattr(message, field.name).update({value: "v"} if path[-1].name == "key" else {"k": value})
        if field.name in ("grant", "revoke"):
            return setattr(getattr(message, field.name).add(subject="user:a", object="a", action="read"), path[-1].name, value)
        if field.name == "progress":  # a second element would name the same slot
            return setattr(message.progress[0], path[-1].name, value)
        message = getattr(message, field.name).add() if field.is_repeated else getattr(message, field.name)
    field = path[-1]
    if field.is_repeated:
        getattr(message, field.name).append(value)
    else:
        setattr(message, field.name, value)


def valid_request(path, end, member):
    """A valid request. `end` is the log's next offset, `member` the result of `join` or `take_job`."""
    found = shapes.new_request(path)
    method = path.rpartition("/")[2]
    if method in ("Produce", "ProduceStream"):
        found.record.value = b"limits"
    elif method == "ProduceAll":
        found.requests.add(log="a" * 64).record.value = b"limits"
    elif method == "CreateLog":
        found.name = f"limits-{next(NUMBER)}"
    elif method in ("CreateGroup", "JoinGroup"):
        found.group = f"limits-{next(NUMBER)}"
        found.config.logs.append("default")
    elif "Groups/" in path and method != "ListGroups":
        found.group, joined = member
        if hasattr(found, "member_id"):
            found.member_id = joined.member_id
        if method == "CommitGroup":
            found.progress.add(epoch=joined.slots[0].epoch, to_position=1)
        elif method in ("ReadGroup", "ReadRedriven"):
            found.slots.append(0)
            found.positions.append(0)
    elif method == "CreateQueue":
        found.queue = f"limits-{next(NUMBER)}"
    elif "Queues/" in path and method != "ListQueues":
        found.queue, receipt = member
        if method == "WorkQueue":
            found.worker, found.receipt = "w", receipt
        elif method == "ListJobs":
            found.state = log_pb2.JOB_RUNNING
        elif method == "ChangeJobs":
            found.all, found.action = True, log_pb2.JOB_RETRY
        elif method == "RedriveJobs":
            found.all = next(NUMBER) % 2 == 0
        elif method == "SetSchedule":
            found.schedule.name, found.schedule.cron = "a", "@yearly"
        elif method in ("DeleteSchedule", "RunSchedule"):
            found.name = "a"
    elif method == "ConsumeStream":
        found.start, found.stop = log_pb2.START_TAIL, log_pb2.STOP_END
    elif method == "Consume":
        found.start, found.wait_ms = log_pb2.START_EARLIEST, 1
    elif method == "TruncateLog":
        found.name, found.before_offset = "default", end // 2
    elif method == "Erase":
        found.log, found.keys[:] = "limits-*", [b"limits"]
    elif method == "UpdateLog":
        found.name = "default"
    elif method == "DeleteCursor":
        found.log = "default"
    elif method == "GetLatest":
        found.key = b"limits"
    elif method == "Checksum":
        found.from_offset = end
    elif method in ("CreateUser", "RotatePassword"):  # the user "a" is among those that CreateUser has made
        found.name, found.password = "a", "limits"
    elif method == "ChangeRules":
        found.grant.add(subject="user:a", object="a", action="read")
    elif method == "CheckAccess":
        found.object, found.action = "default", "produce"
    elif method == "ServerReflectionInfo":
        found.list_services = ""
    return found


def requests(path, end, member, rng):
    """Requests with one field at each of its limits, with too many repeated fields, and with several
    fields at their limits."""
    fields = list(shapes.paths(shapes.METHODS[path].input_type))
    leaves = [each for each in fields if not each[-1].message_type]
    if not leaves or path.endswith(("/Backup", "/DescribeQueue")):
        yield "no field", valid_request(path, end, member)
    for leaf in leaves:
        for value in values(leaf[-1]):
            request = valid_request(path, end, member)
            if leaf[0].name == "records":
                request.ClearField("record")
            set_field(request, leaf, value)
            yield shapes.name(leaf), request
    for repeated in fields:
        if repeated[-1].is_repeated and len(repeated) < 3:
            for count in COUNTS:
                request = valid_request(path, end, member)
                if repeated[0].name == "records":
                    request.ClearField("record")
                holder = request
                for field in repeated[:-1]:
                    holder = getattr(holder, field.name).add() if field.is_repeated else getattr(holder, field.name)
                for number in range(count):
                    if is_map(repeated[-1]):
                        getattr(holder, repeated[-1].name)[f"l{number}"] = "v"
                    elif repeated[-1].message_type:
                        element = getattr(holder, repeated[-1].name).add()
                        if repeated[-1].name == "headers":
                            element.name = "n"
                    else:
                        by_type = {repeated[-1].TYPE_STRING: "default", repeated[-1].TYPE_BYTES: b"%d" % number}
                        getattr(holder, repeated[-1].name).append(by_type.get(repeated[-1].type, number))
                yield f"{shapes.name(repeated)} {count} times", request
    for _ in range(30 if leaves else 0):
        request = valid_request(path, end, member)
        chosen = rng.sample(leaves, min(len(leaves), rng.randint(2, 5)))
        for leaf in chosen:
            set_field(request, leaf, rng.choice([value for value in values(leaf[-1]) if isinstance(value, int) or len(value) < 300]))
        yield " and ".join(map(shapes.name, chosen)), request


@testclock.idle_time()
def call_all(cluster, node, path, cases):
    """Sends all requests. Returns how often each status occurred, and the names of the accepted cases."""
    statuses, accepted = {}, set()
    cases = list(cases)
    # Most methods can be asked to wait. Of these, only few requests succeed, so no deadline may end them.
    deadline = "50S" if path.endswith(("/SkipGroupRecord", "/DeleteGroup")) or "Users/" in path else "1S"
    for start in range(0, len(cases), AT_ONCE):
        with rawgrpc.Connection(node.address, cluster.root, window=8 << 20, timeout=60) as connection:
            connection.update_window(0, 1 << 30)
            streams = [(name, connection.start(path, request.SerializeToString(), True, ("grpc-timeout", deadline)))
                       for name, request in cases[start:start + AT_ONCE]]
            for name, stream in streams:
                reply = connection.reply(stream)
                statuses[reply.status] = statuses.get(reply.status, 0) + 1
                # A stream without an end gets its first response at once, and ends at its deadline.
                if reply.status == OK or reply.status == DEADLINE_EXCEEDED and reply.messages:
                    accepted.add(name)
    return statuses, accepted


def check_all_running(cluster, what):
    ended = [node for node in cluster.nodes if not node.is_up()]
    true(not ended, f"ended by {what}: {[(node.id, node.process.poll(), node.log()[-600:]) for node in ended]}")


def check_write_and_reads(cluster, name):
    """Writes a record at the leader, and reads it from every server."""
    producer = clusters.Producer(cluster, name, History())
    offset = producer.produce(within=30).offset
    producer.close()
    for node in cluster.nodes:
        answer = node.call(lambda channel: log_pb2_grpc.LogStub(channel).Consume(
            log_pb2.ConsumeRequest(offset=offset, wait_ms=20_000), timeout=clusters.LONG))
        equal((answer.record.offset, answer.record.value[:len(name)]), (offset, name.encode()), f"record from {node.id}")


def join(node):
    """Joins a new group of one slot, whose log has a record. Returns its name and the assignment."""
    name = f"limits-{next(NUMBER)}"

    def calls(channel):
        log_pb2_grpc.LogsStub(channel).CreateLog(log_pb2.CreateLogRequest(name=name), timeout=clusters.LONG)
        log_pb2_grpc.LogStub(channel).Produce(log_pb2.ProduceRequest(log=name, record={"value": b"x"}), timeout=clusters.LONG)
        request = log_pb2.JoinGroupRequest(group=name, config={"logs": [name], "slots": 1, "session_ms": 3_600_000})
        return log_pb2_grpc.GroupsStub(channel).JoinGroup(request, timeout=clusters.LONG)
    return name, node.call(calls)


def take_job(node):
    """Takes the first job of a new queue. Returns its name and the receipt."""
    name = f"limits-{next(NUMBER)}"

    def calls(channel):
        queues = log_pb2_grpc.QueuesStub(channel)
        queues.CreateQueue(log_pb2.CreateQueueRequest(queue=name), timeout=clusters.LONG)
        log_pb2_grpc.LogStub(channel).Produce(log_pb2.ProduceRequest(log=name, record={"value": b"x"}), timeout=clusters.LONG)
        return queues.WorkQueue(log_pb2.WorkQueueRequest(queue=name, worker="w"), timeout=clusters.LONG).receipt
    return name, node.call(calls)


def end_of(node):
    return node.call(lambda channel: log_pb2_grpc.LogsStub(channel).DescribeLog(
        log_pb2.DescribeLogRequest(), timeout=clusters.LONG)).end_offset


@check
def no_field_at_its_limits_crashes_a_server(cluster):
    rng, never, count = random.Random(SEED), [], 0
    for path in shapes.METHODS:
        accepted = set()
        leader = cluster.leader()
        follower = next(node for node in cluster.nodes if node is not leader)
        # A follower passes changes on, so both servers see them.
        for node in checks.scaled([follower], [leader, follower]):
            # Names that are among the values of fields.
            for name in "a", "a" * 64:
                node.call(lambda channel: log_pb2_grpc.LogsStub(channel).CreateLog(
                    log_pb2.CreateLogRequest(name=name, if_not_exists=True), timeout=clusters.LONG))
            if path.endswith("/GetLatest"):
                cluster.client("produce", "--record-key", "limits", "value")
            if path.endswith("/AbortTransaction"):
                with cluster.raw() as connection:
                    producer = rawtransactions.Producer(connection, "a")
                    equal([producer.init(), producer.add_group()], [None, None], "errors of opening a transaction")
            member = join(leader) if "Group" in path else take_job(leader) if "Queues/" in path else None
            if path.endswith(("/DeleteSchedule", "/RunSchedule")):
                request = valid_request("/log.v1.Queues/SetSchedule", 0, member)
                leader.call(lambda channel: log_pb2_grpc.QueuesStub(channel).SetSchedule(request, timeout=clusters.LONG))
            cases = list(requests(path, end_of(leader), member, rng))
            try:
                statuses, found = call_all(cluster, node, path, cases)
            finally:
                check_all_running(cluster, path)
            if path.endswith("/UpdateLog"):
                cluster.client("log", "set", "--read-only", "off", "--retention-records", "none", "--yes")
            accepted |= found
            count += len(cases)
            print(f"  {path} at {node.id}: {statuses}", file=sys.stderr, flush=True)
        if not accepted and path not in CHANGES + OF_BUCKET:
            never.append(path)
    print(f"  seed {SEED}: {count} calls", file=sys.stderr, flush=True)
    equal(never, [], "methods that accepted nothing")
    check_write_and_reads(cluster, "after the limits")


@check
def a_server_with_the_longest_name_can_be_added_and_removed(cluster):
    """Tests the methods that only accept existing servers."""
    name = "node4" + "x" * 59
    node = cluster.another(name)
    node.start()

    def accepted(method, **fields):
        def call():
            path = f"/log.v1.Cluster/{method}"
            request = shapes.new_request(path)
            for field, value in fields.items():
                setattr(request, field, value)
            with rawgrpc.Connection(cluster.leader().address, cluster.root, timeout=30) as connection:
                return connection.reply(connection.start(path, request.SerializeToString())).status == OK
        within(30, call, f"{method} is accepted")
        check_all_running(cluster, method)

    accepted("AddServer", id=name, rpc_addr=node.address, role=(1 << 31) - 1)
    accepted("PromoteServer", id=name)
    accepted("TransferLeadership", to_id=name, log="default")
    accepted("FinishUpgrade")
    check_write_and_reads(cluster, "with the longest name")
    accepted("RemoveServer", id=name, force=True)
    node.kill()
    cluster.nodes.remove(node)


@check
def all_servers_restart_with_the_largest_retention_settings(cluster):
    def configure(channel):
        config = log_pb2.LogConfig(retention_bytes=1 << 53, retention_ms=MOST_MILLISECONDS)
        return log_pb2_grpc.LogsStub(channel).UpdateLog(log_pb2.UpdateLogRequest(name="default", config=config), timeout=clusters.LONG)
    found = cluster.leader().call(configure).config
    equal((found.retention_bytes, found.retention_ms), (1 << 53, MOST_MILLISECONDS), "retention")
    for node in cluster.nodes:
        node.kill()
    cluster.start()
    check_write_and_reads(cluster, "after the restart")
    cluster.verify()
    check_all_running(cluster, "the restart")


def main():
    checks.give_up_after(280)
    with servers.Workspace() as workspace:
        cluster = kafkas.Cluster(workspace, flags=clusters.CALM).start()
        code = check.run(cluster, only=sys.argv[1:])
        if code:
            cluster.print_logs()
        return code


if __name__ == "__main__":
    sys.exit(main())
