/// The ways in which the server divides partitions among members, by their names in Kafka. The first is the default.
/// The cost is about linear in the partitions and in the topics of all members.
package enum KafkaAssignor: String, CaseIterable, Sendable {
  /// Evens out the members' totals, and moves few partitions.
  case uniform
  /// Gives each member a range of each topic. Topics with equal sizes and subscribers are divided alike.
  case range

  struct Member {
    var topics: [String]
    /// Its previous target.
    var partitions: [UInt64]
    /// What it has now. It may be on its way to `partitions`, or not have heard of them.
    var used: [UInt64] = []
    var isStatic: Bool = false
  }

  /// A topic's partitions by number, and the places of its subscribers among the members.
  typealias Topic = (partitions: [UInt64], members: [Int])

  /// The one with the most votes.
  init(preferredBy votes: [String]) {
    let counts: [Int] = Self.allCases.map { each in votes.count { $0 == each.rawValue } }
    self = Self.allCases[counts.max().flatMap(counts.firstIndex) ?? 0]
  }

  /// Returns the sorted partitions of each member.
  func assign(_ partitions: [String: [UInt64]], to members: [Member]) -> [[UInt64]] {
    var subscribers: [String: [Int]] = [:]
    for (place, member) in members.enumerated() {
      for topic in member.topics
      where partitions[topic]?.isEmpty == false && subscribers[topic]?.last != place {
        subscribers[topic, default: []].append(place)
      }
    }
    let topics: [Topic] = subscribers.sorted { $0.key < $1.key }.map { (partitions[$0] ?? [], $1) }
    let shares: [[UInt64]] =
      switch self {
      case .uniform: UniformAssignment(of: topics, among: members).shares
      case .range: RangeAssignment(of: topics, among: members).shares
      }
    return shares.map { $0.sorted() }
  }
}
