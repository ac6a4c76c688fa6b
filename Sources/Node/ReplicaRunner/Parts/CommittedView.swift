import CommitLog
import ReplicaAccess
import Replication
import LogState
import Synchronization

/// The committed state of the logs, for readers. One thread publishes, any thread reads.
struct CommittedView: ~Copyable, Sendable {
  private let current: Mutex<CommittedLogs>
  /// Incremented under the lock, so a thread that has read the new logs also reads the new count.
  private let changes = Atomic(0)
  /// These two change under the lock as well: a read that has waited for `logs.index` must find that entry's records.
  private let defaultStart: Atomic<UInt64>
  private let defaultEnd: Atomic<UInt64>
  /// As in `ReplicaStates`, for `current`; -1 until the first `publish`. Only that uses it.
  private let tablesRevision: Atomic<Int> = Atomic(-1)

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
  func publish(_ replica: Replica<some Disk>, end: UInt64) -> Bool {
    let revision: Int = replica.states.tablesRevision
    guard tablesRevision.load(ordering: .relaxed) == revision else {
      tablesRevision.store(revision, ordering: .relaxed)
      return replace(with: replica.committedLogs, end: end)
    }
    let tail: LogTail = replica.states.applied.tail
    return current.withLock { logs in
      changes.add(1, ordering: .sequentiallyConsistent)
      let before: UInt64 = logs.defaultEnd
      logs.advance(index: tail.nextIndex - 1, defaultEnd: tail.nextOffset)
      return defaultEnd.exchange(end, ordering: .sequentiallyConsistent) != end
        || before != tail.nextOffset
    }
  }

  private func replace(with new: CommittedLogs, end: UInt64) -> Bool {
    let oldEnd: UInt64 = self.end
    // The old value is freed outside the lock.
    let old = current.withLock {
      changes.add(1, ordering: .sequentiallyConsistent)
      defaultStart.store(new.defaultStart, ordering: .releasing)
      defaultEnd.store(end, ordering: .sequentiallyConsistent)
      return exchange(&$0, with: new)
    }
    return (oldEnd, old.defaultStart, old.defaultEnd) != (end, new.defaultStart, new.defaultEnd)
  }
}
