import CommitLog
import LogAPI
import LogOperations
import LogState
import ReplicaAccess

/// Where a new group, or one that is reset, starts in its source.
struct SourceStart: Sendable {
  let position: UInt64
  /// As in `GroupSource.startOffsets`.
  let offsets: [UInt64: UInt64]
  /// The entry as of which these were looked up.
  let asOf: UInt64
}

extension SourceStart {
  init(_ start: GroupStart?, in source: GroupSource, _ changes: GroupChanges)
    async throws(OperationError)
  {
    let start: GroupStart = start ?? GroupStart()
    guard [.offset, .earliest, .next, .timestamp].contains(start.start) else {
      throw .invalid(
        "start.start", "must be START_OFFSET, START_EARLIEST, START_NEXT or START_TIMESTAMP")
    }
    guard start.offset == 0 || start.start == .offset && source.log != nil else {
      throw .invalid("start.offset", "needs START_OFFSET, and a source of one log")
    }
    guard start.timestampUnixNano == 0 || start.start == .timestamp else {
      throw .invalid("start.timestamp_unix_nano", "needs START_TIMESTAMP")
    }
    let found: SourceStart = try await changes.core.lookUp(in: source, for: changes.caller.subject)
    {
      (lookup) throws(CommitLogError) -> SourceStart in
      let (position, offsets): (UInt64, [UInt64: UInt64]) =
        switch start.start {
        case .timestamp: try lookup.position(at: start.timestampUnixNano)
        case .next: (lookup.stableEnd(from: 0), [:])
        default: (try lookup.start(), [:])
        }
      return SourceStart(position: position, offsets: offsets, asOf: lookup.state.index)
    }
    guard start.offset == 0 || start.offset >= found.position else {
      throw .offsetTruncated(offset: start.offset, start: found.position)
    }
    guard found.offsets.count <= GroupSource.maxStartOffsets else {
      throw .invalid(
        "start.timestamp_unix_nano",
        "over \(GroupSource.maxStartOffsets) logs have older records after the first one of this time: choose an earlier time"
      )
    }
    self.init(position: max(found.position, start.offset), offsets: found.offsets, asOf: found.asOf)
  }
}
