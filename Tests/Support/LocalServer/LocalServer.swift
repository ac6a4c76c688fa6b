import Administration
import ClusterProtocol
package import CommitLog
package import ReplicaAccess
package import ReplicaRunner
import LogAPI
import ReplicaSetup
import Replication
package import LogOperations
import NIOCore
import NIOPosix
import Raft
import TestSupport

/// A cluster of one server in this process, with a data folder and the current feature level, but without ports.
package final class LocalServer<Group: ReplicaAccess>: Sendable {
  package let group: Group
  package let service: LogService
  private let runner: ReplicaRunner
  private let folder: TemporaryFolder
  private let threads = MultiThreadedEventLoopGroup(numberOfThreads: 1)
  private let disk = DiskThread()
  private let readers = DiskThread()

  /// - Parameter makeGroup: returns what the operations use in place of the runner.
  package init(
    limits: ServiceLimits = .init(), options: CommitLog.Options = .init(),
    clock: @escaping @Sendable () -> UInt64, features: (Group) -> [any ServerFeature] = { _ in [] },
    group makeGroup: (ReplicaRunner) -> Group
  ) async throws {
    folder = try TemporaryFolder()
    let identity = LogIdentity(clusterID: .random(), storageID: .random(), logInstanceID: .random())
    let member = Member(
      NodeID(identity.storageID), name: "n1", address: "127.0.0.1:1", isLearner: false)
    var settings = Replica<LinuxDisk>.Settings()
    settings.log = options
    settings.useCoordinators()
    settings.log.newIdentity = { identity }
    settings.log.segmentBytes = 1 << 20
    settings.slowDisk = 60_000_000_000
    let replica = try Replica(
      folder.file("data"), disk: LinuxDisk(), settings: settings, initialMembers: [member],
      isNew: true, random: SeededRandom(seed: 1), at: ReplicaRunner.now())
    runner = ReplicaRunner(
      replica, settings: ReplicaRunner.Settings(), diskThread: disk, eventLoop: threads.next()
    ) { _ in }
    group = makeGroup(runner)
    let about = ServerDescription(
      nodeID: member.name, clusterID: "\(identity.clusterID)", advertisedAddress: member.address,
      segmentBytes: 1 << 20, logCreated: 0)
    let core = LogServiceCore(
      group, limits: limits, about: about,
      cluster: ClusterAdministrator(
        runner, about, started: 0, limits: [], dataFolder: folder.file("data")),
      features: features(group), coldReads: readers, scans: readers, clock: clock)
    service = LogService(core, on: [threads.next()])
    runner.start(onCommit: service.committed, onLogsChange: service.logsChanged)
    await runner.wait(within: .seconds(60)) { $0.isReady }
    _ = try await core.dispatcher.run(
      .finishUpgrade, serialized: [], by: Requester("root") { _, _ in true })
  }

  package func stop() async throws {
    readers.stop()
    try await runner.stop()
    disk.stop()
    try await threads.shutdownGracefully()
  }
}
