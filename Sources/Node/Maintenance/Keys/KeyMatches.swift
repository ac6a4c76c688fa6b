package import CommitLog

/// A key's last record in each partition that has one, and what the search could not see. Orders them as they were committed.
package struct KeyMatches: Sendable {
  package struct Match: Sendable {
    package let partition: Int
    package let log: IndexedLog
    package let offset: UInt64
    /// Whether its transaction was open when the index was last updated.
    package var isOpen: Bool = false
  }

  /// Deleted records of a partition that may have had the key.
  struct Loss: Sendable {
    let partition: Int
    /// That of the last of them, or a later one.
    let place: RunPlace

    /// - Parameter place: that of the log's last deleted record, if it is known.
    init(in partition: Int, _ log: IndexedLog, at place: RunPlace?) {
      let entry: UInt64 = place?.entry ?? log.parts.lastEntry ?? 0
      self.partition = partition
      self.place = (entry, place.flatMap { $0.position == 0 ? nil : $0.position } ?? .max)
    }
  }

  package internal(set) var all: [Match] = []
  var losses: [Loss] = []

  /// Whether `latest` or `partition(withLossAfter:)` may wait for the disk.
  package var needsDisk: Bool {
    all.count > 1 || all.contains { latestLoss(beside: $0) != nil }
  }

  package func latest<D: Disk>(_ reader: LogReader<D>) throws(CommitLogError) -> Match? {
    guard all.count > 1 else { return all.first }
    var (latest, place): (Match, (UInt64, UInt32)) = (all[0], (0, 0))
    for match in all {
      let (parts, end): (PartTree, UInt64) = (match.log.parts, match.offset + 1)
      guard let found = try reader.first(of: parts, in: match.offset..<end, fromEntry: 0) else {
        continue
      }
      let number: UInt32 = try reader.recordCount(in: found.entry, before: end, of: parts.log) ?? 0
      if (found.entry, number) > place { (latest, place) = (match, (found.entry, number)) }
    }
    return latest
  }

  /// A partition that has lost later records than `match`, of which one may have superseded it.
  package func partition<D: Disk>(withLossAfter match: Match, _ reader: LogReader<D>)
    throws(CommitLogError) -> Int?
  {
    guard let loss = latestLoss(beside: match) else { return nil }
    let own: RunPlace = try reader.place(before: match.offset + 1, of: match.log.parts) ?? (0, 0)
    return loss.place > own ? loss.partition : nil
  }

  private func latestLoss(beside match: Match) -> Loss? {
    losses.filter { $0.partition != match.partition && $0.place.entry >= match.log.firstEntry }
      .max { $0.place < $1.place }
  }
}
