import ClusterProtocol
import CommitLog
import LogState

extension ConsumerGroup {
  /// The slots whose failing record compaction or an erasure has removed. An announced attempt has to end first.
  func slotsAtRemovedRecords(in logs: LogTable) -> [UInt32] {
    guard !suspects.isEmpty else { return [] }
    return slots.compactMap { slot -> UInt32? in
      guard slot.hasSuspect, !slot.isAttempting, let suspect = suspects[slot.slot] else {
        return nil
      }
      return isRemoved((suspect.log, suspect.offset), at: slot.workPosition, of: slot, in: logs)
        ? slot.slot : nil
    }
  }

  /// Whether the record at a slot's position was removed. A redriven letter outlasts its record, so only its own removal counts.
  func isRemoved(
    _ record: (log: String, offset: UInt64), at position: UInt64, of slot: GroupSlotState,
    in logs: LogTable
  ) -> Bool {
    guard slot.isRedriving else { return logs[record.log]?.removed.contains(record.offset) == true }
    guard let run = letters.queued(from: position).first else { return false }
    return logs[id: run.log]?.removed.contains(run.offsets.lowerBound) == true
  }
}
