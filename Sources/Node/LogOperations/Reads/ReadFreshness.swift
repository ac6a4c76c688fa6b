import CommitLog
import LogAPI
import LogState
import ReplicaAccess
import Replication

/// Decides whether a server has to ask its leader before it begins a read of one log.
struct ReadFreshness {
  let request: ReadRequest
  let core: LogServiceCore

  var catchUp: CatchUp {
    // A cursor must not be older than the last commit of its consumer.
    if case .cursor = request.start { return .required }
    // Only the leader can tell whether an id is new, or of another cluster.
    if request.logID != 0, request.logID > core.runner.logs.named.lastID { return .required }
    // A backward read that goes on must not skip the records that this server lacks.
    if request.isBackward, case .offset(let stop) = request.stop, stop > knownOffsets.upperBound {
      return .required
    }
    switch request.consistency {
    case .linearizable: return .required
    case .linearizableIfPossible: return .preferred
    case .linearizableIfMissing: return startsBeforeEnd ? .needless : .required
    case .local:
      if core.mayBeNew(request.log) { return .required }
      // A client that has written through this server expects to find its records here.
      return core.runner.lacksAcknowledged && dependsOnEnd ? .preferred : .needless
    }
  }

  /// The lowest offset that the start can mean; nil if it is relative to the log's end, or has to be looked up.
  private var fixedStart: UInt64? {
    switch request.start {
    case .offset(let start), .issued(let start): start.offset
    case .after(let seen): seen.offset
    case .earliest, .oldestKept: 0
    case .tail, .end, .time, .cursor: nil
    }
  }

  /// The log's offsets on this server, up to its last remaining record before the stable end.
  private var knownOffsets: Range<UInt64> {
    guard let log = try? core.log(named: request.log) else { return 0..<0 }
    return log.offsets.clamped(to: 0..<log.removed.endOfKept(before: log.stableEnd))
  }

  private var startsBeforeEnd: Bool { fixedStart ?? .max < knownOffsets.upperBound }

  /// Whether the read would have another result if this server had more records now.
  private var dependsOnEnd: Bool {
    guard request.stop != .end, !request.isBackward, fixedStart != nil else { return true }
    return request.extent != .stream && (knownOffsets.isEmpty || !startsBeforeEnd)
  }

  var hasFirstRecord: Bool {
    switch request.start {
    case .offset(let start), .issued(let start): knownOffsets.contains(start.offset)
    default: fixedStart != nil && !knownOffsets.isEmpty
    }
  }
}
