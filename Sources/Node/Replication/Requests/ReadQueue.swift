import Raft

/// Linearizable reads with a confirmed read index. Each waits until this server has applied the entry at that index.
struct ReadQueue {
  private struct Read {
    var id: UInt64
    /// The read index: the last entry that must be applied before the read.
    var index: UInt64
    /// Time at which the read fails if that entry is still not applied, for example because this server's disk is full.
    var deadline: Instant
  }

  /// How long a read waits for its entry to be applied, in nanoseconds.
  private static let timeout: UInt64 = 5_000_000_000

  private let limit: Int
  /// Invariant: indexes and deadlines ascend.
  private var reads: [Read] = []

  init(limit: Int) { self.limit = limit }

  var deadline: Instant { reads.first?.deadline ?? .never }

  func hasRead(through index: UInt64) -> Bool { reads.contains { $0.index <= index } }

  /// Returns false if too many reads wait.
  mutating func add(_ id: UInt64, index: UInt64, at now: Instant) -> Bool {
    guard reads.count < limit else { return false }
    reads.append(Read(id: id, index: index, deadline: now + Self.timeout))
    return true
  }

  mutating func takeApplied(through index: UInt64) -> [UInt64] { take { $0.index <= index } }

  mutating func takeExpired(at now: Instant) -> [UInt64] { take { $0.deadline <= now } }

  private mutating func take(while isOver: (Read) -> Bool) -> [UInt64] {
    guard !reads.isEmpty else { return [] }
    let ids = reads.prefix(while: isOver).map(\.id)
    reads.removeFirst(ids.count)
    return ids
  }
}
