import ClusterProtocol

/// Follows the group's dead letters, and checks that a redrive takes only those, each once.
struct LetterChecker {
  struct Letter {
    let order: Order
    /// In the dead-letter log.
    let offset: UInt64
  }

  /// The letters that were never redriven, in the order of their log.
  private(set) var waiting: [Letter] = []
  /// All that were redriven, by their place in the queue.
  private(set) var queue: [Letter] = []

  /// Takes the letters that an entry appends, and what it says of letters. Returns a breach.
  mutating func follow(_ written: [Letter], _ change: LetterChange) -> String? {
    waiting += written
    guard Self.offsets(change.added) == written.map(\.offset) else {
      return "the group knows the letters \(change.added), but has written \(written)"
    }
    for offset in Self.offsets(change.queued) {
      guard let place = waiting.firstIndex(where: { $0.offset == offset }) else {
        return "not redriven once: offset \(offset) is no waiting letter"
      }
      queue.append(waiting.remove(at: place))
    }
    return nil
  }

  /// Those in a list of a `LetterChange`.
  static func offsets(_ numbers: [UInt64]) -> [UInt64] {
    stride(from: 0, to: numbers.count, by: 3).flatMap { place -> Range<UInt64> in
      numbers[place + 1]..<numbers[place + 1] + numbers[place + 2]
    }
  }
}
