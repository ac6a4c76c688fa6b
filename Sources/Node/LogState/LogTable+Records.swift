extension LogTable {
  /// Number of records in all named logs, without the deleted ones and the notes of queues.
  package var records: UInt64 {
    var sum: UInt64 = 0
    scan { if !$0.pointee.isNotes { sum &+= $0.pointee.records } }
    return sum
  }
}
