internal import LogAPI

/// The texts about records that a read goes on without.
package enum LossText {
  static let hint: String = "to go on without them, use --on-lost skip (Swift: `lost = .skip`)"

  /// Follows `hint`. A group cannot tell a truncation from the erasure of a tombstone.
  static func resetHint(for group: String) -> String {
    ". If its workers keep the values of a compacted log, clear those, and run `distlog-client group reset \(group) --to earliest`"
  }

  /// Nil if the batch reports neither a loss nor a gap.
  package static func warning(for batch: RecordBatch) -> String? {
    let log = batch.log.isEmpty ? "some logs" : batch.log
    guard let gap = batch.gap else {
      guard batch.lostRecords > 0 else { return nil }
      return "skipped records\(batch.log.isEmpty ? "" : " of \(log)") that were already deleted: "
        + DecimalText.grouped(batch.lostRecords)
    }
    switch gap {
    case .logDeleted where batch.log.isEmpty:
      return "logs were deleted" + (batch.lostRecords > 0 ? ", possibly with unread records" : "")
    case .logDeleted:
      return "the log \(log) was deleted" + (batch.lostRecords > 0 ? " with unread records" : "")
    case .truncated: return "skipped records of \(log) that were already deleted"
    case .accessChanged:
      return "the right to consume \(log) has changed: records are skipped while it is missing"
    default: return "skipped records of \(log): \(gap.rawValue)"
    }
  }
}

extension DistlogError {
  /// For a batch whose gap has records that the read has missed.
  init(gapOf batch: RecordBatch) {
    self.init(
      .server, reason: .offsetTruncated,
      "the read has missed records of \(batch.log.isEmpty ? "some logs" : batch.log): "
        + (batch.gap == .accessChanged ? "the right to consume has changed" : "they were deleted"),
      hint: LossText.hint)
  }

  /// For a read that has had to take one server's end of the log.
  static let unconfirmedEnd: DistlogError = DistlogError(
    .server, reason: .noLeader,
    "no leader answers, so the newest records may be missing",
    hint: "try again when there is a leader; " + LossText.hint)
}
