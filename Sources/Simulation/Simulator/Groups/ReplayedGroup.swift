import ClusterProtocol
import LogState

/// The expected state of the consumer group, computed by code that the server does not use.
struct ReplayedGroup {
  /// Empty before the group is created.
  private(set) var slots: [GroupSlotState] = []
  private(set) var members: [UInt64] = []
  private var generation: UInt64 = 0

  mutating func apply(_ change: GroupChange) {
    if let origin = change.origin {
      slots = Array(repeating: GroupSlotState(), count: Int(origin.slots))
      for number in slots.indices { slots[number].slot = UInt32(number) }
    }
    generation = max(generation, change.generation)
    members = members.filter { !change.left.contains($0) } + change.joined.map(\.id)
    for slot in change.slots { slots[Int(slot.slot)] = slot }
    for pair in 0..<change.positions.count / 2 {
      slots[Int(change.positions[2 * pair])].position = change.positions[2 * pair + 1]
    }
  }

  mutating func endSessions() {
    members = []
    for number in slots.indices { slots[number].owner = 0 }
  }

  func matches(_ group: ConsumerGroup?) -> Bool {
    guard let group else { return slots.isEmpty }
    return group.slots == slots && group.members.map(\.id) == members
      && group.generation == generation
  }
}
