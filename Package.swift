// swift-tools-version: 6.2
import Foundation
import PackageDescription

// The module graph, top down: a target may use only targets listed above it.
// `requireTopDown` at the end stops the build when one does not.
// Each target lists exactly what it imports: `make check` compares, and `make fix` rewrites the lists.

/// Event loops and buffers, without sockets.
let nioCore: Target.Dependency = .product(name: "NIOCore", package: "swift-nio")
let nio = [nioCore, .product(name: "NIOPosix", package: "swift-nio")]

let yams: Target.Dependency = .product(name: "Yams", package: "Yams")
let tracing: Target.Dependency = .product(name: "Tracing", package: "swift-distributed-tracing")
let arguments: [Target.Dependency] = [
  .product(name: "ArgumentParser", package: "swift-argument-parser")
]
let logging: [Target.Dependency] = [.product(name: "Logging", package: "swift-log")]

let core: [Target] = [
  layer("Core", "Protobuf"),
  layer("Core", "TextFormats"),
  layer("Core", "Diagnostics"),
  layer(
    "Core", "GRPCWire",
    uses: "Protobuf", "TextFormats", "Diagnostics"),
  layer("Core", "AccessControl"),
  layer("Core", "Metrics"),
  layer("Core", "JSON", uses: "TextFormats"),
  layer(
    "Core", "ProtobufJSON",
    uses: "Protobuf", "TextFormats", "JSON"),
  layer("Core", "Jobs", uses: "Protobuf", "JSON"),
  layer("Core", "Terms", uses: "Protobuf", "Jobs"),
  layer("Core", "KafkaWire"),
  layer("Core", "Mutants"),
  layer(
    "Core", "Raft",
    uses: "Mutants"),
  layer("Core", "DiskPlanner"),
  layer(
    "Core", "ClusterProtocol",
    uses: "Protobuf", "Diagnostics", "GRPCWire", "Raft"),
  layer(
    "Core", "LogAPI",
    uses: "Protobuf", "TextFormats", "Diagnostics", "GRPCWire", "JSON"),
]

let io: [Target] = [
  cSources("IO", "CPlatform"),
  system("IO", "CNghttp2", pkgConfig: "libnghttp2", apt: "libnghttp2-dev"),
  system("IO", "CZlib", pkgConfig: "zlib", apt: "zlib1g-dev"),
  system("IO", "CSnappy", pkgConfig: "snappy", apt: "libsnappy-dev"),
  system("IO", "CLz4", pkgConfig: "liblz4", apt: "liblz4-dev"),
  system("IO", "CZstd", pkgConfig: "libzstd", apt: "libzstd-dev"),
  system("IO", "COpenSSL", pkgConfig: "openssl", apt: "libssl-dev"),
  system("IO", "CCurl", pkgConfig: "libcurl", apt: "libcurl4-openssl-dev"),
  layer("IO", "TextFile"),
  layer("IO", "CommitLog", uses: "Protobuf", "CPlatform"),
  cSources("IO", "COpenSSLStart", uses: "COpenSSL"),
  layer("IO", "TLS", uses: "COpenSSL", "COpenSSLStart"),
  layer("IO", "AccessTokens", uses: "Protobuf", "GRPCWire", "JSON", "COpenSSL"),
  layer(
    "IO", "Passwords",
    uses: "GRPCWire", "ClusterProtocol", "COpenSSL"),
  layer("IO", "HTTP2", uses: "CNghttp2"),
  .target(name: "CRE2", path: "Sources/IO/CRE2", linkerSettings: [.linkedLibrary(re2Library())]),
  layer("IO", "Expressions", uses: "CRE2"),
  layer("IO", "Gzip", uses: "CZlib"),
  layer("IO", "Compression", uses: "CZlib", "CSnappy", "CLz4", "CZstd", "Gzip"),
  layer("IO", "KafkaRecords", uses: "KafkaWire", "CZstd", "CommitLog", "Compression"),
  layer("IO", "S3", uses: "JSON", "LogAPI", "COpenSSL", "CCurl", "TextFile", "CommitLog"),
  layer("IO", "Serving", uses: "Protobuf", "GRPCWire", "Metrics", products: [nioCore]),
  layer(
    "IO", "RPC",
    uses: "Protobuf", "GRPCWire", "Metrics", "CPlatform", "TLS", "HTTP2", "Gzip", "Serving",
    products: nio + logging),
  layer(
    "IO", "HTTP1",
    uses: "TLS", "Gzip", "Serving", "RPC",
    products: nio + logging + [.product(name: "NIOHTTP1", package: "swift-nio")]),
]

