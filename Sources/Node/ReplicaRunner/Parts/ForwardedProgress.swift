import Synchronization

/// What the leader has committed for clients of this server, who must be able to read it here. Any thread.
struct ForwardedProgress: ~Copyable, Sendable {
  /// The offset after the last such record of the default log.
  private let end = Atomic<UInt64>(0)
  /// Number of such commits in named logs, and for how many of those this server is known to have the records.
  private let named = Atomic<UInt64>(0)
  private let known = Atomic<UInt64>(0)

  /// Taken before a linearizable read, and passed to `caughtUp` after it.
  var mark: UInt64 { named.load(ordering: .acquiring) }

  func acknowledged(through offset: UInt64) { end.max(offset &+ 1, ordering: .releasing) }

  func acknowledgedNamed() { named.add(1, ordering: .releasing) }

  func caughtUp(with mark: UInt64) { known.max(mark, ordering: .releasing) }

  func isAhead(of committedEnd: UInt64) -> Bool {
    end.load(ordering: .acquiring) > committedEnd || mark > known.load(ordering: .acquiring)
  }
}
