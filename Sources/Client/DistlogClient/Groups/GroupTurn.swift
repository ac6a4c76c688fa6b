internal import LogAPI

/// Records that one worker handles in a row without asking its member again. No other worker has their slots meanwhile.
package struct GroupTurn: Sendable {
  /// A slot as it was when the turn began.
  struct Claim {
    let state: GroupSlot
    let incarnation: Int
  }

  /// How a turn has ended.
  struct Report {
    /// Number of records, from the first on, that were handled.
    var handled = 0
    /// Why the record after them has failed; nil if it was not tried, or did not finish.
    var failure: String?
    /// Those of the handled records.
    var outputs = GroupOutputs()
  }

  let batch: GroupBatch
  /// Indices of the batch's entries, in order; at least one.
  let indices: ArraySlice<Int>
  let claims: [UInt32: Claim]

  subscript(number: Int) -> GroupBatch.Entry { batch.entries[indices[indices.startIndex + number]] }

  /// Calls `body` with each record and its log in order, without copying it, until `body` returns false.
  package func forEach(
    _ body: (borrowing RecordView, _ log: String) throws(DistlogError) -> Bool
  ) throws(DistlogError) {
    for index in indices {
      let entry = batch.entries[index]
      let goesOn = try batch.withRecord(entry) { record throws(DistlogError) in
        try body(record, batch.logs[entry.log])
      }
      guard goesOn else { return }
    }
  }
}
