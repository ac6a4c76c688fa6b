import Indexing
import LogState
import NIOCore
import ReplicaAccess
import Replication
import Synchronization

/// Holds back the answers to the batches of one event loop, as `WritePace` says. Confined to that event loop.
final class WritePacer {
  private let core: LogServiceCore
  private let eventLoop: any EventLoop
  private var pace: WritePace = .init()
  /// How many batches it holds, and until when the last one.
  private var held: (count: Int, end: UInt64) = (0, 0)

  init(_ eventLoop: any EventLoop, _ core: LogServiceCore) {
    self.eventLoop = eventLoop
    self.core = core
  }

  /// When to answer a batch whose outcome is known; nil for at once.
  func time(of batch: AppendBatch, at now: UInt64) -> UInt64? {
    let isAwaited: Bool = now < core.guardsWaitUntil.load(ordering: .relaxed)
    guard isAwaited || held.count > 0 || !core.indexes.delays.isEmpty else { return nil }
    let logs: LogTable = core.runner.logs.named
    var delay: UInt64 = 0
    for request in batch.atomicRequests {
      guard let log = request.log.flatMap({ logs[$0] }), log.isIndexed else { continue }
      delay += WritePace.delay(
        of: request.records.count, backlog: core.indexes.backlog(of: log), isAwaited: isAwaited)
    }
    let own: UInt64? = pace.time(after: delay, at: now)
    // The answers of a stream must not overtake each other.
    let keepsOrder: Bool = held.count > 0 && (own != nil || batch.isOrdered || batch.isSequenced)
    return keepsOrder ? max(own ?? 0, held.end) : own
  }

  func hold(until time: UInt64, then answer: @escaping () -> Void) {
    held = (held.count + 1, time)
    eventLoop.assumeIsolated().scheduleTask(deadline: .uptimeNanoseconds(time)) {
      self.held.count -= 1
      answer()
    }
  }
}
