import NIOCore

/// One server leads all partitions, so a request may name all topics of the cluster. Raft shares the event loop, and must
/// not wait for all of them.
extension AnyKafkaCall {
  /// A topic is handled in one turn. Only a request that repeats or invents partitions has more than a tenth of this.
  private static let maxPartitionsOfTopic: Int = 10_000
  private static let turn: TimeAmount = .milliseconds(2)

  /// Closes the connection if a topic has too many partitions.
  func admit(partitionCounts counts: [Int]) -> Bool {
    guard let count = counts.max(), count > Self.maxPartitionsOfTopic else { return true }
    closeConnection(
      "a request for \(count) partitions of a topic; the limit is \(Self.maxPartitionsOfTopic)")
    return false
  }

  /// Transforms items on the event loop, and lets its other work go on in between. Stops if the call ends.
  func map<Item, Value>(
    _ items: [Item], _ transform: @escaping (Item) -> Value, then done: @escaping ([Value]) -> Void
  ) {
    var values: [Value] = []
    repeatInTurns(0..<items.count, { values.append(transform(items[$0])) }, then: { done(values) })
  }

  private func repeatInTurns(
    _ places: Range<Int>, _ body: @escaping (Int) -> Void, then done: @escaping () -> Void
  ) {
    guard !isOver else { return }
    let end: NIODeadline = .now() + Self.turn
    for place in places {
      if place > places.lowerBound, .now() >= end {
        return runFairly { self.repeatInTurns(place..<places.upperBound, body, then: done) }
      }
      body(place)
    }
    done()
  }
}
