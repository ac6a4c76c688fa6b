import LogAPI
package import Terms

/// What a client wants to read of several logs.
package struct OrderRequest: Sendable {
  package enum Start: Sendable, Equatable {
    case earliest
    /// The first entry with an open record, or else the next entry.
    case end
    /// In each log, the first record with this timestamp or a later one, in nanoseconds since 1970.
    case time(UInt64)
    /// So many records before the end. Only for a topic.
    case tail(UInt64)
    /// In each partition, at the cursor of this name. Only for a topic. Records before the cursors are left out also with a
    /// `position`.
    case cursor(String)
    /// Continues the read of a topic that had one partition: that one at this offset, the others at their start. Only for a
    /// topic, whose first partition must have the id `log`.
    case firstPartition(HistoryOffset, log: UInt64)
  }

  package let selection: LogSelection
  package var start = Start.earliest
  /// The position of an earlier batch. If it is not empty, it replaces `start`.
  package var position: [UInt8] = []
  package var stopsAtEnd = false
  package var isLinearizable = false
  /// Whether deleted records are reported and skipped. Otherwise they end the read.
  package var skipsLoss = false
  /// Whether the deletion of a log is also reported if the client has read all its records.
  package var reportsAllGaps = false
  /// As in `ReadRequest`.
  package var terms: TermSet = TermSet()
  package var omitsValues = false

  package init(_ selection: LogSelection) { self.selection = selection }
}
