import ClusterProtocol
import LogState

/// The expected state of the group of `KafkaConsumers`, computed by code that the server does not use.
struct ReplayedKafkaGroup {
  static let name = "k"
  static let cursor = "kafka:k"

  /// The last change.
  private(set) var head = KafkaGroupChange()
  private(set) var members: [String: KafkaMemberState] = [:]
  private var offset: CursorState?

  mutating func apply(_ entry: CursorsEntry) {
    offset = entry.cursors.last { $0.name == Self.cursor } ?? offset
    for change in entry.kafkaGroups where change.name == Self.name { apply(change) }
  }

  mutating func apply(_ change: KafkaGroupChange) {
    guard !change.deletes else { return self = ReplayedKafkaGroup() }
    head = change
    for id in change.left { members[id] = nil }
    for member in change.members { members[member.id] = member }
  }

  func matches(_ state: ReplicatedState) -> Bool {
    let cursor = state.cursors[Self.cursor]
    guard cursor?.nextOffset == offset?.nextOffset, cursor?.metadata == offset?.metadata else {
      return false
    }
    guard let group = state.kafkaGroups[Self.name] else { return head.name.isEmpty }
    return group.generation == head.generation && group.phase.rawValue == head.phase
      && group.leader == head.leader && group.protocolName == head.protocolName
      && group.members.count == members.count && group.members.allSatisfy { members[$0.id] == $0 }
  }
}
