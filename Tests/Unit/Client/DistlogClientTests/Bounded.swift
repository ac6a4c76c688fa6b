import Synchronization

struct NeverEnded: Error, CustomStringConvertible {
  let limit: Duration
  var description: String { "still waiting after \(limit)" }
}

/// Fails if `body` does not return within `limit`, which is ample for a slow machine. Does not
/// wait for a task that hangs.
func bounded<Value: Sendable>(
  by limit: Duration = .seconds(60), _ body: @escaping @Sendable () async throws -> Value
) async throws -> Value {
  let ends = AsyncThrowingStream<Value, any Error>.makeStream()
  let work = Task {
    do { ends.continuation.yield(try await body()) } catch {
      ends.continuation.finish(throwing: error)
    }
  }
  let timer = Task {
    try await Task.sleep(for: limit)
    work.cancel()
    ends.continuation.finish(throwing: NeverEnded(limit: limit))
  }
  defer { timer.cancel() }
  for try await value in ends.stream { return value }
  throw CancellationError()
}

/// Counts an event, and lets a test wait for it.
final class Occurrence: Sendable {
  private let count = Atomic(0)
  private let events = AsyncStream<Int>.makeStream()

  /// Counts one event. Returns its number, from 1.
  @discardableResult
  func happened() -> Int {
    let number = count.wrappingAdd(1, ordering: .sequentiallyConsistent).newValue
    events.continuation.yield(number)
    return number
  }

  var times: Int { count.load(ordering: .sequentiallyConsistent) }

  /// Waits until the event has happened `times` times. Only one task at a time may wait.
  func wait(times: Int = 1) async {
    guard self.times < times else { return }
    for await number in events.stream where number >= times { return }
  }
}
