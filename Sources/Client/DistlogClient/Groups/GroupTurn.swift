internal import LogAPI

/// Records that one worker handles in a row without asking its member again. No other worker has their slots meanwhile.
package struct GroupTurn: Sendable {
  /// A slot as it was when the turn began.
  struct Claim {
    let state: GroupSlot
    let incarnation: Int
  }

  /// The first record of a slot that was not handled.
  struct Stop {
    let number: Int
    /// nil if the record is not to blame.
    let failure: RecordFailure?
  }

  /// How a turn has ended.
  struct Report {
    /// Number of records, from the first on, that were handled unless their slot has stopped.
    var handled = 0
    /// Number of these that an earlier report has covered.
    var reported: Int = 0
    /// Set if the turn goes on, with only this slot.
    var keptSlot: UInt32?
    /// Whether the turn goes on with all its slots.
    var keepsAllSlots: Bool = false
    /// By slot.
    var stops: [UInt32: Stop] = [:]
    /// Set if a batch has failed: its records come again in batches of this size.
    var narrowedSize: Int?
    /// Those of the handled records.
    var outputs = GroupOutputs()

    func passes(_ number: Int, in slot: UInt32) -> Bool {
      stops.isEmpty || number < stops[slot]?.number ?? .max
    }
  }

  let batch: GroupBatch
  /// Indices of the batch's entries, in order; at least one.
  let indices: ArraySlice<Int>
  var claims: [UInt32: Claim]

  subscript(number: Int) -> GroupBatch.Entry { batch.entries[indices[indices.startIndex + number]] }

  func name(of number: Int) -> RecordName? { batch.name(of: self[number]) }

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
