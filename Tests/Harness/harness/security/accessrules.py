"""The action that each method needs, rules that grant them, and a request of each method."""

from harness.clients.stubs import log_pb2
from harness.security.attack import CONSUME, CONSUME_STREAM, GET_SERVERS, PRODUCE, PRODUCE_STREAM
from harness.security.method_actions import METHODS, SERVICES

UPDATE, TRUNCATE = "/log.v1.Logs/UpdateLog", "/log.v1.Logs/TruncateLog"
DESCRIBE, LIST, FIND = "/log.v1.Logs/DescribeLog", "/log.v1.Logs/ListLogs", "/log.v1.Logs/FindOffset"
BACKUP, INIT = "/log.v1.Cluster/Backup", "/log.v1.Producers/InitProducer"
STATUS, CHECKSUM = "/log.v1.Cluster/GetStatus", "/log.v1.Cluster/Checksum"
WATCH = "/log.v1.Cluster/WatchServers"
ADD, PROMOTE = "/log.v1.Cluster/AddServer", "/log.v1.Cluster/PromoteServer"
REMOVE, TRANSFER = "/log.v1.Cluster/RemoveServer", "/log.v1.Cluster/TransferLeadership"
FINISH, LATEST = "/log.v1.Cluster/FinishUpgrade", "/log.v1.Log/GetLatest"
BUCKET = VERIFY_BUCKET, TAKE_OVER, SAVE, DISCARD = [
    f"/log.v1.Cluster/{name}" for name in ("VerifyBucket", "TakeOverBucket", "SaveBucket", "DiscardRestorePoint")]
WHO_AM_I, CHECK_ACCESS = "/log.v1.Access/WhoAmI", "/log.v1.Access/CheckAccess"
COMMIT, DELETE_CURSOR = "/log.v1.Cursors/CommitCursor", "/log.v1.Cursors/DeleteCursor"
GET_CURSOR, LIST_CURSORS = "/log.v1.Cursors/GetCursor", "/log.v1.Cursors/ListCursors"
AWAIT_CURSOR = "/log.v1.Cursors/AwaitCursor"
PRODUCE_ALL, CREATE = "/log.v1.Log/ProduceAll", "/log.v1.Logs/CreateLog"
CLOSE, DELETE = "/log.v1.Logs/CloseLog", "/log.v1.Logs/DeleteLog"
ERASE, ERASURES = "/log.v1.Logs/Erase", "/log.v1.Logs/ListErasures"
RULES = {f"/log.v1.{method}": [action.encode() for action in actions] for method, actions in METHODS.items()
         if method.split("/")[0] not in SERVICES}
ACTIONS = sorted({action for actions in RULES.values() for action in actions})


def request(path, name=""):
    """A request of this method for the log `name`."""
    record = log_pb2.Record(value=b"access")
    return {PRODUCE: log_pb2.ProduceRequest(log=name, record=record),
            PRODUCE_STREAM: log_pb2.ProduceRequest(log=name, record=record),
            CONSUME: log_pb2.ConsumeRequest(log=name, start=log_pb2.START_EARLIEST, wait_ms=1),
            CONSUME_STREAM: log_pb2.ConsumeRequest(log=name, start=log_pb2.START_EARLIEST, stop=log_pb2.STOP_END),
            FIND: log_pb2.FindOffsetRequest(log=name), DESCRIBE: log_pb2.DescribeLogRequest(name=name),
            UPDATE: log_pb2.UpdateLogRequest(name=name), TRUNCATE: log_pb2.TruncateLogRequest(name=name or "default"),
            INIT: log_pb2.InitProducerRequest(), STATUS: log_pb2.GetStatusRequest(log=name),
            CHECKSUM: log_pb2.ChecksumRequest(log=name), ADD: log_pb2.AddServerRequest(id="x", rpc_addr="127.0.0.1:1"),
            PROMOTE: log_pb2.PromoteServerRequest(id="x"), REMOVE: log_pb2.RemoveServerRequest(id="x"),
            TRANSFER: log_pb2.TransferLeadershipRequest(to_id="x", log=name),
            FINISH: log_pb2.FinishUpgradeRequest(), WHO_AM_I: log_pb2.WhoAmIRequest(),
            VERIFY_BUCKET: log_pb2.VerifyBucketRequest(), TAKE_OVER: log_pb2.TakeOverBucketRequest(),
            SAVE: log_pb2.SaveBucketRequest(), DISCARD: log_pb2.DiscardRestorePointRequest(name="1-2-3"),
            CHECK_ACCESS: log_pb2.CheckAccessRequest(object="default", action="produce"),
            BACKUP: log_pb2.BackupRequest(), LATEST: log_pb2.GetLatestRequest(log=name, key=b"x"),
            LIST: log_pb2.ListLogsRequest(prefix=name), GET_SERVERS: log_pb2.GetServersRequest(log=name),
            COMMIT: log_pb2.CommitCursorRequest(log=name, name="x"),
            DELETE_CURSOR: log_pb2.DeleteCursorRequest(log=name or "default", name="x"),
            GET_CURSOR: log_pb2.GetCursorRequest(log=name, name="x"), LIST_CURSORS: log_pb2.ListCursorsRequest(log=name),
            AWAIT_CURSOR: log_pb2.AwaitCursorRequest(log=name, name="x"),
            PRODUCE_ALL: log_pb2.ProduceAllRequest(requests=[log_pb2.ProduceRequest(log=name, record=record)]),
            CREATE: log_pb2.CreateLogRequest(name=name, config=log_pb2.LogConfig(retention_records=-2)),
            CLOSE: log_pb2.CloseLogRequest(name=name), DELETE: log_pb2.DeleteLogRequest(name=name),
            ERASE: log_pb2.EraseRequest(log=name or "default", keys=[b"x"], dry_run=True),
            ERASURES: log_pb2.ListErasuresRequest(),
            WATCH: log_pb2.WatchServersRequest(log=name)}[path].SerializeToString()
