import ClusterProtocol
package import CommitLog
import LogState
import Synchronization

/// Finds out whether a log without packs lacks live records before its first entry.
package final class MissingRecords<D: Disk>: Sendable {
  private let engine: LogEngine<D>
  /// An entry before which `needsGap` has found no live records.
  private let completeFrom: Atomic<UInt64> = Atomic(0)

  init(_ engine: LogEngine<D>) { self.engine = engine }

  /// Whether records may be missing that are live as far as this server knows, without a gap in the packs to say so.
  /// Reads nothing from the disk; any thread may call this.
  package func lacksRecords(_ liveness: Liveness) -> Bool {
    let first = engine.firstIndex
    return engine.lastPacked == 0 && liveness.lastRemovable < first - 1
      && completeFrom.load(ordering: .relaxed) != first
      && (liveness.logs.lastUnneeded < first - 1
        || liveness.offsets.lowerBound < engine.firstOffset)
  }

  /// Confirms the suspicion of `lacksRecords`, or ends it. The start of a truncated log names an earlier entry than its first
  /// record's, until a leader that has this record corrects it. No snapshot may replace the log meanwhile.
  func needsGap(_ liveness: Liveness) throws(CommitLogError) -> Bool {
    guard lacksRecords(liveness), liveness.index >= engine.firstIndex - 1 else { return false }
    if liveness.isAhead || liveness.offsets.lowerBound < engine.firstOffset { return true }
    let reader = LogReader(engine, reach: .disk)
    for log in liveness.logs.all where !log.offsets.isEmpty {
      if try reader.missingParts(of: log) != nil { return true }
    }
    completeFrom.store(engine.firstIndex, ordering: .relaxed)
    return false
  }
}

extension LogReader {
  /// The oldest parts of a log that this server lacks, after a snapshot; nil if it lacks none. Other servers
  /// may have them, so the limits judge them like one part, which is not newer than `time` and the entry `index`.
  func missingParts(of log: NamedLog) throws(CommitLogError) -> (
    endOffset: UInt64, bytesAfter: UInt64, time: UInt64, index: UInt64
  )? {
    let firstIndex = engine.firstKeptIndex
    guard log.start.index < firstIndex else { return nil }
    let first = try self.first(of: log.parts, from: log.offsets.lowerBound) { _, _ in true }?
      .header
    let endOffset = first?.baseOffset ?? log.offsets.upperBound
    guard endOffset > log.removed.firstKept(from: log.offsets.lowerBound) else { return nil }
    let bytesAfter = first.map { log.bytes(from: $0.baseOffset, after: $0.bytesBefore) } ?? 0
    guard let first else { return (endOffset, bytesAfter, log.lastTime, firstIndex - 1) }
    var time = first.logTime
    if firstIndex == engine.firstIndex {
      try engine.headers(from: firstIndex, through: firstIndex) { time = $0.logTime }
    }
    return (endOffset, bytesAfter, time, firstIndex - 1)
  }
}
