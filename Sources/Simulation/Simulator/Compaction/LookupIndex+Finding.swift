import CommitLog
import Maintenance
import Replication
import SimulatedDisk

extension LookupIndex {
  /// Does what one step of a look-up does, with one state of each partition. Nil if it needs another step.
  func find(
    _ key: [UInt8], in logs: [IndexedLog], ticket: UInt64, _ reader: LogReader<SimulatedDisk>,
    maxRecords: Int = .max, reach: Reach
  ) throws -> KeyMatches? {
    while true {
      while let partition = next(for: ticket) {
        let progress: KeyIndex.Progress = try update(
          partition, to: logs[partition], { logs[$0] }, from: reader, maxRecords: maxRecords,
          reach: reach)
        guard progress == .current else { return nil }
        finishUpdate()
      }
      if let found = matches(of: key, { logs[$0] }) { return found }
    }
  }
}
