"""Which actions the methods of queues need, and what happens to the jobs of a worker that loses one.

queue_rights.py [CHECK ...]
"""

import concurrent.futures
import functools
import json
import sys

from harness import checks, servers
from harness.checks import HANG, equal, within
from harness.clients.stubs import log_pb2 as pb, log_pb2_grpc as rpc
from harness.kafka import kafkas
from harness.security.passwords import Administrator, User, reason, rule
from harness.security.method_actions import METHODS, SERVICES
from harness.workers.queueworkers import Queue, client, done, end_after_crash, record, refusal, rejected, values

check = checks.Checks()
VARIANTS = {"RedriveJobs": {"redrive": {}, "discard": {"discard": True}},
            "ChangeJobs": {name: {"action": f"JOB_{name.upper()}"} for name in ("retry", "redrive", "discard", "purge")}}


def change(cluster, grant=(), revoke=()):
    """Changes the rules of "nobody", each an action with an object, and waits until all servers apply them."""
    request = pb.ChangeRulesRequest(grant=[rule("nobody", *each) for each in grant],
                                    revoke=[rule("nobody", *each) for each in revoke])
    revision = Administrator(cluster.nodes[0]).users.ChangeRules(request, timeout=HANG)
    for node in cluster.nodes:
        access = rpc.AccessStub(client(node, "nobody").channel)
        for (action, name), is_allowed in [*((each, False) for each in revoke), *((each, True) for each in grant)]:
            asked = pb.CheckAccessRequest(action={"read": "consume", "write": "produce"}.get(action, action), object=name)
            within(HANG, lambda access=access, asked=asked, is_allowed=is_allowed:
                   access.CheckAccess(asked, timeout=HANG).allowed == is_allowed, f"{node.id} has {revision}")


@check
def each_method_needs_its_action_on_its_queue(cluster):
    queue, other = Queue(cluster), Queue(cluster)
    methods = pb.DESCRIPTOR.services_by_name["Queues"].methods

    def allowed(name):
        found = set()
        for method in methods:
            stub, request = client(queue.node(), "nobody").queues, getattr(pb, method.input_type.name)()
            call = functools.partial(getattr(stub, method.name), request, timeout=HANG)
            if method.name == "ListQueues":
                if reason(call) is None and name in [each.name for each in call().queues]:
                    found.add(method.name)
                continue
            request.queue = name
            if method.name == "WorkQueue":
                request.worker = "w"
            for variant, fields in VARIANTS.get(method.name, {"": {}}).items():
                request.MergeFrom(type(request)(**fields))
                if reason(call) != "ACL_DENIED":
                    found.add(f"{method.name} {variant}".strip())
        return found
    implied = {"work": {"describe"}, "read": {"consume", "describe"}, "write": {"produce", "describe", "create"}}
    needs = {method.name: METHODS.get(f"Queues/{method.name}", SERVICES["Queues"]) for method in methods}
    for name, variants in VARIANTS.items():
        del needs[name]
        needs |= {f"{name} {variant}": ["truncate" if variant in ("discard", "purge") else "work"] for variant in variants}
    for action in "read", "write", "consume", "describe", "create", "configure", "truncate", "delete", "work":
        change(cluster, grant=[(action, queue.name)])
        expected = {name for name, any_of in needs.items() if {action, *implied.get(action, ())} & set(any_of)}
        equal((allowed(queue.name), allowed(other.name)), (expected, set()), f"what {action} allows")
        if action != "work":
            equal(refusal(queue.worker("http", "nobody").ask).reason, "ACL_DENIED")
        change(cluster, revoke=[(action, queue.name)])


@check
def who_may_only_cancel_sees_nothing_of_a_job(cluster):
    queue = Queue(cluster)
    queue.add(record(b"secret", id="secret"))
    worker = queue.worker()
    worker.ask([rejected(worker.take()[0], "secret")])
    change(cluster, grant=[("truncate", queue.name)])
    guess = pb.ChangeJobsRequest(queue=queue.name, all=True, action=pb.JOB_DISCARD, error="secret", dry_run=True)
    equal(reason(lambda: client(queue.node(), "nobody").queues.ChangeJobs(guess, timeout=HANG)), "ACL_DENIED")
    info = client(queue.node(), "nobody").queues.CancelJob(pb.JobRequest(queue=queue.name), timeout=HANG)
    equal((info.state, b"secret" in info.SerializeToString()), (pb.JOB_CANCELLED, False))


