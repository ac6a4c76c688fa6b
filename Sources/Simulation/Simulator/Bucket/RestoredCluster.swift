import CommitLog
import Replication
import Raft
import SimulatedDisk

/// A server that was restored from the bucket, and runs beside the simulated cluster.
final class RestoredCluster {
  let point: RestorePoint
  let node: Replica<SimulatedDisk>
  let uploader: ClusterUploader
  private let cluster: HistoryCluster

  init(_ name: ObjectName, _ bucket: SimulatedBucket) throws {
    let reader: StoreClient = StoreClient(bucket.store, history: 1, hasFaults: false)
    let disk: SimulatedDisk = SimulatedDisk()
    point = try RestorePoint("\(name)", in: reader)
    cluster = HistoryCluster(random: bucket.store.random.fork(), store: reader)
    cluster.wallClock.jump(to: Int64(bucket.store.now) - Int64(HistoryCluster.downtime))
    try point.restore(into: HistoryCluster.path, disk: disk, options: cluster.options())
    try cluster.replaceServers(by: [disk.afterPowerCut(.none, &bucket.store.random)])
    node = try cluster.leader()
    uploader = ClusterUploader(node, of: cluster, bucket, history: 1)
  }

  /// The value of the record that this history writes at an offset of the default log.
  static func value(at offset: UInt64) -> [UInt8] { Array("restored \(offset)".utf8) }

  /// Lets 10 ms pass.
  func tick(_ bucket: SimulatedBucket) throws {
    cluster.tick()
    if bucket.store.random.oneIn(10) {
      _ = try cluster.append(Self.value(at: node.committedEnd), to: nil, as: nil)
    }
    try uploader.advance()
  }
}