let client: [Target] = [
  layer(
    "Client", "DistlogClient",
    uses: "Protobuf", "Diagnostics", "GRPCWire", "AccessControl", "JSON", "Jobs", "LogAPI",
    "TextFile", "TLS", "RPC",
    products: nio + [tracing]),
  layer(
    "Client", "ClientProgram",
    uses: "TextFormats", "Diagnostics", "GRPCWire", "AccessControl", "Metrics", "JSON",
    "LogAPI", "TextFile", "TLS", "HTTP1", "DistlogClient"),
]

let node: [Target] = [
  layer(
    "Node", "LogState",
    uses: "Protobuf", "TextFormats", "Jobs", "Terms", "Mutants", "Raft", "ClusterProtocol",
    "CommitLog"),
  layer(
    "Node", "Maintenance",
    uses: "Protobuf", "Mutants", "Raft", "DiskPlanner", "ClusterProtocol", "CommitLog", "LogState"),
  layer(
    "Node", "Indexing",
    uses: "Protobuf", "Terms", "Mutants", "CommitLog", "LogState", "Maintenance"),
  layer(
    "Node", "Replication",
    uses: "Protobuf", "GRPCWire", "JSON", "Jobs", "Terms", "Mutants", "Raft", "DiskPlanner",
    "ClusterProtocol", "CommitLog", "LogState", "Maintenance", "Indexing"),
  layer(
    "Node", "ReplicaAccess",
    uses: "Raft", "ClusterProtocol", "LogAPI", "CommitLog", "Serving", "LogState", "Maintenance",
    "Replication",
    products: [nioCore]),
  layer(
    "Node", "ReplicaRunner",
    uses: "Protobuf", "GRPCWire", "Raft", "ClusterProtocol", "LogAPI", "CommitLog", "TLS",
    "Serving", "RPC", "LogState", "Maintenance", "Replication", "ReplicaAccess",
    products: nio),
  layer(
    "Node", "LogOperations",
    uses: "Protobuf", "TextFormats", "Diagnostics", "Terms", "Raft", "ClusterProtocol", "LogAPI",
    "CommitLog", "Serving", "LogState", "Maintenance", "Indexing", "Replication", "ReplicaAccess",
    products: [nioCore]),
  layer(
    "Node", "GRPCFrontend",
    uses: "Protobuf", "GRPCWire", "Terms", "LogAPI", "CommitLog", "TLS", "Serving", "RPC",
    "Replication", "ReplicaAccess", "LogOperations",
    products: nio),
  layer(
    "Node", "AccessGate",
    uses: "Protobuf", "GRPCWire", "AccessControl", "ClusterProtocol", "LogAPI", "TLS",
    "AccessTokens", "Passwords", "Serving", "RPC", "LogState", products: [nioCore]),
  layer(
    "Node", "Observability",
    uses: "Metrics", "JSON", "Raft", "ClusterProtocol", "LogAPI", "CommitLog", "Serving", "RPC",
    "LogState", "Maintenance", "Replication", "ReplicaAccess", "ReplicaRunner", "LogOperations",
    products: nio + logging),
  layer(
    "Node", "Administration",
    uses: "Protobuf", "GRPCWire", "Raft", "ClusterProtocol", "LogAPI", "CommitLog", "RPC",
    "Replication", "ReplicaAccess", "ReplicaRunner", "LogOperations",
    products: nio),
]

