"""The actions that allow each gRPC method; any one of them is enough.

s5_access.py tests a server with these tables, and docs/reference/rights.md is generated from them.
"""

METHODS = {
    "Log/Produce": ["produce"], "Log/ProduceStream": ["produce"], "Log/Consume": ["consume"], "Log/ConsumeStream": ["consume"],
    "Logs/FindOffset": ["consume"], "Logs/DescribeLog": ["describe"], "Logs/ListLogs": ["describe"],
    "Cluster/Backup": ["backup"], "Producers/InitProducer": ["produce"], "Log/GetServers": [],
    "Cluster/GetStatus": ["cluster.read"], "Cluster/Checksum": ["consume"], "Logs/UpdateLog": ["configure"],
    "Logs/TruncateLog": ["truncate"], "Cluster/WatchServers": [], "Access/WhoAmI": [], "Access/CheckAccess": [],
    "Cursors/CommitCursor": ["cursor"], "Cursors/DeleteCursor": ["cursor"], "Cursors/GetCursor": ["cursor", "describe"],
    "Cursors/ListCursors": ["cursor", "describe"], "Log/ProduceAll": ["produce"], "Logs/CreateLog": ["create"],
    "Cursors/AwaitCursor": ["cursor", "describe"], "Logs/Erase": ["truncate"], "Logs/ListErasures": ["truncate", "cluster.read"],
    "Logs/CloseLog": ["configure"], "Logs/DeleteLog": ["delete"], "Log/GetLatest": ["consume"],
    **{f"Cluster/{name}": ["cluster.admin"] for name in (
        "AddServer", "PromoteServer", "RemoveServer", "TransferLeadership", "FinishUpgrade", "VerifyBucket", "TakeOverBucket",
        "SaveBucket", "DiscardRestorePoint")},
    "Users/ListUsers": ["access", "cluster.read"], "Users/ListRules": ["access", "cluster.read"],
    "Queues/CreateQueue": ["create"], "Queues/UpdateQueue": ["configure"], "Queues/DescribeQueue": ["describe"],
    "Queues/ListQueues": ["describe"], "Queues/GetJob": ["consume", "work"], "Queues/ListJobs": ["consume", "work"],
    "Queues/CancelJob": ["truncate"], "Queues/RedriveJobs": ["work", "truncate"],  # the second one discards
    "Queues/ChangeJobs": ["work", "truncate"], "Queues/ListJobErrors": ["consume", "work"],
    "Queues/SetSchedule": ["configure"], "Queues/DeleteSchedule": ["configure"],  # both also need produce
    "Queues/RunSchedule": ["produce"], "Queues/ListSchedules": ["describe"],
}
# For the other methods of these services.
SERVICES = {"Groups": ["group"], "Transactions": ["transaction"], "Users": ["access"], "Queues": ["work"]}
