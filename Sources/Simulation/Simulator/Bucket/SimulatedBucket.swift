import Bucket
import CommitLog
import LogGroup
import Raft

/// The state of the profile `bucket`. It has a random stream of its own.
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
  var checker: BucketChecker
  /// The last entry that the checker has followed.
  var index: UInt64 = 0
  var second: RestoredCluster?

  init(seed: UInt64, nodes: Int) {
    var random: SeededRandom = SeededRandom(seed: seed ^ 0x6275_636B_6574)
    let store: SimulatedStore = SimulatedStore(random: random.fork())
    (self.store, checker) = (store, BucketChecker(store))
    clients = (0..<nodes).map { StoreClient(store, node: $0) }
    var options: UploadOptions = UploadOptions(
      interval: Plan.second / 3 + random.below(Plan.second),
      keep: Plan.second + random.below(2 * Plan.second))
    (options.garbageInterval, options.retryDelay) = (Plan.second / 2, Plan.second / 10)
    options.objectBytes = 8 << (10 + random.below(5 as Int))
    options.roundBytes = 4 * options.objectBytes
    self.options = options
    localBytes = seed % 4 == 0 ? nil : 1 + random.below(128 << 10 as UInt64)
  }

  /// How long a request or an answer takes, in nanoseconds.
  func delay() -> UInt64 {
    let most: UInt64 = store.hits(.slow) ? Plan.second : 3_000_000
    return 10_000 + store.random.below(most)
  }
}