@check
def changing_a_schedule_needs_produce_and_configure_and_its_job_needs_a_right_to_read(cluster):
    queue = Queue(cluster)
    queue.set_schedule(every_seconds=4_000_000_000, value=b"secret", headers={"secret": "secret"})
    stub = client(queue.node(), "nobody").queues
    request = pb.SetScheduleRequest(queue=queue.name, schedule={"name": "own", "every_seconds": 4_000_000_000})

    def refusals():
        return [reason(lambda: stub.SetSchedule(request, timeout=HANG)),
                reason(lambda: stub.DeleteSchedule(pb.ScheduleRequest(queue=queue.name, name="own"), timeout=HANG))]

    def listed():
        return stub.ListSchedules(pb.ListSchedulesRequest(queue=queue.name), timeout=HANG).SerializeToString()
    change(cluster, grant=[("configure", queue.name)])
    equal(refusals(), ["ACL_DENIED"] * 2)
    change(cluster, grant=[("write", queue.name)], revoke=[("configure", queue.name)])
    equal(refusals(), ["ACL_DENIED"] * 2)
    run = stub.RunSchedule(pb.ScheduleRequest(queue=queue.name, name="s"), timeout=HANG)
    equal((run.added, b"secret" in run.SerializeToString() + listed()), (1, False))
    change(cluster, grant=[("configure", queue.name), ("work", queue.name)])
    equal((refusals(), listed().count(b"secret")), ([None, None], 3))
    change(cluster, revoke=[(action, queue.name) for action in ("write", "configure", "work")])


@check
def a_receipt_is_of_no_use_to_another_subject(cluster):
    queue = Queue(cluster)
    queue.add(b"job")
    change(cluster, grant=[("work", queue.name)])
    owner = queue.worker()
    request = owner.request([done(owner.take()[0])])
    equal((queue.worker(who="nobody").send(request).not_accepted, queue.counts()), ([0], {"running": 1}))


@check
def a_denied_output_fails_its_job_and_the_worker_goes_on(cluster):
    for port in "grpc", "http":
        queue = Queue(cluster, retry_delay_ms=3_600_000)
        queue.add(b"denied", b"next")
        change(cluster, grant=[("work", queue.name)])
        worker = queue.worker(port, "nobody")
        answer = worker.ask([done(worker.take()[0], (queue.out, b"x"))], wait_ms=60_000)
        equal((values(answer.jobs), answer.not_accepted, [queue.out in note for note in answer.notes]), ([b"next"], [], [True]))
        job = queue.job(offset=0)
        equal((job.state, job.attempts, queue.out in job.error, queue.outputs()), (pb.JOB_DELAYED, 1, True, []))


@check
def a_worker_that_loses_its_right_while_it_waits_gets_no_job(cluster):
    leader = cluster.leader()
    for port, node in ("http", leader), ("grpc", next(node for node in cluster.nodes if node is not leader)):
        queue = Queue(cluster)
        # With a right on another queue, only the check after the wait can end the call.
        change(cluster, grant=[("work", queue.name), ("work", "other")])
        with concurrent.futures.ThreadPoolExecutor() as pool:
            waiting = pool.submit(refusal, functools.partial(queue.worker(port, "nobody", node).ask, wait_ms=60_000))
            queue.await_workers(1)
            change(cluster, revoke=[("work", queue.name)])
            queue.add(b"job")
            equal(waiting.result().reason, "ACL_DENIED")
        jobs = queue.worker().take()
        equal((values(jobs), jobs[0].attempt), ([b"job"], 1))


@check
def nor_does_one_whose_password_ends(cluster):
    """Only the worker's server knows that, and the leader has given it the job by then."""
    queue, leader = Queue(cluster), cluster.leader()
    follower = next(node for node in cluster.nodes if node is not leader)
    Administrator(follower).create("worker", work=queue.name)
    user = User(follower, "worker")
    within(HANG, lambda: user.http().status == 200, "the password is accepted")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        waiting = pool.submit(user.http, "POST", f"/v1/queues/{queue.name}/work",
                              json.dumps({"worker": "w", "wait": 60, "lease": 3_000}))
        queue.await_workers(1)
        Administrator(follower).rotate("worker", "another")
        within(HANG, lambda: user.http().status == 401, "the password is refused")
        queue.add(b"job")
        equal(waiting.result().status, 401)
    equal([(job.value, job.attempt) for job in queue.worker().take()], [(b"job", 1)])


if __name__ == "__main__":
    checks.give_up_after(300)
    with servers.Workspace() as workspace:
        sys.exit(check.run(kafkas.Cluster(workspace, flags=()).start_without_timeouts(), only=sys.argv[1:],
                           renew=end_after_crash))
