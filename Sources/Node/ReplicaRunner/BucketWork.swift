package import ClusterProtocol
package import CommitLog
package import LogAPI
package import Maintenance
package import NIOCore
package import Raft
import ReplicaAccess
package import Replication

/// What the runner needs of a bucket. Eviction and the reports of servers are part of the core, and uploads are not.
/// The functions that are not asynchronous run on the replica's event loop.
package protocol BucketWork: AnyObject, Sendable {
  /// `addressOf` gives the address of a server that is connected.
  typealias Maker =
    @Sendable (Replica<LinuxDisk>, any EventLoop, _ addressOf: @escaping (NodeID) -> String?) ->
    any BucketWork

  var alarms: [ServerAlarm] { get }
  /// Whether the store keeps old versions of deleted objects. Any thread.
  var keepsVersions: Bool { get }

  func start(_ runner: ReplicaRunner?)
  /// Called after each turn of the replica.
  func advance()
  func read(_ job: BucketJob)
  func info() async -> BucketInfo
  func sweep() async -> BucketSweep
  func check() async
  func stop() async
}
