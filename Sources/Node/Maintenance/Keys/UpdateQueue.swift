/// The partitions whose new records an index has yet to map. Concurrent look-ups share the work, and each waits only for the
/// partitions that were queued when it began.
struct UpdateQueue {
  private var waiting: ArraySlice<Int> = []
  private var members: Set<Int> = []
  private var finished: UInt64 = 0
  /// Every look-up waits until so many updates are finished.
  private var barrier: UInt64 = 0

  /// How many updates will be finished when all queued ones are.
  var ticket: UInt64 { finished + UInt64(waiting.count) }

  /// The partition to update next; nil if the holder of this ticket need not wait.
  func next(for ticket: UInt64) -> Int? { finished < max(ticket, barrier) ? waiting.first : nil }

  mutating func add(_ partition: Int) {
    if members.insert(partition).inserted { waiting.append(partition) }
  }

  /// Adds a partition for which all look-ups have to wait.
  mutating func require(_ partition: Int) {
    add(partition)
    barrier = ticket
  }

  /// Makes all look-ups wait for the first partition, so that none sees a part of its update.
  mutating func beginUpdate() { barrier = max(barrier, finished + 1) }

  mutating func finishUpdate() {
    guard let partition = waiting.popFirst() else { return }
    members.remove(partition)
    finished += 1
  }
}
