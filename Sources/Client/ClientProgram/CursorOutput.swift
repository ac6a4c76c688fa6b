internal import DistlogClient

/// Moves a cursor past the records that the reader of the output has read.
struct CursorOutput {
  /// A record's offset, and the number of bytes of output up to its end.
  typealias Printed = (offset: UInt64, end: Int)

  private struct Unread {
    let batch: RecordBatch
    var records: ArraySlice<Printed>
    /// False if a limit or a failure has ended the output inside the batch.
    let isWhole: Bool
  }

  private let keeper: CursorKeeper
  /// In the order of the output. The capacity of the pipe bounds it.
  private var unread: [Unread] = []

  init(_ keeper: CursorKeeper) { self.keeper = keeper }

  mutating func add(_ records: [Printed], of batch: RecordBatch) {
    // With a filter, batches without records can come for ever. Each includes the position of the one before.
    if records.isEmpty, unread.last?.records.isEmpty == true { unread.removeLast() }
    unread.append(
      Unread(batch: batch, records: records[...], isWhole: records.count == batch.count))
  }

  /// Passes the records that end in the first `bytes` of the output.
  mutating func pass(upTo bytes: Int) throws(DistlogError) {
    while let first = unread.first {
      let isRead: Bool = first.records.last?.end ?? 0 <= bytes
      let read: ArraySlice<Printed> =
        isRead ? first.records : first.records.prefix { $0.end <= bytes }
      if isRead, first.isWhole {
        try keeper.passed(read.count, of: first.batch, next: nil)
      } else if let last = read.last {
        try keeper.passed(read.count, of: first.batch, next: last.offset + 1)
      }
      guard isRead else { return unread[0].records.removeFirst(read.count) }
      unread.removeFirst()
    }
  }
}
