import Replication

/// The requests that wait for a write. Outputs may have to wait for room, and only other outputs wait behind them.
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

  /// Removes those that fit in the next write.
  mutating func take(on host: any CoordinatorHost) -> [Element] {
    var holdsOutputs: Bool = host.delays(records: firstOutputBytes)
    var taken: [Element] = []
    var bytes: UInt64 = 0
    let limit: UInt64 = min(host.window, Self.maxWriteBytes)
    for (id, request) in exchange(&requests, with: []) {
      let size: UInt64 = request.entryBytes
      let fits: Bool = size == 0 || bytes == 0 || bytes + size <= limit
      if fits, request.mayPassOutputs || !holdsOutputs {
        bytes += size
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
  fileprivate var outputBytes: UInt64 {
    if case .work(let request) = action { request.outputBytes } else { 0 }
  }

  /// About the size of its outputs and errors.
  fileprivate var entryBytes: UInt64 {
    guard case .work(let request) = action else { return 0 }
    return request.results.reduce(request.outputBytes) { $0 + $1.noteBytes(hasID: false) }
  }

  /// Whether it may run before earlier requests that wait. The end of a wait must follow its request.
  fileprivate var mayPassOutputs: Bool {
    if case .withdraw = action { false } else { outputBytes == 0 }
  }
}
