import ClusterProtocol
import KafkaWire
import LogState

/// The partitions that classic members have kept while they joined (KIP-429).
///
/// After the server has assigned, members state different generations. Older versions of Java's assignor then ignore what
/// all but the newest own, and give it to others at once. Some then fail their own check of that assignment.
struct CooperativeOwners {
  /// By the bytes of the topic's name.
  private typealias Partitions = [[UInt8]: Set<Int32>]

  private static let assignor: String = "cooperative-sticky"

  private var all: Partitions = [:]
  private var byMember: [String: Partitions] = [:]
  /// Whether a partition is claimed twice. The assignor then needs the true generations to find its owner.
  private var hasConflict: Bool = false

  /// Nil if the group has another assignor.
  init?(in group: KafkaGroup) {
    guard group.hasConsumers, group.protocolName == Self.assignor else { return nil }
    for member in group.members {
      let metadata: [UInt8] = member.metadata(for: group.protocolName) ?? []
      for topic in (try? ConsumerSubscription.owned(in: metadata)) ?? [] {
        let name: [UInt8] = Array(topic.name.utf8)
        if all[name]?.isDisjoint(with: topic.partitions) == false { hasConflict = true }
        all[name, default: []].formUnion(topic.partitions)
        byMember[member.id, default: [:]][name, default: []].formUnion(topic.partitions)
      }
    }
  }

  /// A member as the group's leader sees it.
  func restate(_ member: KafkaMemberState, inGeneration generation: Int32) -> KafkaMemberState {
    guard !hasConflict,
      let place = member.protocols.firstIndex(where: { $0.name == Self.assignor }),
      let metadata = try? ConsumerSubscription.replacingGeneration(
        in: member.protocols[place].metadata, with: generation)
    else { return member }
    var shown: KafkaMemberState = member
    shown.protocols[place].metadata = metadata
    return shown
  }

  /// A member's assignment without the partitions that only others own. Their revocation starts the next rebalance.
  func restrict(_ assignment: [UInt8], of member: String) -> [UInt8] {
    var kept: [KafkaTopic<Int32>] = []
    var withholds: Bool = false
    for topic in (try? ConsumerAssignment(assignment))?.topics ?? [] {
      let name: [UInt8] = Array(topic.name.utf8)
      let (owned, own): (Set<Int32>, Set<Int32>) = (all[name] ?? [], byMember[member]?[name] ?? [])
      let allowed: [Int32] = topic.partitions.filter { own.contains($0) || !owned.contains($0) }
      if allowed.count < topic.partitions.count { withholds = true }
      if !allowed.isEmpty { kept.append(KafkaTopic(name: topic.name, partitions: allowed)) }
    }
    return withholds ? ConsumerAssignment(topics: kept).bytes : assignment
  }
}
