import Foundation
import Synchronization
import Testing

/// Runs a test whose client has to do some things before its timeout, and then reach it. `body`
/// multiplies its timeouts by the factor. It is repeated with longer ones only if the machine had
/// stalled this process before the failure. Any other failure counts at once.
func stretching(_ body: (_ factor: Int) async throws -> Void) async throws {
  for factor in [1, 3] {
    let (stalls, excused) = (Stalls(), Occurrence())
    let watching = Task { try await stalls.watch() }
    defer { watching.cancel() }
    try await withKnownIssue("the machine has stalled the test", isIntermittent: true) {
      try await body(factor)
    } matching: { _ in
      guard stalls.longest > .milliseconds(200 * factor) else { return false }
      excused.happened()
      return true
    }
    if excused.times == 0 { return }
  }
  try await body(9)
}

/// Measures for how long the machine keeps this process from running.
private final class Stalls: Sendable {
  private let queuedAtStart = Stalls.queued()
  private let ticks = Mutex((last: ContinuousClock.now, longestGap: Duration.zero))

  /// The longest pause of the process, or all that one thread has waited for a processor.
  var longest: Duration {
    let waits = Self.queued().map { $0.value - queuedAtStart[$0.key, default: 0] }
    return max(tick(), .nanoseconds(waits.max() ?? 0))
  }

  func watch() async throws {
    while true {
      try await Task.sleep(for: .milliseconds(20))
      _ = tick()
    }
  }

  private func tick() -> Duration {
    ticks.withLock {
      let now = ContinuousClock.now
      $0 = (now, max($0.longestGap, now - $0.last))
      return $0.longestGap
    }
  }

  /// Nanoseconds that each thread has spent in the kernel's run queue.
  static func queued() -> [String: Int] {
    var found: [String: Int] = [:]
    for thread in (try? FileManager.default.contentsOfDirectory(atPath: "/proc/self/task")) ?? [] {
      let file = FileHandle(forReadingAtPath: "/proc/self/task/\(thread)/schedstat")
      guard let bytes = try? file?.read(upToCount: 100) else { continue }
      let fields = String(decoding: bytes, as: UTF8.self).split(separator: " ")
      found[thread] = fields.dropFirst().first.flatMap { Int($0) }
    }
    return found
  }
}

@Suite struct StretchingTests {
  @Test func `the kernel reports how long threads wait for a processor`() {
    #expect(Stalls.queued().values.contains { $0 > 0 })
  }
}
