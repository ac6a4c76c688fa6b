import ClusterProtocol
package import CommitLog
package import LogState

extension LogEngine {
  /// The `GroupPosition` after the record before `start`; 0 if it cannot be read. The entry that deletes records states it:
  /// once they have left the disk, nothing else shows whether a group had passed them. May wait for the disk.
  /// - Parameter log: its committed state; nil for the default log, whose record must be committed.
  package func deletedEnd(before start: UInt64, of log: NamedLog?) -> UInt64 {
    guard start > log?.offsets.lowerBound ?? 0, let index = try? entry(before: start, of: log)
    else { return 0 }
    let pieces = try? PieceReader(self).read(index...index) {
      $0.log == log?.id ?? 0 && $0.baseOffset < start && start <= $0.endOffset
    }
    var end: UInt64 = 0
    _ = pieces?.allSatisfy { piece, _ in
      end =
        GroupPosition.of(index: index, record: piece.recordsBefore)
        + (start - piece.part.baseOffset)
      return true
    }
    return end
  }

  private func entry(before start: UInt64, of log: NamedLog?) throws(CommitLogError) -> UInt64? {
    let index =
      if let log { try PartReader(self).link(before: start, of: log.parts)?.index ?? 0 } else {
        try lastIndex(before: start - 1) + 1
      }
    return index >= max(1, firstKeptIndex) ? index : nil
  }
}

extension ReplicaDisk {
  /// The result of a run that moves starts, with the `deletedEnd` of each log that a group of several logs reads.
  func proposal(_ start: LogStart?, _ trims: [LogTrim], of run: RetentionRun) -> RetentionResult {
    func end(before offset: UInt64, of log: NamedLog?) -> UInt64 {
      let isRead = run.basis.groups.firstEntry(of: LogLabel(log).name) != .max
      return isRead ? engine.deletedEnd(before: offset, of: log) : 0
    }
    var (start, trims) = (start, trims)
    if let offset = start?.offset, offset > run.start.offset, offset <= run.end {
      start?.deletedEnd = end(before: offset, of: nil)
    }
    for place in run.basis.groups.isEmpty ? 0..<0 : trims.indices {
      let change = trims[place].change
      guard let offset = change.start?.offset, let log = run.logs[id: change.log] else { continue }
      trims[place].change.deletedEnd = end(before: offset, of: log)
    }
    return .moveStarts(start, trims, run.basis)
  }
}
