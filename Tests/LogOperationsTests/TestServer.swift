import Administration
import ClusterProtocol
import CommitLog
import Coordinators
import GroupAccess
import GroupRunner
import LogAPI
import LogGroup
import LogOperations
import NIOCore
import NIOPosix
import Raft
import TestSupport

/// The operations of one server with a data folder, without any front end.
final class TestServer: Sendable {
  static let root = Requester("root") { _, _ in true }

  let group: LocalGroup
  let service: LogService
  private let folder: TemporaryFolder
  private let threads = MultiThreadedEventLoopGroup(numberOfThreads: 1)
  private let disk = DiskThread()
  private let readers = DiskThread()

  var core: LogServiceCore { service.core }
  var loop: ServiceLoop { service.loops[0] }

  init(limits: ServiceLimits = ServiceLimits()) async throws {
    folder = try TemporaryFolder()
    let identity = LogIdentity(clusterID: .random(), storageID: .random(), logInstanceID: .random())
    let member = Member(
      NodeID(identity.storageID), name: "n1", address: "127.0.0.1:1", isLearner: false)
    var settings = Replica<LinuxDisk>.Settings()
    settings.useCoordinators()
    settings.log.newIdentity = { identity }
    settings.log.segmentBytes = 1 << 20
    settings.slowDisk = 60_000_000_000
    let replica = try Replica(
      folder.file("data"), disk: LinuxDisk(), settings: settings, initialMembers: [member],
      isNew: true, random: SeededRandom(seed: 1), at: GroupRunner.now())
    let runner = GroupRunner(
      replica, settings: GroupRunner.Settings(), diskThread: disk, eventLoop: threads.next()
    ) { _ in }
    group = LocalGroup(runner)
    let about = ServerDescription(
      nodeID: member.name, clusterID: "\(identity.clusterID)", advertisedAddress: member.address,
      segmentBytes: 1 << 20, logCreated: 0)
    let core = LogServiceCore(
      group, limits: limits, about: about,
      cluster: ClusterAdministrator(
        runner, about, started: 0, limits: [], dataFolder: folder.file("data")),
      coldReads: readers, scans: readers, clock: { NIODeadline.now().uptimeNanoseconds })
    service = LogService(core, on: [threads.next()])
    runner.start(onCommit: service.committed, onLogsChange: service.logsChanged)
    await runner.wait(within: .seconds(60)) { $0.isReady }
    _ = try await core.commands.run(.finishUpgrade, [], by: Self.root)
  }

  func stop() async throws {
    readers.stop()
    try await group.runner.stop()
    disk.stop()
    try await threads.shutdownGracefully()
  }

  @discardableResult
  func onLoop<Value: Sendable>(_ body: @escaping @Sendable () throws -> Value) async throws -> Value
  {
    try await loop.eventLoop.submit(body).get()
  }

  /// Begins an operation on the event loop, and waits for its result.
  func result<Value: Sendable>(
    _ begin: @escaping @Sendable (_ done: @escaping (Result<Value, OperationError>) -> Void) -> Void
  ) async throws -> Value {
    try await withCheckedThrowingContinuation { waiter in
      loop.eventLoop.execute { begin { waiter.resume(with: $0) } }
    }
  }

  @discardableResult
  func run<Request: LogCommand>(_ command: Request) async throws -> Request.Response {
    try await core.commands.run(command, by: Self.root)
  }

  func create(_ log: String) async throws {
    var request = CreateLogRequest()
    request.name = log
    request.ifNotExists = true
    try await run(request)
  }

  /// Returns the offset of the first record.
  @discardableResult
  func append(
    _ values: [String], to log: String = "default", key: String = "",
    expecting offset: UInt64? = nil
  ) async throws -> UInt64 {
    var records = CheckedRecords(core.validator)
    for value in values {
      var record = LogAPI.Record()
      (record.value, record.key) = (Array(value.utf8), Array(key.utf8))
      try records.add(record)
    }
    return try await result { [self, records] in
      loop.appender.append(records, to: log, expectedOffset: offset, by: "root", $0)
    }
  }
}

/// The reason with which an operation fails; nil if it succeeds.
func reason(of operation: () async throws -> some Any) async -> String? {
  do { _ = try await operation() } catch { return (error as? OperationError)?.reason ?? "\(error)" }
  return nil
}
