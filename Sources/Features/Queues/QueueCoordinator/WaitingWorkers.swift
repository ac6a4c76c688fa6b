import Raft

/// The requests that wait for a job of one queue, in the order of their arrival. A worker has at most one.
struct WaitingWorkers {
  struct Waiter {
    /// The id of the command.
    let id: UInt64
    let worker: UInt64
    /// Without its results.
    let request: WorkerRequest
    /// Its answer if no job comes.
    let grant: QueueGrant
    let deadline: Instant
    /// It gets no empty answer before these are scanned.
    let mark: QueueMark
  }

  /// How much longer a request waits for a scan, in nanoseconds.
  private static let patience: UInt64 = 5_000_000_000

  private var byWorker: [UInt64: Waiter] = [:]
  /// The workers, by `WorkerRequest.call`.
  private var byCall: [UInt64: UInt64] = [:]
  /// Also has requests that have ended.
  private var order: ArraySlice<(worker: UInt64, id: UInt64)> = []
  /// When `removeExpired` must be called.
  private(set) var due: Instant = .never
  /// Whether a request waits only for a scan.
  private var awaitsScan: Bool = false

  var count: Int { byWorker.count }
  var isEmpty: Bool { byWorker.isEmpty }
  var all: [Waiter] { byWorker.values.sorted { $0.id < $1.id } }

  subscript(worker: UInt64) -> Waiter? { byWorker[worker] }

  /// The worker must have no other request here.
  mutating func add(_ waiter: Waiter) {
    (byWorker[waiter.worker], byCall[waiter.request.call]) = (waiter, waiter.worker)
    order.append((waiter.worker, waiter.id))
    due = min(due, waiter.deadline)
    if order.count > 2 * count + 64 {
      order = order.filter { byWorker[$0.worker]?.id == $0.id }[...]
    }
  }

  mutating func remove(_ worker: UInt64) -> Waiter? {
    guard let waiter = byWorker.removeValue(forKey: worker) else { return nil }
    byCall[waiter.request.call] = nil
    if isEmpty { due = .never }
    return waiter
  }

  mutating func remove(call: UInt64) -> Waiter? { byCall[call].flatMap { remove($0) } }

  mutating func removeFirst(except names: Set<String> = []) -> Waiter? {
    while let next = order.first, byWorker[next.worker]?.id != next.id { order.removeFirst() }
    for next in order where byWorker[next.worker]?.id == next.id {
      if names.isEmpty || !names.contains(byWorker[next.worker]?.request.name ?? "") {
        return remove(next.worker)
      }
    }
    return nil
  }

  mutating func scanned() { if awaitsScan { due = .zero } }

  mutating func removeExpired(at now: Instant, _ index: QueueIndex) -> [Waiter] {
    guard due <= now else { return [] }
    var (expired, next): ([Waiter], Instant) = ([], .never)
    awaitsScan = false
    for waiter in byWorker.values {
      let isHeld: Bool = waiter.deadline <= now && !index.hasScanned(waiter.mark)
      let end: Instant = isHeld ? waiter.deadline + Self.patience : waiter.deadline
      if end <= now { expired.append(waiter) } else { next = min(next, end) }
      awaitsScan = awaitsScan || isHeld
    }
    for waiter in expired { _ = remove(waiter.worker) }
    // The search takes a small share of the time, however many wait.
    due = max(next, now + UInt64(count) * 20_000)
    return expired.sorted { $0.id < $1.id }
  }
}