let features: [Target] = [
  layer(
    "Features/Groups", "GroupCoordinator",
    uses: "Protobuf", "Terms", "KafkaWire", "Mutants", "Raft", "ClusterProtocol", "CommitLog",
    "LogState", "Maintenance", "Replication"),
  layer(
    "Features/Groups", "GroupOperations",
    uses: "Protobuf", "TextFormats", "GRPCWire", "Metrics", "Terms", "KafkaWire", "ClusterProtocol",
    "LogAPI", "CommitLog", "Serving", "RPC", "LogState", "Indexing", "Replication", "ReplicaAccess",
    "LogOperations", "GRPCFrontend", "GroupCoordinator", products: [nioCore]),
  layer(
    "Features/Queues", "QueueCoordinator",
    uses: "Protobuf", "JSON", "Jobs", "Mutants", "Raft", "ClusterProtocol", "CommitLog", "LogState",
    "Maintenance", "Replication"),
  layer(
    "Features/Queues", "QueueOperations",
    uses: "Protobuf", "GRPCWire", "Metrics", "JSON", "Jobs", "Raft", "ClusterProtocol", "LogAPI",
    "CommitLog", "Serving", "RPC", "LogState", "Replication", "ReplicaAccess", "LogOperations",
    "GRPCFrontend", "GroupOperations", "QueueCoordinator", products: [nioCore]),
  layer(
    "Features/Transactions", "TransactionCoordinator",
    uses: "Mutants", "Raft", "ClusterProtocol", "CommitLog", "LogState", "Replication",
    "GroupCoordinator"),
  layer(
    "Features/Transactions", "TransactionOperations",
    uses: "Protobuf", "Metrics", "Raft", "ClusterProtocol", "LogAPI", "CommitLog", "LogState",
    "Replication", "ReplicaAccess", "LogOperations", "GroupCoordinator", "GroupOperations",
    "TransactionCoordinator"),
  layer(
    "Features/Erasure", "ErasureCoordinator",
    uses: "Mutants", "Raft", "ClusterProtocol", "CommitLog", "LogState", "Maintenance",
    "Replication"),
  layer(
    "Features/Erasure", "ErasureOperations",
    uses: "Protobuf", "Jobs", "Terms", "Raft", "ClusterProtocol", "LogAPI", "CommitLog", "LogState",
    "Maintenance", "Indexing", "Replication", "ReplicaAccess", "ReplicaRunner", "LogOperations",
    "Observability", "GroupCoordinator", "QueueCoordinator", "QueueOperations",
    "ErasureCoordinator", products: logging),
  layer(
    "Features/Users", "UserCoordinator",
    uses: "Protobuf", "Mutants", "ClusterProtocol", "CommitLog", "LogState", "Replication"),
  layer(
    "Features/Users", "UserOperations",
    uses: "Protobuf", "GRPCWire", "AccessControl", "Raft", "ClusterProtocol", "LogAPI", "CommitLog",
    "Passwords", "LogState", "Replication", "ReplicaAccess", "ReplicaRunner", "LogOperations",
    "AccessGate", "UserCoordinator", products: [nioCore]),
  layer(
    "Features/Bucket", "Bucket",
    uses: "Mutants", "Raft", "ClusterProtocol", "CommitLog", "LogState", "Maintenance",
    "Replication"),
  layer(
    "Features/Bucket", "BucketOperations",
    uses: "GRPCWire", "Metrics", "Raft", "ClusterProtocol", "LogAPI", "CommitLog", "LogState",
    "Maintenance", "Replication", "ReplicaAccess", "ReplicaRunner", "LogOperations", "Bucket",
    products: [nioCore]),
  layer(
    "Features/Kafka", "KafkaFrontend",
    uses: "Protobuf", "GRPCWire", "AccessControl", "Metrics", "Jobs", "KafkaWire", "Raft",
    "ClusterProtocol", "LogAPI", "CommitLog", "TLS", "Passwords", "Expressions", "Compression",
    "KafkaRecords", "Serving", "RPC", "LogState", "Replication", "ReplicaAccess", "LogOperations",
    "AccessGate", "GroupCoordinator", "GroupOperations", "TransactionCoordinator",
    "TransactionOperations", "UserOperations",
    products: nio + logging),
  layer(
    "Features/HTTP", "APIDescription",
    uses: "TextFormats", "ProtobufJSON", "LogAPI", products: [yams], embedding: "routes.yaml",
    "components.yaml"),
  layer(
    "Features/HTTP", "HTTPFrontend",
    uses: "Protobuf", "GRPCWire", "AccessControl", "JSON", "ProtobufJSON", "Jobs", "Terms",
    "ClusterProtocol", "LogAPI", "CommitLog", "TLS", "Serving", "RPC", "HTTP1", "LogState",
    "Replication", "ReplicaAccess", "LogOperations", "GRPCFrontend", "AccessGate", "Observability",
    "GroupOperations", "QueueOperations", "APIDescription",
    products: nio + logging,
    embedding: "Page/page.html", "Page/page.css", "Page/tables.css", "Page/action.js",
    "Page/bucket.js", "Page/charts.js", "Page/cluster.js", "Page/command.js", "Page/consumers.js",
    "Page/group.js", "Page/group-actions.js", "Page/letters.js", "Page/lists.js", "Page/logs.js",
    "Page/page.js", "Page/record.js", "Page/records.js", "Page/reset.js", "Page/retention.js",
    "Page/router.js", "Page/server.js", "Page/session.js", "Page/sources.js", "Page/topic.js",
    "Page/topic-actions.js", "Page/users.js", "Page/view.js", "Page/waiting.js", "Page/jobs.js",
    "Page/queue.js", "Page/queue-actions.js", "Page/queues.js"),
]

