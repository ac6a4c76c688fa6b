import Replication

/// The requests that wait for a write. Outputs and results may get *later* from the `SpaceLedger`. Only other
/// outputs, and the ends of waits, then stay behind them.
struct PendingRequests {
  typealias Element = (id: UInt64, request: QueueRequest)

  /// Size in bytes at which a write takes no more requests.
  private static let maxWriteBytes: UInt64 = 16 << 20

  private var requests: [Element] = []

  var isEmpty: Bool { requests.isEmpty }
  var count: Int { requests.count }
  /// As in `Coordinator`.
  var nextBytes: UInt64 {
    requests.contains(where: \.request.mayPassOutputs) ? 0 : firstOutputBytes
  }
  private var firstOutputBytes: UInt64 {
    requests.lazy.map(\.request.outputBytes).first { $0 > 0 } ?? 0
  }

  mutating func add(_ request: QueueRequest, id: UInt64) { requests.append((id, request)) }

  /// Returns their ids.
  mutating func removeAll() -> [UInt64] { exchange(&requests, with: []).map(\.id) }

  func isReady(on host: any CoordinatorHost) -> Bool {
    guard let first = requests.first?.request else { return false }
    return !first.waits(on: host)
      || requests.contains { $0.request.mayPassOutputs && !$0.request.waits(on: host) }
  }

  /// Removes those that fit in the next write.
  mutating func take(on host: any CoordinatorHost) -> [Element] {
    var holdsOutputs: Bool = false
    var taken: [Element] = []
    var (bytes, cost): (UInt64, UInt64) = (0, 0)
    let limit: UInt64 = min(host.window, Self.maxWriteBytes)
    for (id, request) in exchange(&requests, with: []) {
      let need: WorkerNeed? = request.need
      let size: UInt64 = need?.entryBytes ?? 0
      let fits: Bool = size == 0 || bytes == 0 || bytes + size <= limit
      if fits, !holdsOutputs || request.mayPassOutputs, need?.waits(on: host, besides: cost) != true
      {
        bytes += size
        cost += need.map { $0.outputBytes + $0.results.cost } ?? 0
        taken.append((id, request))
      } else {
        holdsOutputs = true
        requests.append((id, request))
      }
    }
    return taken
  }
}

/// The space that a worker's request takes.
private struct WorkerNeed {
  let outputBytes: UInt64
  /// About the size of its outputs and errors.
  let entryBytes: UInt64
  let results: SpaceRequest

  init(_ request: WorkerRequest) {
    (outputBytes, results) = (request.outputBytes, request.space)
    entryBytes = request.results.reduce(outputBytes) { $0 + $1.noteBytes(hasID: false) }
  }

  func waits(on host: any CoordinatorHost, besides earlier: UInt64 = 0) -> Bool {
    outputBytes > 0 && host.answer(to: SpaceRequest(.add, bytes: outputBytes)) == .later
      || host.answer(to: results, besides: earlier) == .later
  }
}

extension QueueRequest {
  /// Nil for a request that only extends a lease, which needs no entry.
  fileprivate var need: WorkerNeed? {
    guard case .work(let request) = action, request.purpose != .extend else { return nil }
    return WorkerNeed(request)
  }

  fileprivate var outputBytes: UInt64 {
    if case .work(let request) = action, request.purpose != .extend {
      request.outputBytes
    } else {
      0
    }
  }

  fileprivate func waits(on host: any CoordinatorHost) -> Bool { need?.waits(on: host) == true }

  /// Whether it may run before earlier requests that wait. The end of a wait must follow its request.
  fileprivate var mayPassOutputs: Bool {
    if case .withdraw = action { false } else { outputBytes == 0 }
  }
}
