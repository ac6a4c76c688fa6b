import Bucket
import ClusterProtocol
import CommitLog
import Replication
import LogState
import Raft

/// The clusters on one prefix. It lets time pass, writes records, and checks each change of the store and each restore point.
final class PrefixWorld {
  private static let step: UInt64 = 2_000_000
  private static let tick: UInt64 = 10_000_000
  /// How long anything may take without faults, in nanoseconds.
  private static let patience: UInt64 = 15 * Plan.second

  let bucket: SimulatedBucket
  var random: SeededRandom
  var verdict: Simulation.Verdict
  /// By the numbers of their histories.
  private(set) var clusters: [PrefixCluster] = []
  /// The objects that were stored, in order.
  private(set) var uploads: [ObjectName] = []
  private let options: Simulation.Options
  private var contents: [ObjectName: PrefixContents] = [:]

  init(_ options: Simulation.Options) {
    self.options = options
    let draws = Draws(options)
    bucket = SimulatedBucket(draws, nodes: 0)
    random = SeededRandom(seed: options.seed)
    verdict = Simulation.Verdict(draws: draws, nodes: 1)
  }

  var store: SimulatedStore { bucket.store }
  var running: [PrefixCluster] { clusters.filter(\.isRunning) }

  func note(_ what: @autoclosure () -> String) {
    if store.now >= options.traceFrom { options.trace?("\(Double(store.now) / 1e9) \(what())") }
  }

  /// - Parameter address: nil for a new one.
  func addCluster(at address: String? = nil) -> PrefixCluster {
    let cluster = PrefixCluster(
      clusters.count, address: address ?? "site\(clusters.count):1", bucket)
    clusters.append(cluster)
    return cluster
  }

  // MARK: Time

  func run(for time: UInt64) throws {
    for _ in 0..<time / Self.step { try advance() }
  }

  /// - Parameter missing: describes what has yet to happen; nil ends the wait.
  func wait(for cluster: PrefixCluster, _ missing: () throws -> String?) throws {
    let end: UInt64 = store.now + Self.patience
    while let what = try missing() {
      guard store.now < end else {
        let status: String = cluster.uploader.map { "\($0.status.phase) \($0.status.detail)" } ?? ""
        throw Breach("no progress without faults: \(what); history \(cluster.history): \(status)")
      }
      try run(for: 10 * Self.tick)
    }
  }

  private func advance() throws {
    store.now += Self.step
    store.deliverLate()
    try checkChanges()
    for cluster in running {
      if store.now % Self.tick == 0 {
        cluster.tick()
        try write(to: cluster)
      }
      try cluster.uploader?.advance()
      verdict.events += 1
      try checkChanges()
      try follow(cluster)
    }
  }

  private func write(to cluster: PrefixCluster) throws {
    let log: Int = random.below(cluster.contents.logs.count)
    verdict.proposed += 1
    try cluster.append(UInt32(verdict.proposed), to: log)
    verdict.acknowledged += 1
    guard random.oneIn(150) else { return }
    if random.oneIn(3) { return try cluster.empty(log) }
    try cluster.truncate(log, before: random.below(cluster.contents.logs[log].end))
  }

  // MARK: Checks

  func checkChanges() throws {
    if let breach = store.breach { throw Breach(breach) }
    for change in exchange(&store.changes, with: []) {
      note("history \(change.history) \(change.bytes == nil ? "deletes" : "puts") \(change.name)")
      let word: UInt64 = store.now ^ UInt64(change.bytes?.count ?? 0)
      verdict.traceHash = (verdict.traceHash ^ word) &* 0x100_0000_01B3
      if change.bytes != nil, let name = ObjectName(change.name) { uploads.append(name) }
      try bucket.checker.check(change)
    }
  }

  private func follow(_ cluster: PrefixCluster) throws {
    let state: ReplicatedState = cluster.node.applied
    guard let name = ObjectName(state.bucket.manifest), contents[name] == nil else { return }
    note(
      "history \(cluster.history) commits \(name); evicted: \(cluster.node.engine.evictedThrough)")
    contents[name] = cluster.contents(at: state.bucket.index)
    if cluster.node.engine.evictedThrough > 0 { verdict.evictions += 1 }
    let new: Manifest? = try bucket.checker.follow(
      state.bucket, at: state.position.index, of: cluster.history)
    if let new, new.isRestorePoint, isWhole(new) { try checkRestore(of: new) }
  }

  /// Whether no fault has hit the manifest or one of its objects.
  func isWhole(_ manifest: Manifest) -> Bool {
    store.lost.isEmpty
      || !([manifest.name] + manifest.objects.map(\.name)).contains { store.lost.contains("\($0)") }
  }

  /// Starts a cluster from a committed restore point.
  func restore(_ manifest: Manifest, as cluster: PrefixCluster) throws {
    let point: RestorePoint = try RestorePoint(
      "\(manifest.name)", in: StoreClient(store, hasFaults: false))
    try cluster.begin(from: point, with: contents[manifest.name] ?? PrefixContents())
  }

  func checkRestore(of manifest: Manifest) throws {
    verdict.restores += 1
    let drill = PrefixCluster(-1, address: "drill:1", bucket)
    do {
      try restore(manifest, as: drill)
      try drill.contents.check(drill.node)
    } catch {
      throw Breach("the restore point \(manifest.name): \(error)")
    }
  }

  /// Stops all clusters. Each protected one has to have all its records, and so has its last restore point.
  func stopAndCheck() throws {
    for cluster in clusters { cluster.stop() }
    let checker: BucketChecker = bucket.checker
    for history in checker.keeps.protected {
      if let point = checker.keeps.lastPoint(of: history), isWhole(point) {
        try checkRestore(of: point)
      }
      guard checker.current[history].map(isWhole) == true else { continue }
      do { try clusters[history].checkRecords() } catch {
        throw Breach("invariant 8: history \(history) lacks records: \(error)")
      }
    }
  }
}
