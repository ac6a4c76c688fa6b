internal import Dispatch
internal import Synchronization

/// Limits how often the same message is logged, so that a flood of one kind of event neither fills the disk nor hides the
/// others: ten lines a second, then one that counts the rest.
package final class RepeatedMessages: Sendable {
  private static let maxPerSecond = 10

  private struct Counts {
    var ofMessage: [String: Int] = [:]
    var isScheduled = false
  }

  private let counts = Mutex(Counts())
  /// Called with a message and how many of its lines were omitted in the last second.
  private let report: @Sendable (String, Int) -> Void

  package init(report: @escaping @Sendable (String, Int) -> Void) { self.report = report }

  /// Whether to log another line with this message now.
  package func admit(_ message: String) -> Bool {
    let (count, starts) = counts.withLock { counts in
      let count = (counts.ofMessage[message] ?? 0) + 1
      counts.ofMessage[message] = count
      let starts = !counts.isScheduled
      counts.isScheduled = true
      return (count, starts)
    }
    if starts { DispatchQueue.global().asyncAfter(deadline: .now() + 1) { self.endSecond() } }
    return count <= Self.maxPerSecond
  }

  private func endSecond() {
    let all = counts.withLock { counts in
      defer { counts = Counts() }
      return counts.ofMessage
    }
    for (message, count) in all where count > Self.maxPerSecond {
      report(message, count - Self.maxPerSecond)
    }
  }
}
