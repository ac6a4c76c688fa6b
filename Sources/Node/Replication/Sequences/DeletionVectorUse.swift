package import LogState

/// How near the deletion vectors are to the size at which `TransactionCheck` refuses records.
package enum DeletionVectorUse {
  case low, high, full

  package init(_ logs: LogTable, limit: Int) {
    let reserved: Int = logs.reservedVectorBytes
    // An abort adds a little less than it has reserved. The margin keeps the cluster from looking healthy between two refusals.
    if reserved > TransactionCheck.sharedBytes(of: limit) - limit / 32 {
      self = .full
    } else {
      // Open records count later, or each transaction would raise and clear the alarm.
      self = logs.vectorBytes > limit / 2 || reserved > limit / 8 * 5 ? .high : .low
    }
  }
}