/// The features that use others, by the names of their folders.
let usedFeatures: [String: Set<String>] = [
  "Queues": ["Groups"],  // the requests and outputs of workers
  "Transactions": ["Groups"],  // offsets are committed in transactions
  "Erasure": ["Groups", "Queues"],  // dead letters and jobs
  "Kafka": ["Groups", "Transactions", "Users"],
  "HTTP": ["Groups", "Queues"],
]

let server: [Target] = [
  layer(
    "Server", "ReplicaSetup",
    uses: "Replication", "GroupCoordinator", "QueueCoordinator", "TransactionCoordinator",
    "ErasureCoordinator", "UserCoordinator"),
  layer(
    "Server", "Settings",
    uses: "AccessControl", "LogAPI", "TextFile", "CommitLog", "TLS", "S3", "RPC", "Maintenance",
    "Replication", "ReplicaRunner", "AccessGate", "GroupCoordinator",
    products: logging + [yams]),
  layer(
    "Server", "Ports",
    uses: "AccessControl", "TextFile", "CommitLog", "TLS", "AccessTokens", "Serving", "RPC",
    "HTTP1", "Replication", "ReplicaRunner", "LogOperations", "AccessGate", "GroupCoordinator",
    "KafkaFrontend", "Settings",
    products: nio + logging),
  layer(
    "Server", "Joining",
    uses: "GRPCWire", "Raft", "ClusterProtocol", "CommitLog", "KafkaRecords", "RPC", "LogState",
    "Maintenance", "Replication", "ReplicaAccess", "ReplicaRunner", "ReplicaSetup", "Settings",
    products: nio + logging),
  layer(
    "Server", "Agent",
    uses: "Protobuf", "GRPCWire", "ProtobufJSON", "Raft", "ClusterProtocol", "LogAPI", "CommitLog",
    "TLS", "S3", "RPC", "LogState", "Maintenance", "Replication", "ReplicaAccess", "ReplicaRunner",
    "LogOperations", "GRPCFrontend", "AccessGate", "Observability", "Administration",
    "GroupOperations", "QueueOperations", "TransactionOperations", "ErasureOperations",
    "UserOperations", "Bucket", "BucketOperations", "APIDescription", "HTTPFrontend", "Settings",
    "Ports", "Joining",
    products: nio + logging),
]

let simulation: [Target] = [
  layer("Simulation", "SimulatedDisk", uses: "CommitLog"),
  layer(
    "Simulation", "MixedConsumers",
    uses: "KafkaWire", "Raft", "ClusterProtocol", "LogState", "GroupCoordinator"),
  layer(
    "Simulation", "Simulator",
    uses: "Protobuf", "GRPCWire", "JSON", "Jobs", "Terms", "Mutants", "Raft", "ClusterProtocol",
    "CommitLog", "LogState", "Maintenance", "Indexing", "Replication", "GroupCoordinator",
    "QueueCoordinator", "TransactionCoordinator", "ErasureCoordinator", "UserCoordinator", "Bucket",
    "ReplicaSetup", "SimulatedDisk", "MixedConsumers"
  ),
]

let programs: [Target] = [
  program(
    "distlogd",
    uses: "AccessControl", "JSON", "Raft", "ClusterProtocol", "LogAPI", "CommitLog", "TLS",
    "AccessTokens", "KafkaRecords", "S3", "RPC", "HTTP1", "ClientProgram", "LogState",
    "Maintenance", "Indexing", "Replication", "ReplicaRunner", "Settings", "Observability", "Ports",
    "Joining", "Agent",
    products: arguments + logging + nio),
  program(
    "distlog-client",
    uses: "AccessControl", "Metrics", "JSON", "LogAPI", "CommitLog", "TextFile", "TLS",
    "AccessTokens",
    "HTTP1", "DistlogClient", "ClientProgram",
    products: arguments),
  program(
    "distlog-sim",
    uses: "Mutants", "Raft", "Simulator", products: arguments),
  program(
    "distlog-bench",
    uses: "Protobuf", "GRPCWire", "Metrics", "Jobs", "LogAPI", "CommitLog", "TLS", "RPC",
    "DistlogClient",
    products: nio + arguments),
]

