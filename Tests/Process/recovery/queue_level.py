"""A cluster at feature level 8 stores no queue, which version 1.3 would not understand."""

import pathlib
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "Python"))

import checks
import released_formats
import released_level_9 as level_9
import servers
from checks import HANG, equal
from passwords import reason
from stubs import log_pb2 as pb, log_pb2_grpc as rpc

check = checks.Checks()


@check
def queues_are_created_once_the_upgrade_is_finished(workspace: servers.Workspace) -> None:
    released_formats.unpack("level-8", workspace.path)
    server, client = released_formats.start_at_level(workspace, "data", 8)
    queues = rpc.QueuesStub(client.channel)
    equal(reason(lambda: queues.CreateQueue(pb.CreateQueueRequest(queue="emails"), timeout=HANG)), "FEATURE_LEVEL")
    rpc.ClusterStub(client.channel).FinishUpgrade(pb.FinishUpgradeRequest(), timeout=HANG)
    held = level_9.fill(server, client, "new")
    before = level_9.content(server, client)
    server.kill()
    server, client = released_formats.start(workspace, "data", 9)
    equal(level_9.content(server, client), before, "the queue after a restart")
    level_9.clients_go_on(server, client, "new", held, is_restored=False)


if __name__ == "__main__":
    checks.give_up_after(150)
    with servers.Workspace() as workspace:
        sys.exit(check.run(workspace))
