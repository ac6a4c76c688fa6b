import ClusterProtocol
import CommitLog
import LogState

/// Finds the records of slots, whether these work on the source or on redriven letters.
extension SourceLookup {
  /// Nil if no record is there, or if it is deleted.
  func record(
    at position: UInt64, for slot: GroupSlotState, of group: ConsumerGroup
  ) throws(CommitLogError) -> Found? {
    guard slot.isRedriving else { return try record(at: position) }
    var queue: LetterLookup = LetterLookup(group.letters, from: position, self)
    return try queue.next(limit: 1)?.first { $0.position == position }
  }

  /// The oldest record that lies in the range of its slot and `matches`. Gives up after `limit` others, or 1 KiB for each of them.
  func first(
    in ranges: [UInt32: Range<UInt64>], of group: ConsumerGroup, limit: Int,
    matches: (Found) -> Bool = { _ in true }
  ) throws(CommitLogError) -> Found? {
    for isQueue in [true, false] {
      let own: [UInt32: Range<UInt64>] = ranges.filter {
        $0.key < group.slots.count && group.slots[Int($0.key)].isRedriving == isQueue
      }
      guard !own.isEmpty else { continue }
      var position: UInt64 = isQueue ? 0 : try start()
      var left: Int = limit
      let skip: (UInt64) throws(CommitLogError) -> UInt64 = skipping()
      for range in own.values.sorted(by: { $0.lowerBound < $1.lowerBound }) {
        position = max(position, range.lowerBound)
        while position < range.upperBound, left > 0,
          let found = try read(&position, inQueueOf: isQueue ? group : nil)
        {
          if let hit = found.first(where: {
            own[$0.slot]?.contains($0.position) == true && matches($0)
          }) {
            return hit
          }
          if !isQueue { position = try skip(position) }
          left -= max(1, found.reduce(0) { $0 + 1 + $1.record.value.count / 1_024 })
        }
      }
    }
    return nil
  }

  /// Returns some records, and moves `position` past them; nil at the end.
  private func read(
    _ position: inout UInt64, inQueueOf group: ConsumerGroup?
  ) throws(CommitLogError) -> [Found]? {
    if let group {
      var queue: LetterLookup = LetterLookup(group.letters, from: position, self)
      defer { position = queue.place }
      return try queue.next(limit: .max)
    }
    guard position < end else { return nil }
    let read: (found: [Found], next: UInt64) = try records(from: position, limit: .max)
    position = read.next
    return read.found
  }
}
