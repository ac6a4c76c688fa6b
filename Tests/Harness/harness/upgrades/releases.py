"""Chooses between the programs of an earlier release and those of this build."""

import argparse
import functools
import os
import pathlib
from unittest import mock

import grpc

from harness import checks, servers
from harness.clients import stubs
from harness.clients.stubs import log_pb2, log_pb2_grpc


def run_checks(check: checks.Checks, seconds: int, from_previous: bool = False) -> int:
    """Runs the checks that the command line names, or all. Each gets the folders of the old and the new programs.
    In a script `from_previous`, DISTLOG_PREVIOUS_DIR can replace `--old`."""
    parser = argparse.ArgumentParser()
    parser.add_argument("--old", metavar="FOLDER", default=os.environ.get("DISTLOG_PREVIOUS_DIR") if from_previous else None)
    parser.add_argument("names", nargs="*", metavar="CHECK")
    options = parser.parse_args()
    if not options.old and from_previous:
        print("NOT TRIED: it needs the previous release's programs in --old or DISTLOG_PREVIOUS_DIR; `make ci-more` builds them")
        return 0
    if not options.old:
        parser.error("name the folder with the programs of an earlier release, with --old; `make old VERSION=...` builds them")
    old, new = pathlib.Path(options.old).resolve(), pathlib.Path(servers.program("distlogd")).parent
    checks.give_up_after(seconds)
    return check.run(old, new, only=options.names)


def use_programs(programs: pathlib.Path) -> None:
    """Servers and clients that start from now on are those of this folder."""
    servers.POLICY = servers.OLD_POLICY
    os.environ["DISTLOG_BIN_DIR"] = str(programs)


@functools.cache
def highest_level(programs: pathlib.Path) -> int:
    """The feature level with which a new server of these programs begins."""
    with servers.Workspace() as workspace:
        with mock.patch.dict(os.environ):
            use_programs(programs)
            server = workspace.server().start()
        with stubs.channel(server.address, workspace.certificate("root")) as channel:
            try:
                return log_pb2_grpc.ClusterStub(channel).GetStatus(log_pb2.GetStatusRequest(), timeout=checks.HANG).feature_level
            except grpc.RpcError as error:
                checks.equal(error.code(), grpc.StatusCode.UNIMPLEMENTED, "the answer of a version without clusters")
                return 0


def check_refusal(server: servers.Server, old: pathlib.Path) -> None:
    use_programs(old)
    try:
        server.start()
    except AssertionError as error:
        return checks.true("has format 2" in f"{error}" or "by a later version" in f"{error}", f"{error}")
    raise AssertionError("the earlier version opened the folder")
