import CommitLog
import Synchronization

/// Where entries divide sets of logs. Finding that reads each log, and appends do not change it, so the lag of a group
/// that stands still needs the disk only once. Any thread.
final class SharedSearches: Sendable {
  struct Log {
    let id: UInt64
    let offsets: Range<UInt64>
    let removed: DeletionVector
  }

  struct Key: Hashable {
    private let index: UInt64
    private let firstKept: UInt64
    /// A randomly keyed hash of the logs' ids, starts and numbers of removed records.
    private let logs: Int

    /// - Parameter firstKept: the first entry that may have records on this server.
    init(_ logs: [Log], index: UInt64, firstKept: UInt64) {
      var hasher = Hasher()
      for log in logs {
        hasher.combine(log.id)
        hasher.combine(log.offsets.lowerBound)
        hasher.combine(log.removed.count)
      }
      (self.index, self.firstKept, self.logs) = (index, firstKept, hasher.finalize())
    }
  }

  struct Outcome {
    /// How many records of the logs lie before the entry.
    var recordsBefore: UInt64 = 0
    /// The first entry with one of the others.
    var firstEntry = UInt64.max
  }

  private static let limit = 32_768
  private let outcomes = Mutex<[Key: Outcome]>([:])

  func outcome(of key: Key) -> Outcome? { outcomes.withLock { $0[key] } }

  func add(_ outcome: Outcome, of key: Key) {
    outcomes.withLock {
      if $0.count >= Self.limit { $0 = [:] }
      $0[key] = outcome
    }
  }
}
