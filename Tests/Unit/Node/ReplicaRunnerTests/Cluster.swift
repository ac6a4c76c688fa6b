import Administration
import ClusterProtocol
import CommitLog
import GRPCFrontend
import Maintenance
import ReplicaAccess
import ReplicaRunner
import Replication
import LogOperations
import NIOCore
import NIOPosix
import RPC
import Raft
import Serving
import Synchronization
import TLS
import TestReplicas
import TestSupport

/// Several servers in one process, with real sockets, mutual TLS and files.
final class Cluster {
  let folder: TemporaryFolder
  let cluster = UniqueID.random()
  let log = UniqueID.random()
  var nodes: [Node] = []

  init(_ count: Int = 3, segmentBytes: Int = 1 << 20) async throws {
    folder = try TemporaryFolder()
    for number in 1...count { nodes.append(try await Node(number, self, segmentBytes)) }
    let members = nodes.map(\.member)
    for node in nodes { try await node.start(members) }
  }

  func stop() async throws {
    for node in nodes { try await node.stop() }
  }

  /// Returns the leader, when all running servers agree on it.
  func leader() async throws -> Node {
    let up = nodes.filter { $0.runner != nil }
    return try await eventually("the running servers have not agreed on a leader") {
      guard let leader = up.first(where: { $0.status.role == .leader }) else { return nil }
      return up.allSatisfy { $0.status.leader == leader.id } ? leader : nil
    }
  }

  /// Waits until all running servers have applied all entries.
  func settle() async throws {
    let up = nodes.filter { $0.runner != nil }
    _ = try await eventually("the running servers have not applied the same entries") {
      let ends = Set(up.map { $0.status.appliedIndex })
      let last = up.map { $0.status.lastIndex }.max()
      return ends.count == 1 && ends.first == last ? true : nil
    }
  }
}

/// One server of a cluster.
final class Node {
  let id: NodeID
  let member: Member
  let port: Int
  private var path: String
  private let segmentBytes: Int
  private var identity: LogIdentity
  private let group = MultiThreadedEventLoopGroup(numberOfThreads: 1)
  private let endpoint: RaftEndpoint
  private var server: RPCServer?
  private(set) var disk: DiskThread?
  private(set) var readers: DiskThread?
  let tester = Tester()
  private(set) var service: LogService?
  private(set) var runner: ReplicaRunner?
  private var isNew = true
  private let told = Notices()

  /// The name in the servers' certificates. Only certificates with this name may call raft.v1.
  static let peerName = "node1"

  init(_ number: Int, _ cluster: Cluster, _ segmentBytes: Int) async throws {
    self.segmentBytes = segmentBytes
    path = "\(cluster.folder.path)/n\(number)"
    identity = LogIdentity(
      clusterID: cluster.cluster, storageID: .random(), logInstanceID: cluster.log)
    endpoint = RaftEndpoint(
      isPeer: { $0.identity?.commonName == Node.peerName }, permits: { _, _, _ in true })
    // The servers must know each other's ports before they start.
    port = try await Self.freePort(group)
    id = NodeID(identity.storageID)
    member = Member(
      id, name: "n\(number)", address: "127.0.0.1:\(port)", isLearner: false)
  }

  /// Below the range of ports for outgoing connections, which could take the port before the server
  /// does.
  private static func freePort(_ group: MultiThreadedEventLoopGroup) async throws -> Int {
    for _ in 0..<50 {
      guard let free = try? await listen(port: .random(in: 10_000..<32_000), [], group) else {
        continue
      }
      await free.drain(timeout: .zero)
      return free.port
    }
    throw ClusterError.noFreePort
  }

  private enum ClusterError: Error { case noFreePort }

  private static func listen(
    port: Int, _ methods: [RPCMethod], _ group: MultiThreadedEventLoopGroup
  ) async throws -> RPCServer {
    let files = try TestCertificates.shared.get().leaf(peerName, usage: .node)
    let tls = try TLSContext.server(
      certificate: files.certificate, key: files.key,
      ca: TestCertificates.shared.get().authority().certificate)
    return try await RPCServer.start(
      RPCServerConfiguration(host: "127.0.0.1", port: port, tls: tls), methods: methods,
      group: group)
  }

  func start(_ initialMembers: [Member]) async throws {
    var settings = Replica<LinuxDisk>.Settings()
    settings.log.newIdentity = { [identity] in identity }
    settings.log.segmentBytes = segmentBytes
    // Test builds are slow, and run beside other tests. With the usual timeouts, leaders would be
    // deposed.
    settings.raft.electionTimeout = 1_500_000_000...2_500_000_000
    settings.slowDisk = 60_000_000_000
    // Tests start retention runs themselves.
    settings.maintenance.retentionInterval = 0
    let replica = try Replica(
      path, disk: LinuxDisk(), settings: settings, initialMembers: initialMembers, isNew: isNew,
      random: SeededRandom(seed: UInt64.random(in: .min ... .max)),
      at: Instant(nanoseconds: NIODeadline.now().uptimeNanoseconds))
    isNew = false
    let files = try TestCertificates.shared.get().leaf(Self.peerName, usage: .node)
    var runnerSettings = ReplicaRunner.Settings()
    runnerSettings.tls = try TLSContext.client(
      ca: TestCertificates.shared.get().authority().certificate, certificate: files.certificate,
      key: files.key)
    let disk = DiskThread()
    let runner = ReplicaRunner(
      replica, settings: runnerSettings, diskThread: disk, eventLoop: group.next()
    ) { [told] notice in told.list.withLock { $0.append(notice) } }
    self.disk = disk
    self.runner = runner
    let service = try makeService(runner)
    self.service = service
    let slot = LogServiceSlot()
    slot.fill(service)
    let rules = SubjectRules(
      permits: { _, _, _ in true }, denials: { _, _ in [] }, subjects: { [] })
    let methods = GRPCService.methods(of: slot, rules: rules) { [tester] _ in
      { call in
        call.connection.authorization = tester
        return nil
      }
    }
    server = try await Self.listen(port: port, endpoint.methods + methods, group)
    endpoint.attach(runner)
    runner.start(
      onCommit: service.committed, onLogsChange: service.logsChanged,
      onServersChange: service.serversChanged)
  }

