package import ClusterProtocol
package import CommitLog
package import LogState
import Raft

/// Computes the replicated state from entries.
extension LogEngine {
  /// The state before the first entry of a log that is complete or was written by a single server.
  package func initialState(members: [Member]) -> ReplicatedState {
    var first = LogTail()
    first.nextIndex = firstIndex
    first.lastTerm = termBefore
    first.nextOffset = firstOffset
    // A log of an earlier version or from a backup may start after offset 0, even in the middle of its first segment.
    // Without a start, the earlier records would count as missing.
    let served = offsets.lowerBound
    let start =
      served > 0 ? LogStart(offset: served, index: firstIndex - 1, cause: .request) : LogStart()
    return ReplicatedState(tail: first, members: members, start: start)
  }

  /// Updates `state` with the log's entries after it, up to the entry `index`.
  package func advance(_ state: inout ReplicatedState, through index: UInt64) throws(CommitLogError)
  {
    guard state.position.index < index else { return }
    var next = state
    try entries(from: state.tail.nextIndex, through: index) { next.apply($0) }
    state = next
  }

  /// Reads entries and passes each to `body`: the header, and if the entry has no client records also the body.
  package func entries(
    from first: UInt64, through last: UInt64,
    _ body: (PendingEntry) throws(CommitLogError) -> Void
  ) throws(CommitLogError) {
    try headers(from: first, through: last) { (header) throws(CommitLogError) in
      if let error = header.unknownKind { throw error }
      var entry = PendingEntry(header: header)
      if header.kind == .parts { entry.parts = try parts(of: header) }
      if header.controlBytes > 0 { entry.body = try control(of: header, entry.parts) }
      if let error = entry.invalidRemoval { throw error }
      try body(entry)
    }
  }
}