let tests: [Target] = [
  testSupport("TestSupport"),
  testSupport(
    "TestReplicas",
    uses: "Raft", "ClusterProtocol", "CommitLog", "LogState", "Maintenance", "Replication",
    "GroupCoordinator", "ReplicaSetup", "SimulatedDisk"),
  testSupport(
    "FuzzTargets",
    uses: "Protobuf", "TextFormats", "GRPCWire", "AccessControl", "JSON", "ProtobufJSON", "Terms",
    "KafkaWire", "ClusterProtocol", "LogAPI", "CommitLog", "AccessTokens", "Passwords", "HTTP2",
    "KafkaRecords", "S3", "LogState", "Indexing"),
  testSupport(
    "LocalServer",
    uses: "Protobuf", "Raft", "ClusterProtocol", "LogAPI", "CommitLog", "Serving", "LogState",
    "Maintenance", "Replication", "ReplicaAccess", "ReplicaRunner", "LogOperations",
    "Administration", "ReplicaSetup", "TestSupport",
    products: nio),
  .executableTarget(
    name: "scripted-worker", dependencies: ["DistlogClient"], path: "Tests/Support/ScriptedWorker",
    swiftSettings: settings()),
  test("Unit/IO", "FuzzTests", uses: "FuzzTargets"),
  test("Unit/Core", "ProtobufTests", uses: "Protobuf"),
  test(
    "Unit/Core", "KafkaWireTests",
    uses: "GRPCWire", "KafkaWire", "ClusterProtocol", "CommitLog", "Passwords", "Compression",
    "FuzzTargets"),
  test("Unit/Core", "GRPCWireTests", uses: "GRPCWire", "Protobuf"),
  test("Unit/IO", "CommitLogTests", uses: "CommitLog", "SimulatedDisk"),
  test("Unit/Core", "AccessControlTests", uses: "AccessControl"),
  test("Unit/IO", "ExpressionsTests", uses: "Expressions"),
  test("Unit/Core", "JSONTests", uses: "TextFormats", "JSON", "Raft"),
  test(
    "Unit/Core", "ProtobufJSONTests",
    uses: "TextFormats", "ProtobufJSON", "APIDescription", "TestSupport"),
  test(
    "Unit/Features", "BucketTests",
    uses: "Raft", "ClusterProtocol", "CommitLog", "LogState", "Maintenance", "Replication",
    "Bucket", "SimulatedDisk"),
  test("Unit/Core", "DiskPlannerTests", uses: "DiskPlanner"),
  test("Unit/Core", "JobsTests", uses: "Protobuf", "JSON", "Jobs"),
  test(
    "Unit/Node", "IndexingTests",
    uses: "Terms", "Raft", "ClusterProtocol", "CommitLog", "LogState", "Indexing", "SimulatedDisk"),
  test("Unit/Core", "MetricsTests", uses: "Metrics"),
  test(
    "Unit/Node", "LogStateTests",
    uses: "Protobuf", "Raft", "ClusterProtocol", "CommitLog", "LogState"),
  test(
    "Unit/Node", "ReplicationTests",
    uses: "Protobuf", "Jobs", "Raft", "ClusterProtocol", "CommitLog", "LogState", "Maintenance",
    "Replication", "SimulatedDisk", "TestReplicas"),
  test(
    "Unit/Features", "QueueTests",
    uses: "Protobuf", "Jobs", "Raft", "ClusterProtocol", "CommitLog", "LogState", "Replication",
    "QueueCoordinator", "SimulatedDisk", "TestSupport", "TestReplicas"),
  test(
    "Unit/Features", "ConsumerGroupTests",
    uses: "Protobuf", "Raft", "ClusterProtocol", "CommitLog", "LogState", "Maintenance",
    "Replication", "GroupCoordinator", "SimulatedDisk", "TestReplicas"),
  test(
    "Unit/Features", "KafkaGroupTests",
    uses: "Protobuf", "KafkaWire", "Raft", "ClusterProtocol", "CommitLog", "LogState",
    "Replication", "GroupCoordinator", "TransactionCoordinator", "MixedConsumers", "TestReplicas"),
  test(
    "Unit/Features", "TransactionTests",
    uses: "Protobuf", "Raft", "ClusterProtocol", "CommitLog", "LogState", "Replication",
    "GroupCoordinator", "TransactionCoordinator", "SimulatedDisk", "TestReplicas"),
  test(
    "Unit/Node", "NamedLogTests",
    uses: "Protobuf", "GRPCWire", "Raft", "ClusterProtocol", "CommitLog", "LogState", "Maintenance",
    "Replication", "SimulatedDisk", "TestReplicas"),
  test(
    "Unit/Node", "DiskSpaceTests",
    uses: "Protobuf", "Raft", "DiskPlanner", "ClusterProtocol", "CommitLog", "LogState",
    "Maintenance", "Replication", "GroupCoordinator", "ErasureCoordinator", "UserCoordinator",
    "SimulatedDisk", "TestReplicas"),
  test(
    "Unit/Node", "PackTests",
    uses: "Protobuf", "Raft", "ClusterProtocol", "CommitLog", "KafkaRecords", "LogState",
    "Maintenance", "Replication", "SimulatedDisk", "TestReplicas"),
  test(
    "Unit/Node", "ReplicaRecoveryTests",
    uses: "Protobuf", "Raft", "ClusterProtocol", "CommitLog", "LogState", "Maintenance",
    "Replication", "SimulatedDisk", "TestReplicas"),
  test(
    "Unit/Node", "ReplicaRunnerTests",
    uses: "Protobuf", "GRPCWire", "Raft", "ClusterProtocol", "LogAPI", "CommitLog", "TLS",
    "Serving", "RPC", "LogState", "Maintenance", "Replication", "ReplicaAccess", "ReplicaRunner",
    "LogOperations", "GRPCFrontend", "Administration", "TestSupport", "TestReplicas",
    products: nio + [.product(name: "NIOEmbedded", package: "swift-nio")]),
  test(
    "Unit/Simulation", "SimulationTests",
    uses: "Mutants", "Raft", "CommitLog", "SimulatedDisk", "Simulator", "TestSupport"),
  test(
    "Unit/Core", "BootstrapTests",
    uses: "Raft", "ClusterProtocol"),
  test("Unit/Core", "RaftCoreTests", uses: "Raft", "TestSupport"),
  test(
    "Unit/Client", "DistlogClientTests",
    uses: "Protobuf", "GRPCWire", "LogAPI", "CommitLog", "TLS", "RPC", "DistlogClient",
    "TestSupport",
    products: nio + [
      tracing, .product(name: "InMemoryTracing", package: "swift-distributed-tracing"),
    ]),
  test(
    "Unit/Client", "ClientProgramTests", uses: "JSON", "Metrics", "LogAPI", "HTTP1",
    "DistlogClient", "ClientProgram"),
  test("Unit/IO", "TLSTests", uses: "COpenSSL", "TLS", "TestSupport"),
  test("Unit/IO", "S3Tests", uses: "CommitLog", "S3"),
  test("Unit/IO", "AccessTokensTests", uses: "COpenSSL", "AccessTokens", "TestSupport"),
  test(
    "Unit/IO", "HTTP2Tests",
    uses: "CNghttp2", "HTTP2"),
  test(
    "Unit/IO", "RPCTests",
    uses: "Protobuf", "GRPCWire", "TLS", "HTTP2", "Serving", "RPC", "TestSupport",
    products: nio + logging + [.product(name: "NIOEmbedded", package: "swift-nio")]),
  test(
    "Unit/Node", "LogOperationsTests",
    uses: "Protobuf", "Terms", "Raft", "ClusterProtocol", "LogAPI", "CommitLog", "Replication",
    "ReplicaAccess", "ReplicaRunner", "LogOperations", "TestSupport", "LocalServer",
    products: nio),
  test(
    "Unit/Features", "GroupOperationsTests",
    uses: "Protobuf", "Raft", "ClusterProtocol", "LogAPI", "CommitLog", "LogState", "Replication",
    "ReplicaAccess", "ReplicaRunner", "LogOperations", "GroupCoordinator", "GroupOperations",
    "LocalServer", products: [nioCore]),
  test(
    "Unit/Node", "GRPCFrontendTests",
    uses: "Protobuf", "GRPCWire", "LogAPI", "RPC", "LogState", "Replication", "ReplicaRunner",
    "LogOperations", "GRPCFrontend"),
  test(
    "Unit/Features", "KafkaFrontendTests",
    uses: "AccessControl", "KafkaWire", "CommitLog", "KafkaRecords", "RPC", "LogState",
    "ReplicaRunner", "LogOperations", "AccessGate", "GroupOperations", "TransactionOperations",
    "KafkaFrontend", "LocalServer",
    products: nio + logging),
  test("Unit/Node", "AccessGateTests", uses: "AccessControl", "LogAPI", "AccessGate"),
  test("Unit/Server", "SettingsTests", uses: "ReplicaRunner", "Settings"),
  test(
    "Unit/Node", "ObservabilityTests",
    uses: "Raft", "ClusterProtocol", "ReplicaAccess", "ReplicaRunner", "Observability",
    products: logging),
  test("Unit/Server", "PortsTests", uses: "Settings", "Ports"),
  test("Unit/Programs", "BenchTests", uses: "Metrics", "distlog-bench"),
  test(
    "Process/Swift", "InteropTests", uses: "TestSupport"),
  test(
    "Process/Swift", "ProcessTests", uses: "CommitLog", "TestSupport"),
]

