import ClusterProtocol
import CommitLog
import Maintenance
import Replication
import LogState
import Raft
import SimulatedDisk

/// A cluster of one server on the prefix, with the records that it has to have. It can be stopped, copied and started again.
final class PrefixCluster {
  typealias Node = Replica<SimulatedDisk>

  let history: Int
  let address: String
  private(set) var contents: PrefixContents = .init()
  /// Nil while it is stopped.
  private(set) var uploader: ClusterUploader?
  private let bucket: SimulatedBucket
  private let cluster: HistoryCluster
  /// The contents after each change, with the entry that was the last one then.
  private var past: [(index: UInt64, contents: PrefixContents)] = []

  /// One of the three `begin` methods has to follow.
  init(_ history: Int, address: String, _ bucket: SimulatedBucket) {
    (self.history, self.address, self.bucket) = (history, address, bucket)
    cluster = HistoryCluster(
      random: bucket.store.random.fork(),
      store: StoreClient(bucket.store, history: history, hasFaults: false))
    cluster.checkedBytesPerDay = bucket.checkedBytesPerDay
  }

  var node: Node { cluster.nodes[0] }
  var isRunning: Bool { uploader != nil }

  func contents(at index: UInt64) -> PrefixContents {
    past.last { $0.index <= index }?.contents ?? PrefixContents()
  }

  // MARK: Starting and stopping

  func beginEmpty() throws {
    cluster.wallClock.jump(to: Int64(bucket.store.now))
    cluster.evicts = !bucket.store.random.oneIn(4)
    try cluster.addServer()
    _ = try cluster.request(.finishUpgrade)
    for name in contents.logs.compactMap(\.name) { try create(name) }
    startUploader()
  }

  func begin(from point: RestorePoint, with contents: PrefixContents) throws {
    let disk = SimulatedDisk()
    cluster.wallClock.jump(to: Int64(bucket.store.now))
    try point.restore(into: HistoryCluster.path, disk: disk, options: cluster.options())
    (self.contents, past) = (contents, [(point.manifest.lastIndex, contents)])
    try start(on: disk, evicts: nil)
  }

  func begin(asCopyOf original: PrefixCluster) throws {
    (contents, past) = (original.contents, original.past)
    try start(on: original.node.engine.disk, evicts: nil)
  }

  func stop() { uploader = nil }

  /// - Parameter evicts: nil lets chance decide.
  func restart(evicts: Bool? = nil) throws { try start(on: node.engine.disk, evicts: evicts) }

  private func start(on disk: SimulatedDisk, evicts: Bool?) throws {
    cluster.wallClock.jump(
      to: Int64(bucket.store.now) - Int64(cluster.now + HistoryCluster.downtime))
    cluster.evicts = evicts ?? !bucket.store.random.oneIn(4)
    try cluster.replaceServers(by: [disk.afterPowerCut(.all, &bucket.store.random)])
    startUploader()
  }

  private func startUploader() {
    cluster.wallClock.jump(to: Int64(bucket.store.now) - Int64(cluster.now))
    uploader = ClusterUploader(node, of: cluster, bucket, history: history, address: address)
  }

  /// Reads all records in a new process, which has no caches and uploads nothing. The cluster is stopped afterwards.
  func checkRecords() throws {
    try restart(evicts: true)
    stop()
    // The server may have stopped before it has adopted its last manifest.
    for _ in 0..<30 { cluster.tick() }
    try contents.check(node)
  }

  /// Lets 10 ms pass.
  func tick() {
    cluster.tick()
    for name in node.engine.objectFaults.keys.sorted() {
      node.engine.clearFault(of: name)
      uploader?.suspect(name)
    }
  }

  // MARK: Records

  func append(_ seed: UInt32, to log: Int) throws {
    _ = try cluster.append(PrefixContents.value(seed), to: contents.logs[log].name, as: nil)
    contents.logs[log].seeds.append(seed)
    noteChange()
  }

  func truncate(_ log: Int, before offset: UInt64) throws {
    guard offset > contents.logs[log].start else { return }
    if let name = contents.logs[log].name {
      try run(.changeLog(LogRequest(name, .truncate(before: offset))))
    } else {
      try run(
        .moveStart(
          node.disk.maintenance.starts.logStart(at: offset, applied: node.applied.position.index)))
    }
    contents.logs[log].start = offset
    noteChange()
  }

  /// Deletes a named log, and creates it again; truncates the default log.
  func empty(_ log: Int) throws {
    guard let name = contents.logs[log].name else {
      return try truncate(log, before: contents.logs[log].end)
    }
    try run(.changeLog(LogRequest(name, .delete)))
    try create(name)
    contents.logs[log] = PrefixContents.Log(name: name)
    noteChange()
  }

  private func create(_ name: String) throws {
    try run(.changeLog(LogRequest(name, .create(LogSettings(), ifNotExists: false))))
  }

  private func run(_ command: Command) throws {
    guard case .refused(let why)? = try cluster.request(command) else { return }
    throw Breach("history \(history) refuses \(command): \(why)")
  }

  private func noteChange() { past.append((node.applied.position.index, contents)) }
}
