"""The areas of `make test AREA=...`. Each has its folder of Tests/Process, and the Swift targets and folders named here."""

AREAS = {
    "bucket": ["BucketTests", "S3Tests"],
    "clients": ["ClientProgramTests", "DistlogClientTests", "ProcessTests"],
    "cluster": ["BootstrapTests", "ReplicaRunnerTests", "ReplicationTests", "RaftCoreTests"],
    "groups": ["ConsumerGroupTests", "GroupOperationsTests", "LogStateTests"],
    "grpc": ["CodecTests", "GRPCFrontendTests", "GRPCWireTests", "HTTP2Tests", "InteropTests", "ProtobufTests", "RPCTests",
             "interop"],
    "http": ["JSONTests", "ProtobufJSONTests"],
    "kafka": ["KafkaFrontendTests", "KafkaWireTests", "ExpressionsTests", "KafkaGroupTests", "TransactionTests"],
    "logs": ["NamedLogTests", "LogOperationsTests", "LogStateTests", "IndexingTests"],
    "manual": [],
    "operations": ["MetricsTests", "ObservabilityTests", "PortsTests", "SettingsTests"],
    "queues": ["JobsTests", "QueueTests", "LogStateTests"],
    "recovery": ["CommitLogTests", "ReplicaRecoveryTests"],
    "security": ["AccessControlTests", "AccessGateTests", "AccessTokensTests", "attacks", "FuzzTests", "TLSTests"],
    "simulator": ["SimulationTests"],
    "storage": ["CommitLogTests", "DiskPlannerTests", "DiskSpaceTests", "PackTests"],
    "tools": ["BenchTests", "loads"],
}

# These Swift targets take long to compile or to run without optimization. They are in the tier `ci`, and all others in `test`.
SLOW_TARGETS: set[str] = {"CodecTests", "DiskSpaceTests", "DistlogClientTests", "PackTests", "SimulationTests"}


def contains(area: str, folder: str) -> bool:
    """`folder` is the name of a Swift target, or of the folder of a script."""
    return folder == area or folder in AREAS[area]