/// The tests that need the code of scripts/build/c-codec.sh. A variable selects them, and not that
/// code's presence, because SwiftPM caches what the manifest has found.
let codecTests: [Target] = [
  cOracle("CLogProto"),
  test(
    "Unit/Core", "CodecTests",
    uses: "Protobuf", "GRPCWire", "Raft", "ClusterProtocol", "LogAPI", "CLogProto"),
]
let hasCCodec: Bool = Context.environment["DISTLOG_C_CODEC"] != nil

/// What `make fuzz` builds; libFuzzer brings its `main`, so that an ordinary build cannot link it.
let fuzzing: [Target] =
  Context.environment["DISTLOG_FUZZ"] == nil
  ? [] : [fuzzRunner("distlog-fuzz", uses: "FuzzTargets")]

let package = Package(
  name: "distlog",
  products: [
    .library(name: "CommitLog", targets: ["CommitLog"]),
    .library(name: "DistlogClient", targets: ["DistlogClient"]),
  ],
  dependencies: [
    .package(url: "https://github.com/apple/swift-nio", from: "2.101.2"),
    .package(url: "https://github.com/apple/swift-argument-parser", from: "1.8.2"),
    .package(url: "https://github.com/apple/swift-log", from: "1.16.2"),
    .package(url: "https://github.com/apple/swift-distributed-tracing", from: "1.7.3"),
    .package(url: "https://github.com/jpsim/Yams", from: "6.2.2"),
  ],
  targets: core + io + client + node + features + server + simulation + programs + tests + fuzzing
    + (hasCCodec ? codecTests : []),
  swiftLanguageModes: [.v6]
)

