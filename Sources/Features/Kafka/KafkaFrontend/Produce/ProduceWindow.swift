import NIOCore
import Serving

/// Limits the converted records that one event loop has waiting for their commit. Further requests wait here in turn, and
/// their connections are not read meanwhile.
final class ProduceWindow {
  /// Stays in the queue if its request is cancelled, but does not keep the request's memory.
  private struct Ticket {
    weak var run: ProduceRun?
  }

  private let maxBytes: Int
  private var bytes = 0
  private var small = CircularBuffer<ProduceRun>()
  /// By caller, so that more connections give a client no more turns.
  private let large = FairQueue<String, Ticket>()
  /// The request that another thread converts. There is only one, since nobody knows beforehand how far it expands.
  private var converting: ProduceRun?
  private var isAdvancing = false

  init(maxBytes: Int) { self.maxBytes = max(1, maxBytes) }

  /// Has the request convert its next batches when there is space.
  func enqueue(_ run: ProduceRun) {
    if run.isSmall { small.append(run) } else { large.append(Ticket(run: run), of: run.callerName) }
    advance()
  }

  /// Ends a request's turn, in which it has submitted `count` bytes.
  func endTurn(of run: ProduceRun, submitted count: Int) {
    bytes += count
    if converting === run { converting = nil }
    advance()
  }

  func answered(_ count: Int) {
    bytes -= count
    advance()
  }

  func cancel(_ run: ProduceRun) {
    if let place = small.firstIndex(where: { $0 === run }) { small.remove(at: place) }
    endTurn(of: run, submitted: 0)
  }

  private func advance() {
    guard !exchange(&isAdvancing, with: true) else { return }
    defer { isAdvancing = false }
    while bytes < maxBytes {
      if converting == nil, !large.isEmpty, let ticket = large.popFirst() {
        guard let run = ticket.run, !run.isOver else { continue }
        converting = run
        run.convertNext()
      } else if let run = small.popFirst() {
        run.convertNext()
      } else {
        return
      }
    }
  }
}
