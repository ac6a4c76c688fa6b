extension LogTable {
  /// Number of records in all named logs, without the deleted ones.
  package var records: UInt64 {
    var sum: UInt64 = 0
    scan { sum &+= $0.pointee.records }
    return sum
  }
}