requireTopDown(package.targets)
require(features, useOnly: usedFeatures)
require("Raft", reachesNoneOf: ["Protobuf", "GRPCWire"], in: package.targets)
for name in ["CommitLog", "DistlogClient"] {
  require(name, reachesNoneOf: ["CSnappy", "CLz4", "CZstd", "CCurl", "CRE2"], in: package.targets)
}
// `ReplicaSetup` uses all coordinators.
for name in ["Replication", "LogOperations", "ReplicaSetup", "Bucket"] {
  require(
    name, reachesNoneOf: ["RPC", "HTTP1", "HTTP2", "TLS", "NIOPosix", "NIOHTTP1"],
    in: package.targets)
}

// SwiftPM builds one program or all, and all tests or none. This selects some, as in `distlogd|JSONTests`.
if let names = Context.environment["DISTLOG_BUILD_ONLY"] {
  package.targets = needed(for: names.components(separatedBy: "|"), of: package.targets)
  package.products = []
}

// CI's build is optimized, and its tests use `@testable import`. Optimizing a line takes several times as long as compiling
// it, which does not pay for the tests' own code, nor for modules in which the tests spend little time.
if Context.environment["DISTLOG_CI_BUILD"] != nil {
  let cold: Set<String> = [
    "S3", "ClientProgram", "Settings", "ReplicaSetup", "UserOperations", "APIDescription",
    "HTTPFrontend", "KafkaFrontend",
    "Ports", "Administration", "Joining", "Agent", "distlogd", "distlog-client", "distlog-sim",
    "distlog-bench",
  ]
  for target in package.targets {
    let isCold = cold.contains(target.name) || target.path?.hasPrefix("Tests/") == true
    target.swiftSettings?.append(.unsafeFlags(["-enable-testing"] + (isCold ? ["-Onone"] : [])))
  }
}

// MARK: - Helpers

/// What every Swift target is compiled with. A function: top-level constants are actor-isolated in a manifest.
func settings() -> [SwiftSetting] {
  [
    .enableUpcomingFeature("ExistentialAny"),
    .enableUpcomingFeature("InternalImportsByDefault"),
    .enableUpcomingFeature("MemberImportVisibility"),
    .treatAllWarnings(as: .error),
  ]
}

func layer(
  _ folder: String, _ name: String, uses: String..., products: [Target.Dependency] = [],
  embedding files: String...
) -> Target {
  .target(
    name: name, dependencies: uses.map { .byName(name: $0) } + products,
    path: "Sources/\(folder)/\(name)", resources: files.map { .embedInCode($0) },
    swiftSettings: settings())
}

func program(_ name: String, uses: String..., products: [Target.Dependency] = []) -> Target {
  .executableTarget(
    name: name, dependencies: uses.map { .byName(name: $0) } + products,
    path: "Sources/Programs/\(name)", swiftSettings: settings())
}

func system(_ folder: String, _ name: String, pkgConfig: String, apt: String) -> Target {
  .systemLibrary(
    name: name, path: "Sources/\(folder)/\(name)", pkgConfig: pkgConfig, providers: [.apt([apt])])
}

