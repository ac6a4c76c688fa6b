/// The bytes by which the receive windows of one thread may grow, in equal shares for its busy streams.
///
/// A stream is busy if it has asked in this second or the last. HTTP/2 cannot take a window back, so an idle stream may
/// fill its window once more. Counting that would let idle streams keep all others slow.
package final class WindowBudget {
  /// A monotonic clock, in nanoseconds.
  let now: () -> UInt64
  private let bytes: Int
  private var second: UInt64 = 0
  /// Streams that have last asked in `second`, and in the one before.
  private var busy: (current: Int, previous: Int) = (0, 0)

  package init(bytes: Int, now: @escaping () -> UInt64) { (self.bytes, self.now) = (bytes, now) }

  /// - Parameter askedIn: the second of the stream's last call, which this one updates.
  package func share(askedIn: inout UInt64?) -> Int {
    remove(askedIn: askedIn)
    let current: UInt64 = now() / 1_000_000_000
    if current != second { busy = (0, current == second + 1 ? busy.current : 0) }
    (second, askedIn) = (current, current)
    busy.current += 1
    return bytes / (busy.current + busy.previous)
  }

  /// Stops counting a stream.
  package func remove(askedIn: UInt64?) {
    guard let askedIn else { return }
    if askedIn == second { busy.current -= 1 }
    if askedIn + 1 == second { busy.previous -= 1 }
  }
}
