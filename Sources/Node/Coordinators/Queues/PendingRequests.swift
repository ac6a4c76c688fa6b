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
      let size: UInt64 = request.entryBytes
      let fits: Bool = size == 0 || bytes == 0 || bytes + size <= limit
      if fits, request.mayPassOutputs || !holdsOutputs, !request.waits(on: host, besides: cost) {
        bytes += size
        cost += request.worker.map { $0.outputBytes + $0.space.cost } ?? 0
        taken.append((id, request))
      } else {
        holdsOutputs = true
        requests.append((id, request))
      }
    }
    return taken
  }
}

extension QueueRequest {
  /// Nil for a request that only extends a lease, which needs no entry.
  fileprivate var worker: WorkerRequest? {
    if case .work(let request) = action, request.purpose != .extend { request } else { nil }
  }

  fileprivate var outputBytes: UInt64 { worker?.outputBytes ?? 0 }

  /// About the size of its outputs and errors.
  fileprivate var entryBytes: UInt64 {
    worker.map { $0.results.reduce($0.outputBytes) { $0 + $1.noteBytes(hasID: false) } } ?? 0
  }

  fileprivate func waits(on host: any CoordinatorHost, besides earlier: UInt64 = 0) -> Bool {
    guard let worker else { return false }
    let outputs: SpaceRequest = .init(.add, bytes: worker.outputBytes)
    return outputs.bytes > 0 && host.answer(to: outputs) == .later
      || host.answer(to: worker.space, besides: earlier) == .later
  }

  /// Whether it may run before earlier requests that wait. The end of a wait must follow its request.
  fileprivate var mayPassOutputs: Bool {
    if case .withdraw = action { false } else { outputBytes == 0 }
  }
}
