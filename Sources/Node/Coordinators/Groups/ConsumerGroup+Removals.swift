import ClusterProtocol
import CommitLog
import LogState

extension ConsumerGroup {
  /// The slots whose failing record compaction has removed. An announced attempt has to end first, and a redriven letter
  /// outlasts its record.
  func slotsAtRemovedRecords(in logs: LogTable) -> [UInt32] {
    guard !suspects.isEmpty else { return [] }
    return slots.compactMap { slot -> UInt32? in
      guard slot.hasSuspect, !slot.isAttempting, !slot.isRedriving,
        let suspect = suspects[slot.slot]
      else { return nil }
      return logs[suspect.log]?.removed.contains(suspect.offset) == true ? slot.slot : nil
    }
  }
}
