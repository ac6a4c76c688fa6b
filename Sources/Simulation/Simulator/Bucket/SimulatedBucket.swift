import Bucket
import CommitLog
import Maintenance
import Replication
import Raft

/// The state of the runs with a bucket. It has a random stream of its own.
final class SimulatedBucket {
  /// Work of a node's threads for the bucket, or its result.
  enum Event {
    case upload, uploaded
    case fetch(ClosedRange<UInt64>, from: NodeID)
    case read(BucketJob)
    case result(BucketJobResult)
  }

  let store: SimulatedStore
  /// Those of the nodes' logs. Each uploader has its own.
  let clients: [StoreClient]
  let options: UploadOptions
  /// Nil if the nodes keep all records.
  let localBytes: UInt64?
  /// Of each node, for its checks before an eviction.
  let checkedBytesPerDay: UInt64
  var checker: BucketChecker
  /// The last entry that the checker has followed.
  var index: UInt64 = 0
  var second: RestoredCluster?
  /// For the id of each open `save`, the last change before it.
  var saves: [UInt64: UInt64] = [:]
  /// For each node, the objects that its state has named as damaged at the start of its last two jobs for packs.
  var damagedAtJobs: [Int: (before: [String], last: [String])] = [:]

  init(_ draws: Draws, nodes: Int) {
    var random = SeededRandom(seed: draws.seed ^ 0x6275_636B_6574)
    let store: SimulatedStore = SimulatedStore(random: random.fork())
    (self.store, checker) = (store, BucketChecker(store))
    clients = (0..<nodes).map { StoreClient(store, node: $0) }
    var options: UploadOptions = UploadOptions(
      interval: Plan.second / 3 + random.below(Plan.second),
      keep: Plan.second + random.below(2 * Plan.second))
    (options.garbageInterval, options.retryDelay) = (Plan.second / 2, Plan.second / 10)
    options.objectBytes = 8 << (10 + random.below(5 as Int))
    options.roundBytes = 4 * options.objectBytes
    localBytes = draws.has(.eviction) ? 1 + random.below(128 << 10 as UInt64) : nil
    // A budget begins with the bytes of an hour, which some runs use up.
    checkedBytesPerDay = random.oneIn(2) ? 0 : 24 << (14 + random.below(10 as Int))
    (options.checkedBytesPerDay, options.readingInterval) = (checkedBytesPerDay, Plan.second)
    store.verifiesUploads = random.oneIn(3)
    self.options = options
  }

  /// The restore points that take-overs have kept.
  var keptPoints: [KeptPoint] { store.objects.keys.sorted().compactMap { KeptPoint($0) } }

  /// The manifests that a kept point covers, committed or not; nil for each one that cannot be read.
  func manifests(of kept: KeptPoint) -> [Manifest?] {
    let reader = StoreClient(store, hasFaults: false)
    return store.objects.keys.sorted().compactMap { ObjectName($0) }
      .filter { $0.kind == .manifest && kept.keeps($0) }.map { try? Manifest($0, from: reader) }
  }

  /// The first object before `point` that no remaining or kept manifest lists.
  func garbage(before point: ObjectName) -> String? {
    let all: [Manifest] = checker.remaining + keptPoints.flatMap(manifests).compactMap { $0 }
    let listed = Set<ObjectName>(all.flatMap { $0.objects.map(\.name) + [$0.name] })
    return store.objects.keys.filter { (text: String) -> Bool in
      let isRehearsal: Bool = text.hasSuffix("-check")
      guard let name = ObjectName(isRehearsal ? String(text.dropLast(6)) : text) else {
        return false
      }
      return name < point && !listed.contains(name)
    }.min()
  }

  /// How long a request or an answer takes, in nanoseconds.
  func delay() -> UInt64 {
    let most: UInt64 = store.hits(.slow) ? Plan.second : 3_000_000
    return 10_000 + store.random.below(most)
  }
}
