package import ClusterProtocol

/// The topics that the regular expressions of one group match. Members with the same subject and expression share a list.
package struct KafkaMatchTable: Equatable, Sendable {
  /// Compared by its bytes.
  struct Key: Comparable, Hashable {
    private let bytes: [UInt8]

    /// No text has the separator 0xFF.
    init(of matches: KafkaMatches) {
      bytes = Array(matches.subject.utf8) + [0xFF] + Array(matches.pattern.utf8)
    }

    static func < (left: Self, right: Self) -> Bool {
      left.bytes.lexicographicallyPrecedes(right.bytes)
    }
  }

  /// Maximum of `countForAllMembers`, because an assignment visits each topic of each member.
  package static let limit: Int = 1_000_000

  /// None is empty.
  private var lists: SortedMap<Key, KafkaMatches> = .init()
  private var memberCounts: SortedMap<Key, Int> = .init()
  /// The sum of `KafkaMatches.bytes`.
  private(set) var bytes: Int = 0
  /// Counts a list once for each of its members.
  package private(set) var countForAllMembers: Int = 0

  package static func == (left: Self, right: Self) -> Bool { left.all == right.all }

  package var all: [KafkaMatches] { lists.values }

  subscript(key: Key) -> KafkaMatches? { lists[key] }

  package func topics(of pattern: String, for subject: String) -> [String] {
    pattern.isEmpty ? [] : lists[Key(of: KafkaMatches(of: pattern, for: subject))]?.topics ?? []
  }

  package func topics(of member: KafkaMemberState) -> [String] {
    topics(of: member.consumer?.pattern ?? "", for: member.subject)
  }

  mutating func put(_ new: KafkaMatches) {
    let key = Key(of: new)
    let old: KafkaMatches? = lists[key]
    lists[key] = new.topics.isEmpty ? nil : new
    bytes += (lists[key]?.bytes ?? 0) - (old?.bytes ?? 0)
    countForAllMembers += (new.topics.count - (old?.topics.count ?? 0)) * (memberCounts[key] ?? 0)
  }

  /// Counts a member that comes (1) or goes (-1). Returns whether it was the last one with its list.
  @discardableResult
  mutating func count(_ member: KafkaMemberState, times: Int) -> Bool {
    guard let pattern = member.consumer?.pattern, !pattern.isEmpty else { return false }
    let key = Key(of: KafkaMatches(of: pattern, for: member.subject))
    let sum: Int = (memberCounts[key] ?? 0) + times
    memberCounts[key] = sum == 0 ? nil : sum
    countForAllMembers += times * (lists[key]?.topics.count ?? 0)
    return sum == 0
  }
}

extension KafkaMatches {
  init(of pattern: String, for subject: String, _ topics: [String] = []) {
    self.init()
    (self.pattern, self.subject, self.topics) = (pattern, subject, topics)
  }

  /// At least the serialized size.
  package var bytes: Int {
    topics.reduce(16 + subject.utf8.count + pattern.utf8.count) { $0 + 4 + $1.utf8.count }
  }
}
