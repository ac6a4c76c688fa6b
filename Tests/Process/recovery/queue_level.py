"""A cluster stores no queue at feature level 8, and no schedule at level 9: the earlier versions would not understand them."""

import sys

from harness import checks, servers
from harness.checks import HANG, equal
from harness.clients.stubs import log_pb2 as pb, log_pb2_grpc as rpc
from harness.security.passwords import reason
from harness.storage import released_level_9 as level_9, releasedfolders

check = checks.Checks()


@check
def queues_are_created_once_the_upgrade_is_finished(workspace: servers.Workspace) -> None:
    releasedfolders.unpack("level-8", workspace.path)
    server, client = releasedfolders.start_at_level(workspace, "data", 8)
    queues = rpc.QueuesStub(client.channel)
    equal(reason(lambda: queues.CreateQueue(pb.CreateQueueRequest(queue="emails"), timeout=HANG)), "FEATURE_LEVEL")
    rpc.ClusterStub(client.channel).FinishUpgrade(pb.FinishUpgradeRequest(), timeout=HANG)
    held = level_9.fill(server, client, "new")
    before = level_9.content(server, client)
    server.kill()
    server, client = releasedfolders.start(workspace, "data", 9)
    equal(level_9.content(server, client), before, "the queue after a restart")
    level_9.clients_go_on(server, client, "new", held, is_restored=False)


@check
def schedules_are_set_once_the_upgrade_is_finished(workspace: servers.Workspace) -> None:
    releasedfolders.unpack("level-9", workspace.path / "9")
    server, client = releasedfolders.start_at_level(workspace, "9/data", 9)
    queues = rpc.QueuesStub(client.channel)
    queues.CreateQueue(pb.CreateQueueRequest(queue="reports"), timeout=HANG)
    request = pb.SetScheduleRequest(queue="reports", schedule={"name": "rare", "every_seconds": 4_000_000_000, "value": b"v"})
    equal(reason(lambda: queues.SetSchedule(request, timeout=HANG)), "FEATURE_LEVEL")
    rpc.ClusterStub(client.channel).FinishUpgrade(pb.FinishUpgradeRequest(), timeout=HANG)
    equal(queues.SetSchedule(request, timeout=HANG).changed, True)
    server.kill()
    server, client = releasedfolders.start(workspace, "9/data", 10)
    equal(rpc.QueuesStub(client.channel).SetSchedule(request, timeout=HANG).changed, False)


if __name__ == "__main__":
    checks.give_up_after(150)
    with servers.Workspace() as workspace:
        sys.exit(check.run(workspace))
