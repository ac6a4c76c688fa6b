"""The areas of `make test AREA=...`. Each has the scripts of its folder in ProcessTests, and the folders of Tests named here."""

AREAS = {
    "bucket": ["BucketTests", "S3Tests"],
    "clients": ["ClientProgramTests", "DistlogClientTests", "ProcessTests"],
    "cluster": ["BootstrapTests", "ReplicaRunnerTests", "ReplicationTests", "RaftCoreTests"],
    "groups": ["ReplicationTests", "LogStateTests"],
    "grpc": ["CodecTests", "GRPCFrontendTests", "GRPCWireTests", "HTTP2Tests", "InteropTests", "ProtobufTests", "RPCTests"],
    "http": ["JSONTests", "ProtobufJSONTests"],
    "kafka": ["KafkaFrontendTests", "KafkaWireTests", "ExpressionsTests", "ReplicationTests"],
    "logs": ["ReplicationTests", "LogOperationsTests", "LogStateTests"],
    "manual": [],
    "operations": ["MetricsTests", "ObservabilityTests", "PortsTests", "SettingsTests"],
    "queues": ["JobsTests", "ReplicationTests", "LogStateTests"],
    "recovery": ["CommitLogTests", "ReplicationTests"],
    "security": ["AccessControlTests", "AccessGateTests", "AccessTokensTests", "AttackTests", "FuzzTests", "TLSTests"],
    "storage": ["CommitLogTests", "DiskPlannerTests"],
    "tools": ["BenchTests", "Benchmarks", "Python", "SimulationTests"],
}


def contains(area: str, folder: str) -> bool:
    """`folder` is relative to Tests."""
    return folder == f"ProcessTests/{area}" or folder in AREAS[area]
