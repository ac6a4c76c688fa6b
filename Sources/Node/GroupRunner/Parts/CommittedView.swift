import GroupAccess
import LogState
import Synchronization

/// The committed state of the logs, for readers. One thread publishes, any thread reads.
struct CommittedView: ~Copyable, Sendable {
  private let current: Mutex<CommittedLogs>
  /// Incremented under the lock, so a thread that has read the new logs also reads the new count.
  private let changes = Atomic(0)
  private let defaultStart: Atomic<UInt64>
  private let defaultEnd: Atomic<UInt64>

  init(_ logs: CommittedLogs, end: UInt64) {
    defaultStart = Atomic(logs.defaultStart)
    defaultEnd = Atomic(end)
    current = Mutex(logs)
  }

  var logs: CommittedLogs { current.withLock { $0 } }
  var histories: Histories { current.withLock { $0.histories } }
  var version: Int { changes.load(ordering: .sequentiallyConsistent) }
  var start: UInt64 { defaultStart.load(ordering: .acquiring) }
  var end: UInt64 { defaultEnd.load(ordering: .acquiring) }

  func log(id: UInt64) -> NamedLog? { current.withLock { $0.named[id: id] } }

  /// Returns whether the default log has changed.
  func publish(_ new: CommittedLogs, end: UInt64) -> Bool {
    // The old value is freed outside the lock.
    let old = current.withLock {
      changes.add(1, ordering: .sequentiallyConsistent)
      return exchange(&$0, with: new)
    }
    defaultStart.store(new.defaultStart, ordering: .releasing)
    let oldEnd = defaultEnd.exchange(end, ordering: .sequentiallyConsistent)
    return (oldEnd, old.defaultStart, old.defaultEnd) != (end, new.defaultStart, new.defaultEnd)
  }
}