func cSources(_ folder: String, _ name: String, uses: String...) -> Target {
  .target(
    name: name, dependencies: uses.map { .byName(name: $0) }, path: "Sources/\(folder)/\(name)")
}

/// RE2's shared library has another name in each release of a distribution, so the server gets a copy of the static one.
/// That works for the versions without Abseil, as in Debian 12.
func re2Library() -> String {
  let header: String? = try? String(contentsOfFile: "/usr/include/re2/re2.h", encoding: .utf8)
  let isDebian: Bool = FileManager.default.fileExists(atPath: "/etc/debian_version")
  return isDebian && header?.contains("absl/") == false ? ":libre2.a" : "re2"
}

/// What is generated for libprotobuf-c, which tests compare the codec with.
func cOracle(_ name: String) -> Target {
  .target(
    name: name, path: "Tests/Support/\(name)", linkerSettings: [.linkedLibrary("protobuf-c")])
}

/// Code that several test targets share; never linked into a program.
func testSupport(_ name: String, uses: String..., products: [Target.Dependency] = []) -> Target {
  .target(
    name: name, dependencies: uses.map { .byName(name: $0) } + products,
    path: "Tests/Support/\(name)",
    swiftSettings: settings())
}

/// A program whose `main` comes from libFuzzer.
func fuzzRunner(_ name: String, uses: String...) -> Target {
  .executableTarget(
    name: name, dependencies: uses.map { .byName(name: $0) }, path: "Tests/Long/FuzzRunner",
    swiftSettings: settings())
}

func test(
  _ folder: String, _ name: String, uses: String..., products: [Target.Dependency] = []
) -> Target {
  let path: String = "Tests/\(folder)/\(name)"
  return .testTarget(
    name: name, dependencies: uses.map { .byName(name: $0) } + products, path: path,
    exclude: notSwift(in: path), swiftSettings: settings())
}

/// What lies beside a test's Swift files: scripts that it starts, folders of data.
func notSwift(in folder: String) -> [String] {
  let path = "\(Context.packageDirectory)/\(folder)"
  let names = (try? FileManager.default.contentsOfDirectory(atPath: path)) ?? []
  return names.filter { !$0.hasSuffix(".swift") }.sorted()
}

/// The named targets, and all that they use.
func needed(for names: [String], of targets: [Target]) -> [Target] {
  var needed: Set<String> = Set(names)
  let unknown: Set<String> = needed.subtracting(targets.map(\.name))
  precondition(unknown.isEmpty, "there are no targets \(unknown)")
  for target in targets.reversed() where needed.contains(target.name) {
    for case .byNameItem(let used, _) in target.dependencies { needed.insert(used) }
  }
  return targets.filter { needed.contains($0.name) }
}

/// Stops the build when a target uses one that is listed below it.
func requireTopDown(_ targets: [Target]) {
  var listed: Set<String> = []
  for target in targets {
    for case .byNameItem(let name, _) in target.dependencies {
      precondition(listed.contains(name), "\(target.name) must not use \(name)")
    }
    listed.insert(target.name)
  }
}

/// Stops the build when a feature uses one that `allowed` does not name for it. The core is listed above all features, so
/// `requireTopDown` keeps it from using any.
func require(_ features: [Target], useOnly allowed: [String: Set<String>]) {
  func folder(of target: Target) -> String { target.path?.components(separatedBy: "/")[2] ?? "" }
  for target in features {
    let own: String = folder(of: target)
    for case .byNameItem(let name, _) in target.dependencies {
      guard let used = features.first(where: { $0.name == name }).map(folder), used != own else {
        continue
      }
      precondition(
        allowed[own]?.contains(used) == true,
        "\(own) must not use \(used): \(target.name) -> \(name)")
    }
  }
}

/// Stops the build when the target `name` uses one of these modules, directly or through other targets.
func require(_ name: String, reachesNoneOf forbidden: Set<String>, in targets: [Target]) {
  precondition(targets.contains { $0.name == name }, "there is no target \(name)")
  var paths = [name: name]
  // A target comes after all that it uses, so one pass is enough.
  for target in targets.reversed() {
    guard let path = paths[target.name] else { continue }
    for dependency in target.dependencies {
      switch dependency {
      case .byNameItem(let used, _), .targetItem(let used, _), .productItem(let used, _, _, _):
        precondition(!forbidden.contains(used), "\(name) must not use \(used): \(path) -> \(used)")
        paths[used] = "\(path) -> \(used)"
      @unknown default: preconditionFailure("\(target.name) has an unknown kind of dependency")
      }
    }
  }
}