  /// The log.v1 service of this server. Every client may produce and consume.
  private func makeService(_ runner: ReplicaRunner) throws -> LogService {
    let limits = ServiceLimits()
    let readers = DiskThread()
    self.readers = readers
    let about = ServerDescription(
      nodeID: member.name, clusterID: "\(identity.clusterID)", advertisedAddress: member.address,
      segmentBytes: 1 << 20, logCreated: 0)
    let administrator = ClusterAdministrator(
      runner, about, started: 0, limits: [], dataFolder: path)
    let core = LogServiceCore(
      runner, limits: limits, about: about, cluster: administrator,
      coldReads: readers, scans: readers,
      clock: { UInt64(NIODeadline.now().uptimeNanoseconds) })
    return LogService(core, on: [group.next()])
  }

  /// Stops everything that ends with the process. The files stay.
  func leave() async throws {
    endpoint.attach(nil)
    await server?.drain(timeout: .milliseconds(1))
    server = nil
    try await runner?.stop()
    runner = nil
    disk?.stop()
    disk = nil
    readers?.stop()
    readers = nil
    service = nil
  }

  func comeBack(_ initialMembers: [Member]) async throws {
    try await start(initialMembers)
  }

  /// Starts with an empty data folder, as a new server at the same address.
  func comeBackWiped() async throws {
    path += "-wiped"
    identity = LogIdentity(
      clusterID: identity.clusterID, storageID: .random(), logInstanceID: identity.logInstanceID)
    isNew = true
    try await start([])
  }

  /// The events since the last call.
  func notices() -> [RaftEvent] {
    told.list.withLock { told in
      defer { told.removeAll() }
      return told
    }
  }

  func stop() async throws {
    if runner != nil { try await leave() }
    try await group.shutdownGracefully()
  }

  var status: RaftStatus { runner?.status ?? RaftStatus() }

  /// Reads all records from the files of a stopped server.
  func records() throws -> [[UInt8]] {
    let log = try CommitLog.open(path)
    var values: [[UInt8]] = []
    var next = log.offsets.lowerBound
    while next < log.offsets.upperBound {
      let read = try log.read(from: next)
      values += read.map(\.value)
      next += UInt64(read.count)
    }
    try log.close()
    return values
  }
}

private final class Notices: Sendable {
  let list = Mutex<[RaftEvent]>([])
}

struct NeverHappened: Error, CustomStringConvertible {
  let description: String
}

/// Repeats `body` until it returns a value, for at most 20 s.
///
/// - Parameter what: the error's text if `body` never returns a value.
func eventually<Value>(_ what: String, _ body: () throws -> Value?) async throws -> Value {
  let end = NIODeadline.now() + .seconds(60)
  while NIODeadline.now() < end {
    if let value = try body() { return value }
    try await Task.sleep(for: .milliseconds(10))
  }
  throw NeverHappened(description: what)
}

extension ReplicaRunner {
  /// Appends records with one request.
  func append(_ records: [Record]) async -> AppendOutcome {
    await withCheckedContinuation { continuation in
      let call = NotingCall()
      let batch = AppendBatch { batch, term in
        batch.answer(term: term)
        continuation.resume(returning: call.outcomes[0])
      }
      batch.add(records, for: call)
      append(batch)
    }
  }
}

extension Node {
  /// A connection for clients of log.v1.
  func channel(streamWindow: Int = 1 << 20) throws -> RPCChannel {
    let files = try TestCertificates.shared.get().leaf("root")
    let tls = try TLSContext.client(
      ca: TestCertificates.shared.get().authority().certificate, certificate: files.certificate,
      key: files.key)
    var configuration = RPCChannelConfiguration(host: "127.0.0.1", port: port, tls: tls)
    configuration.streamWindow = streamWindow
    return RPCChannel(configuration, on: MultiThreadedEventLoopGroup.singleton.next())
  }

  /// Appends one record, and returns its offset.
  func append(_ value: String) async throws -> UInt64 {
    try await append([Record(value: Array(value.utf8))])
  }

  func append(_ records: [Record]) async throws -> UInt64 {
    let outcome = await runner?.append(records)
    guard case .appended(let offset, let count, _, false)? = outcome, count == records.count else {
      throw NeverHappened(description: "the records were not appended: \(outcome as Any)")
    }
    return offset
  }
}

/// The caller of all calls to a server.
final class Tester: CallAuthorization, Sendable {
  let subject = "tester"
  /// Whether changes that have to wait may still take effect.
  let isAllowed = Atomic(true)

  func laterCheck(of path: String) -> @Sendable (String?) -> Bool {
    { [self] _ in isAllowed.load(ordering: .relaxed) }
  }

  func permittedObjects(of path: String) -> @Sendable (String) -> Bool { { _ in true } }

  func rights(of path: String) -> ObjectRights { .all }
}
