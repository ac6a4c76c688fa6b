package import CommitLog
package import Raft

/// A read of durable entries that the page cache lacks. A thread that may wait for the disk makes it.
package struct EntryRead: Sendable {
  package typealias Outcome = Result<StoredFrames, CommitLogError>

  let indexes: ClosedRange<UInt64>
  let maxBytes: Int
  /// The term of the leader that has asked. Only a later leader may replace the entries.
  let term: UInt64
  /// The follower that needs them; nil for the entry of a repeated request.
  let follower: NodeID?

  package func perform(_ engine: LogEngine<some Disk>) -> Outcome {
    Outcome { () throws(CommitLogError) in
      try engine.frames(from: indexes.lowerBound, through: indexes.upperBound, maxBytes: maxBytes)
    }
  }
}

extension Replica {
  /// Handles the outcome of the effect `readEntries`.
  package func finish(_ read: EntryRead, _ outcome: EntryRead.Outcome, at now: Instant)
    -> [ReplicaEffect]
  {
    within(now) {
      let frames: StoredFrames? = try? outcome.get()
      if case .failure(let error) = outcome { effects.append(.damaged(error)) }
      guard let follower = read.follower else {
        return repeatedEntries.add(frames?.pendingEntries()?.first, at: read.indexes.lowerBound)
      }
      sender.finishRead(for: follower, read.term == core.hard.term ? frames : nil)
      pump()
      sender.offer(nil)
    }
  }
}
