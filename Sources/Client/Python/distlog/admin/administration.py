"""Status, membership, backups and access rules of a cluster."""

from __future__ import annotations

import time
from collections.abc import AsyncGenerator
from contextlib import closing
from typing import Any

from ..codes import StatusCode
from ..protocol.messages import message
from ..resolver.cluster import GET_SERVERS, Cluster, is_temporary
from ..types import DistlogError, Server
from .status import AccessDecision, BucketVerification, Checksum, ClusterStatus, Identity, copy_of, status_of

# For how many seconds a server may wait for its store.
_STORE_WAIT: float = 60
# No server that knows a leader lags by so many terms. A restore from a bucket may keep both ids, and picks a random term.
_MAX_TERM_LAG: int = 100


def _replaces(new: Any, old: Any) -> bool:
    """Terms compare only within one copy of a cluster. A server that is left over from a former copy knows no leader."""
    if new.instance_id and old.instance_id and new.instance_id != old.instance_id or abs(old.term - new.term) > _MAX_TERM_LAG:
        return bool(new.leader_id)
    return (new.term, new.version) >= (old.term, old.version)


class AdministrationCalls:
    """The client's calls of the services `log.v1.Cluster` and `log.v1.Access`."""

    _cluster: Cluster

    async def servers(self) -> list[Server]:
        """The servers of the cluster."""
        return _servers(await self._cluster.call(GET_SERVERS, include_learners=True))

    async def watch_servers(self) -> AsyncGenerator[list[Server], None]:
        """The servers now, and again after each change of members, roles, leader, addresses or reachability."""
        request, timeout = message("log.v1.WatchServersRequest")(include_learners=True), self._cluster.settings.timeout
        server, newest, reported, limit = "", None, None, time.monotonic() + timeout
        foreign: set[str] = set()  # servers of another cluster, found since the last answer
        while True:
            server = await self._cluster.reader(failed=server)
            has_answered = False
            try:
                with closing(await self._cluster.start(server, "/log.v1.Cluster/WatchServers", request, timeout / 3)) as call:
                    # The stream has no heartbeats, so a silent server may hang: the next one is asked then.
                    while response := await call.read(timeout / 3):
                        has_answered, foreign = True, set()
                        if newest is None or _replaces(response, newest):
                            newest = response
                            if _servers(response) != reported:
                                reported = _servers(response)
                                yield list(reported)
            except DistlogError as error:
                if has_answered:
                    limit = time.monotonic() + timeout
                if not is_temporary(error) or time.monotonic() > limit:
                    raise
                if error.reason == "CLUSTER_MISMATCH":
                    if server in foreign:  # all others were asked in between
                        raise
                    foreign.add(server)
            await self._cluster.runtime.sleep(0.05)

    async def cluster_status(self) -> ClusterStatus:
        """The status as the leader sees it, or another server if there is no leader."""
        return status_of(await self._cluster.call("/log.v1.Cluster/GetStatus"))

    async def add_server(self, id: str, address: str, *, learner: bool = False) -> list[Server]:
        """Adds a running server. It becomes a voter when it has caught up, unless it is to stay a `learner`."""
        return _servers(await self._change("AddServer", id=id, rpc_addr=address, role=int(learner)))

    async def promote_server(self, id: str) -> list[Server]:
        """Makes a learner a voter."""
        return _servers(await self._change("PromoteServer", id=id))

    async def remove_server(self, id: str, *, force: bool = False) -> list[Server]:
        """Removes a server; with `force` even if no majority of the remaining voters is up."""
        return _servers(await self._change("RemoveServer", id=id, force=force))

    async def transfer_leadership(self, to: str = "") -> list[Server]:
        """Makes another server the leader; by default the most up-to-date voter."""
        return _servers(await self._change("TransferLeadership", to_id=to))

    async def finish_upgrade(self) -> ClusterStatus:
        """Raises the cluster's feature level. After that, servers cannot go back to an earlier version."""
        return status_of(await self._cluster.call("/log.v1.Cluster/FinishUpgrade"))

    async def _change(self, method: str, **fields: Any) -> Any:
        return await self._cluster.call(f"/log.v1.Cluster/{method}", repeats=False, **fields)

    async def checksum(self, offsets: range, *, log: str | None = None) -> Checksum:
        """A checksum of one server's records. It may end before `offsets` does: then ask again for the rest."""
        if offsets.step != 1:
            raise ValueError(f"`offsets` has the step {offsets.step}, but a checksum covers each record: leave the step out")
        answer = await self._cluster.call(
            "/log.v1.Cluster/Checksum", log=self._cluster.log(log), from_offset=offsets.start, to_offset=offsets.stop)
        return Checksum(answer.crc32c, range(answer.from_offset, answer.to_offset), answer.removed_records)

    async def backup(self, *, local: bool = False) -> AsyncGenerator[bytes, None]:
        """A backup of all logs, in pieces, for `distlogd restore`. `local` takes what one server has, also without a leader."""
        timeout = self._cluster.settings.timeout
        server, has_begun, limit = "", False, time.monotonic() + timeout
        while True:
            server = await self._cluster.reader(failed=server)
            request = message("log.v1.BackupRequest")(local=local)
            try:
                with closing(await self._cluster.start(server, "/log.v1.Cluster/Backup", request, timeout / 2)) as call:
                    while chunk := await call.read(timeout if has_begun else timeout / 2):
                        has_begun = True
                        yield chunk.data
                return
            except DistlogError as error:
                if has_begun or not (is_temporary(error) or error.code == StatusCode.DATA_LOSS) or time.monotonic() > limit:
                    raise
            await self._cluster.runtime.sleep(0.2)

    async def verify_bucket(self) -> BucketVerification:
        """Has the leader download all current objects, and rewrite damaged ones whose records a server still has."""
        pages: list[Any] = []
        while not pages or pages[-1].next:
            after: str = pages[-1].next if pages else ""
            pages.append(await self._cluster.call("/log.v1.Cluster/VerifyBucket", wait=_STORE_WAIT, after=after))
        return BucketVerification(sum(page.objects for page in pages), sum(page.bytes for page in pages),
                                  {each.name: each.error for page in pages for each in page.damaged})

    async def take_over_bucket(self) -> ClusterStatus:
        """Makes this cluster the owner of its bucket. A displaced owner's last restore point is kept."""
        return status_of(await self._cluster.call("/log.v1.Cluster/TakeOverBucket", wait=_STORE_WAIT))

    async def save_bucket(self) -> ClusterStatus:
        """Makes a restore point with all that is committed, and returns when the bucket has it."""
        return status_of(await self._cluster.call("/log.v1.Cluster/SaveBucket", wait=_STORE_WAIT))

    async def discard_restore_point(self, name: str) -> ClusterStatus:
        """Lets a kept restore point expire, and with it the records that no other one has."""
        return status_of(await self._cluster.call("/log.v1.Cluster/DiscardRestorePoint", wait=_STORE_WAIT, name=name))

    async def who_am_i(self) -> Identity:
        """Who this client is, by its password, token or certificate."""
        answer = await self._cluster.call("/log.v1.Access/WhoAmI")
        return copy_of(Identity, answer, roles=list(answer.roles))

    async def check_access(self, action: str, log: str | None = None, *, subject: str = "") -> AccessDecision:
        """Whether the access rules allow an action, such as "produce"; by default to this client."""
        return copy_of(AccessDecision, await self._cluster.call(
            "/log.v1.Access/CheckAccess", subject=subject, object=self._cluster.log(log), action=action))


def _servers(response: Any) -> list[Server]:
    return [Server(each.id, each.rpc_addr, each.is_leader, each.role == 1, each.reachable) for each in response.servers]
