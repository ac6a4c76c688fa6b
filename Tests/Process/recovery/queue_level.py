"""A cluster at feature level 8 stores no queue, which version 1.3 would not understand."""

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


if __name__ == "__main__":
    checks.give_up_after(150)
    with servers.Workspace() as workspace:
        sys.exit(check.run(workspace))
