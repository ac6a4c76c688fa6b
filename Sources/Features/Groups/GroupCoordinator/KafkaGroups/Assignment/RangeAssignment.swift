/// The result of `KafkaAssignor.range`. Static members get the first ranges, in their order. Others stay where they are, if they can.
struct RangeAssignment {
  private(set) var shares: [[UInt64]]

  /// - Parameter members: the static ones come first.
  init(of topics: [KafkaAssignor.Topic], among members: [KafkaAssignor.Member]) {
    shares = members.map { _ in [] }
    // All topics with the same subscribers have them in one order.
    for (subscribers, alike) in Dictionary(grouping: topics, by: \.members) {
      let largest: [UInt64] = alike.map(\.partitions).max { $0.count < $1.count } ?? []
      let order: [Int] = Self.order(subscribers, of: members, in: largest)
      for topic in alike {
        for (member, range) in zip(order, Self.divide(topic.partitions, by: order.count)) {
          shares[member] += range
        }
      }
    }
  }

  private static func divide(_ partitions: [UInt64], by count: Int) -> [ArraySlice<UInt64>] {
    let (each, extra): (Int, Int) = partitions.count.quotientAndRemainder(dividingBy: count)
    func start(_ rank: Int) -> Int { rank * each + min(rank, extra) }
    return (0..<count).map { partitions[start($0)..<start($0 + 1)] }
  }

  /// The subscriber for each range of one topic.
  private static func order(
    _ subscribers: [Int], of members: [KafkaAssignor.Member], in partitions: [UInt64]
  ) -> [Int] {
    var ranks: [UInt64: Int] = [:]
    for (rank, range) in divide(partitions, by: subscribers.count).enumerated() {
      for partition in range { ranks[partition] = rank }
    }
    var order: [Int?] = subscribers.map { members[$0].isStatic ? $0 : nil }
    var waiting: [Int] = subscribers.filter { !members[$0].isStatic }
    let claims: [KeyPath<KafkaAssignor.Member, [UInt64]>] = [\.used, \.partitions]
    for claim in claims {
      for member in exchange(&waiting, with: []) {
        let wanted: [Int] = members[member][keyPath: claim].compactMap { ranks[$0] }
        if let rank = wanted.first(where: { order[$0] == nil }) {
          order[rank] = member
        } else {
          waiting.append(member)
        }
      }
    }
    var rest: ArraySlice<Int> = waiting[...]
    for rank in order.indices where order[rank] == nil { order[rank] = rest.popFirst() }
    return order.compactMap { $0 }
  }
}
