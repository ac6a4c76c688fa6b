import Raft
import Testing

@testable import GroupCoordinator

@Suite struct KafkaAssignorTests {
  private typealias Member = KafkaAssignor.Member

  /// The partitions of topic "3" are 3000, 3001, and so on.
  private func topics(_ sizes: [Int]) -> [String: [UInt64]] {
    Dictionary(
      uniqueKeysWithValues: sizes.enumerated().map { topic, size in
        ("\(topic)", (0..<size).map { UInt64(1_000 * topic + $0) })
      })
  }

  @Test(arguments: KafkaAssignor.allCases)
  func `each partition goes to one subscriber, and a second run moves nothing`(
    assignor: KafkaAssignor
  ) {
    for seed: UInt64 in 0..<200 {
      var random = SeededRandom(seed: seed)
      let all: [String: [UInt64]] = topics(
        (0..<5).map { _ in Int.random(in: 0..<20, using: &random) })
      // Previous targets overlap, and have partitions that are gone.
      var members: [Member] = (0...seed % 7).map { _ in
        Member(
          topics: (0..<3).map { _ in "\(Int.random(in: 0..<6, using: &random))" },
          partitions: topics([9, 9, 9]).values.joined().sorted().filter { _ in
            Bool.random(using: &random)
          },
          used: topics([9, 9]).values.joined().sorted().filter { _ in random.oneIn(4) })
      }
      let shares: [[UInt64]] = assignor.assign(all, to: members)
      #expect(
        shares.joined().sorted()
          == Set(members.flatMap(\.topics)).flatMap { all[$0] ?? [] }.sorted(), "seed \(seed)")
      for (place, share) in shares.enumerated() {
        (members[place].partitions, members[place].used) = (share, share)
        let names: Set<String> = Set(share.map { "\($0 / 1_000)" })
        #expect(names.isSubset(of: members[place].topics), "seed \(seed)")
        let couldGive: Bool = zip(members, shares).contains {
          !names.isDisjoint(with: $0.topics) && $1.count + 1 < share.count
        }
        #expect(assignor == .range || !couldGive, "seed \(seed)")
      }
      #expect(assignor.assign(all, to: members) == shares, "seed \(seed)")
    }
  }

  @Test func `uniform moves only what a new member gets, or a former one has had`() {
    let all: [String: [UInt64]] = topics([40, 20, 7])
    var shares: [[UInt64]] = []
    for count in Array(1...12) + (1...11).reversed() {
      let (old, grows): ([[UInt64]], Bool) = (shares, count > shares.count)
      shares = KafkaAssignor.uniform.assign(
        all, to: (old + [[]]).prefix(count).map { Member(topics: ["0", "1", "2"], partitions: $0) })
      #expect(
        zip(old, shares).allSatisfy { grows ? $1.without($0).isEmpty : $0.without($1).isEmpty })
      #expect(shares.allSatisfy { (0...1).contains($0.count - 67 / count) })
      if count == 2, grows { #expect(shares.map { $0.count { $0 / 1_000 == 1 } } == [10, 10]) }
    }
  }

  @Test func `range gives a member the same partitions of topics with equal sizes`() {
    let members: [Member] = Array(repeating: Member(topics: ["0", "1"], partitions: []), count: 2)
    #expect(
      KafkaAssignor.range.assign(topics([3, 3]), to: members) == [
        [0, 1, 1_000, 1_001], [2, 1_002],
      ])
  }

  @Test func `uniform leaves the remainder with the member that uses it`() {
    let members: [Member] = [
      Member(topics: ["0"], partitions: [2, 3], used: [2]),
      Member(topics: ["0"], partitions: [0, 1], used: [0, 1]),
      Member(topics: ["0"], partitions: []),
    ]
    #expect(KafkaAssignor.uniform.assign(topics([4]), to: members) == [[2], [0, 1], [3]])
  }

  @Test func `the assignor is the one that most members name`() {
    #expect(
      [[""], ["", "", "range"], ["range", "uniform"]].map(KafkaAssignor.init(preferredBy:)) == [
        .uniform, .range, .uniform,
      ])
  }
}
